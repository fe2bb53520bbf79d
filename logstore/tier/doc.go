// Package tier evicts segments: it removes their local files once the bucket has them, by
// local.retention.ms and local.retention.bytes. Package remote reads them afterwards.
//
// The store knows no bucket. The archiver uploads sealed segments, and tells each log which of them
// a committed manifest has. A check of retention then takes these steps:
//
//  1. It finds the first local segments that are due, stable and archived.
//  2. It has the bucket's reader look for their objects. The answer begins another check.
//  3. For those that were just seen, it compares the last batch with the archived one.
//  4. It makes durable what only these segments told a recovery, and adds them to kaas-remote.
//  5. It takes them out of the local list, and deletes their files.
//
// docs/dev/formats/operations.md says what a crash between the steps leaves.
package tier
