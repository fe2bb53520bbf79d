// Package retention deletes the oldest records of a log, for retention and for DeleteRecords.
//
// # What expires
//
// Retention deletes whole segments from the start of a log, and stops at the first one that must
// stay. A segment below the high watermark expires if one of these holds:
//
//   - It ends at or before the log start.
//   - The log would still have retention.bytes without it.
//   - Its newest record is older than retention.ms.
//
// The last two need delete in cleanup.policy, and do not apply to a mirrored log before its
// promotion. An active segment that has expired is rolled first. A log without a configuration
// loses nothing. Rules decides, and the store's janitor calls Check at each interval.
//
// # Steps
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
// full for its buffered records, which partition.Locked.DiscardActive deletes in one step.
package retention
