// Package record writes the files of bench/results: each figure with the commit and the host that it is of.
//
// It measures and judges nothing; bench/goals reads the files.
//
// It has no goroutines and no locks.
package record
