// Package compaction keeps only the newest record of each key in compacted logs. Package cleaner
// decides which records stay, and this package applies that to a log.
//
// A [Compactor] has the threads. Each takes the log with the largest dirty ratio, and runs a round:
//
//  1. It takes a reference to each sealed segment below the last stable offset.
//  2. It reads the dirty ones into a map from each key to its newest offset.
//  3. It rewrites each group of consecutive segments into one file, named *.cleaned.
//  4. In an edit, it puts that segment in the place of its group (swap.go).
//  5. It records how far the log is clean.
//
// Only steps 1 and 4 take an edit, so retention may delete a segment during a round. Step 4 then
// refuses, and the next round sees the log as it is.
package compaction
