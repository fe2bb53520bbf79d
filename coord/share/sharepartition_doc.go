package share

// MERGED sharepartition decides which records of one partition the members of one share group get.
//
// A Partition is a state machine without I/O, clocks or goroutines, and is not safe for concurrent use.
// Its owner reads the log, passes the time, and carries its writes to a share.Store. Times are
// milliseconds on any monotonic clock.
//
// After each call that changes the partition, the owner
//
//   - sends the result of TakeWrite to the store, and reports the outcome to Written;
//   - copies the records of TakeDeadLetters to the dead-letter topic, and reports that to DeadLettered;
//   - arranges to call Expire at Deadline;
//   - wakes waiting fetches if NextOffset has an offset.
//
// docs/dev/share-groups.md explains why accepted records never return and all others do.
