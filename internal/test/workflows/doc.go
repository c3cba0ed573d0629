// Package workflows tests the files in .github and the scripts that the workflows call, as far as that works without GitHub and Windows.
package workflows
