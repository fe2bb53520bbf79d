// Package trim deletes the oldest records of a log, for retention and for DeleteRecords. Package
// retention says which segments have expired.
//
// A deletion has three steps, so that a recovery can tell it from a loss:
//
//  1. The log start moves past the records, which hides them from readers.
//  2. The new start becomes durable in the checkpoint of the log directory.
//  3. The segments below it leave the list, and their files are deleted.
//
// DeleteRecords promises a durable start, so it does step 2 first. On a full volume step 2 may fail,
// and step 3 goes on all the same, since only that frees space.
//
// No crash may leave a hole in the log. So remote segments go before local ones, and a local segment
// is synced before it leaves the list. The exception is a log's only segment on a volume that is too
// full for its buffered records, which locallog.Locked.DiscardActive deletes in one step.
package trim
