package coord

// QueueEvents lets the tests of package coord_test fill a shard's queue.
const QueueEvents = coordQueueEvents
