package compaction

// Options configure compaction. Zero values mean Kafka's defaults.
type Options struct {
	Disabled            bool    // log.cleaner.enable=false
	Threads             int     // log.cleaner.threads: logs that are cleaned at the same time; 0: 1
	BackoffMs           int64   // log.cleaner.backoff.ms; 0: 15,000
	DedupeBufferBytes   int64   // log.cleaner.dedupe.buffer.size, of all threads together; 0: 128 MiB
	IOBufferBytes       int     // log.cleaner.io.buffer.size, of all threads together; 0: 512 KiB
	LoadFactor          float64 // log.cleaner.io.buffer.load.factor; 0: 0.9
	IOMaxBytesPerSecond float64 // log.cleaner.io.max.bytes.per.second; 0: no bound
}

// setDefaults replaces unset and invalid values by Kafka's defaults.
func (o *Options) setDefaults() {
	if o.Threads <= 0 {
		o.Threads = 1
	}
	o.Threads = min(o.Threads, maxThreads)
	if o.BackoffMs <= 0 {
		o.BackoffMs = 15_000
	}
	if o.DedupeBufferBytes <= 0 {
		o.DedupeBufferBytes = 128 << 20
	}
	if o.IOBufferBytes <= 0 {
		o.IOBufferBytes = 512 << 10
	}
	if o.LoadFactor <= 0 || o.LoadFactor > 1 {
		o.LoadFactor = 0.9
	}
}

// maxThreads bounds log.cleaner.threads. Each thread takes a stack and a part of the map's memory.
const maxThreads = 256

const (
	// batchesBytes is for the batch that a round reads and the one that it writes, at the default
	// max.message.bytes.
	batchesBytes = 2 << 20
	// leastRoundBytes is the least that a round gets, if there is so much. Threads take turns
	// instead of running with less.
	leastRoundBytes = 8 << 20
	// batchKeysPart is the size of the map divided by that of cleaner.batchKeys.
	batchKeysPart = 16
	// supersededPart is the same for offsetMap.superseded, which so has 6 offsets for each slot.
	supersededPart = 32
)

// fitMemory sizes the map and the buffers so that all threads together stay within limitBytes. It
// returns the memory that this round takes.
func (r *cleaner) fitMemory(o Options, limitBytes int64) (bytes int64) {
	threads := int64(o.Threads)
	allowed := min(max(limitBytes/threads, leastRoundBytes), limitBytes)
	r.bufferBytes = int(max(min(int64(o.IOBufferBytes)/threads/2, allowed/16), 4096))
	buffers := min(2*int64(r.bufferBytes)+batchesBytes, allowed/2)
	const parts = supersededPart + supersededPart/batchKeysPart + 1
	r.mapBytes = min(o.DedupeBufferBytes/threads, (allowed-buffers)/parts*supersededPart)
	return buffers + r.mapBytes + r.mapBytes/batchKeysPart + r.mapBytes/supersededPart
}
