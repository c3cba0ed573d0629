// Package dependencies tests which modules each program links, so that a new one is a decision. testdata has a list for each program, and
// THIRD-PARTY-LICENSES.txt has their licences. After such a decision, run make generate.
package dependencies
