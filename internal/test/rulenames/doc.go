// Package rulenames compares the metrics and labels in the rules with those that the programs export.
//
// It needs the receiver, which imports the package rules. Beside the tests of that package, Go would compile the receiver twice.
package rulenames
