package compaction

const (
	// batchesBytes is for the batch that a round reads and the one that it writes, at the default
	// max.message.bytes.
	batchesBytes = 2 << 20
	// leastRoundBytes is the least that a round gets, if there is so much. Threads take turns
	// instead of running with less.
	leastRoundBytes = 8 << 20
	// batchKeysPart is the size of the map divided by that of Round.batchKeys.
	batchKeysPart = 16
)

// Size sets the round's map and buffers for a cleaner whose threads have limitBytes together. It
// returns the memory that the round takes.
func (r *Round) Size(o Options, limitBytes int64) (bytes int64) {
	threads := int64(o.Threads)
	allowed := min(max(limitBytes/threads, leastRoundBytes), limitBytes)
	r.BufferBytes = int(max(min(int64(o.IOBufferBytes)/threads/2, allowed/16), 4096))
	buffers := min(2*int64(r.BufferBytes)+batchesBytes, allowed/2)
	r.DedupeBytes = min(o.DedupeBufferBytes/threads, (allowed-buffers)/(batchKeysPart+1)*batchKeysPart)
	return buffers + r.DedupeBytes + r.DedupeBytes/batchKeysPart
}
