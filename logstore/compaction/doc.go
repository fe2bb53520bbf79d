// Package compaction keeps only the newest record of each key in compacted logs. It matches Kafka's
// LogCleaner, LogCleanerManager and Cleaner.
//
// A [Compactor] has the threads. Each takes the log with the largest dirty ratio (plan.go), and runs
// a round (round.go):
//
//  1. It takes a reference to each sealed segment below the last stable offset.
//  2. It reads the dirty ones into a map from each key to its newest offset (offsetmap.go), and
//     notes the offsets that this replaces (superseded.go).
//  3. It rewrites each group of consecutive segments into one file, named *.cleaned. cleaner.go
//     decides which batches stay, records.go which records, and transactions.go which markers.
//  4. In an edit, it puts that segment in the place of its group (swap.go).
//  5. It records how far the log is clean.
//
// Only steps 1 and 4 take an edit, so retention may delete a segment during a round. Step 4 then
// refuses, and the next round sees the log as it is.
package compaction
