// Package recovery turns a partition's directory, as a stop of any kind has left it, into a log
// that can be served. It decides first, and then acts.
//
// [Inspect] decides what the directory holds, and changes nothing. Its [Plan] is also what
// takeover, doctor, backup and restore read a log by, so they cannot disagree with the broker.
//
// [Run] carries the plan out. It takes an [Input] with a [Mode], and returns the [Result] that a
// log adopts. Its steps are:
//
//  1. Finish interrupted compactions (swaps.go).
//  2. Write what the commit journal holds into the segments (journal.go).
//  3. Find the end of the log. Take it from a clean stop, or check each batch above the recovery
//     point (scan.go) or after a summary (summary.go).
//     Cut a torn end, and keep damaged bytes in .damaged files (cut.go).
//  4. Report acknowledged offsets that no segment has (losses.go), and fill them (placeholder.go).
//  5. Replay batch headers for the producers, leader epochs and transaction indexes (replay.go).
//  6. If the log has lost its end, place a gap, so that no offset is used twice (gaps.go).
//  7. Sync what was scanned, and read it back from the disk (settle.go). If the log ends with
//     the journal's batches and the journal stays in use, its write-back does that later.
//
// Every step can be repeated after a crash. Damage below the recovery point is never cut: the
// recovery fails, and its error names the repair. docs/dev/formats/operations.md says what a crash
// leaves in each operation.
//
// A recovery has the directory to itself. The package has no goroutines and no locks.
package recovery
