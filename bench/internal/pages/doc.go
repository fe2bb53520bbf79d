// Package pages lists the figures that the README and docs/benchmarks.md show, and the scenarios
// that measure them. It has only data. bench/goals renders the lists from bench/results, and
// `make bench ROWS=page` runs the scenarios.
//
// To publish a new figure, add a row to Tables and its scenario to Parts. A new table also needs
// the lines "<!-- NAME: make bench-docs -->" and "<!-- NAME end -->" in docs/benchmarks.md.
//
// It owns no goroutines and no locks.
package pages
