// Package goals has the format of bench/results, the targets, and the tables that show both.
//
// `kaas bench table` shows the newest rows of each scenario, whichever run they come from. It also
// writes the tables and the plots of the documents, whose rows page_rows.go lists. Scenarios
// only measure: a row gets its target and its verdict from the list in targets.go, when it is measured
// and again when it is read.
//
// It owns no goroutines and no locks.
package goals
