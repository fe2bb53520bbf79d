// Package budget divides a broker's memory limit into named shares. Everything that grows with
// clients or data is counted in one of them. docs/dev/memory.md says what happens when each is full.
//
// The package only counts. It does no I/O and starts no goroutines, so state machines may use it.
package budget

import "math"

// Budget is the shares of one broker. In the zero value they are nil, which means unlimited.
type Budget struct {
	// LimitBytes is the memory that was divided.
	LimitBytes int64

	Requests     *Share // from a request's first byte until it is answered
	Responses    *Share // from building a response until the socket has taken it
	Connections  *Share // the state and TLS buffers of open connections
	Sockets      *Share // the kernel's socket buffers, which are outside the Go heap
	Sessions     *Share // fetch sessions and share sessions
	Producers    *Share // the state of idempotent producers in all partitions
	Groups       *Share // members, committed offsets and the state of share groups
	Transactions *Share // transactional ids
	Resources    *Share // topics, partitions, users and ACLs
	Segments     *Share // the closed and tiered segments of all partitions
	Tails        *Share // the newest bytes of logs, until they are written and read
	Cleaner      *Share // the offset maps and buffers of compaction
	Archiver     *Share // uploads to the bucket and reads from it
	Mirroring    *Share // responses of the source cluster
	Console      *Share // HTTP requests and clients' metrics

	all []*Share
}

// New divides limitBytes.
//
// The shares in the Go heap add up to less than limits.HeapPercent. The difference is for the
// runtime and for garbage. What is left beside the heap and the sockets is for the page cache.
func New(limitBytes int64) Budget {
	b := Budget{LimitBytes: limitBytes}
	b.Requests = b.add("requests", 12, 12)
	b.Responses = b.add("responses", 7, 6)
	b.Connections = b.add("connections", 5, 5)
	b.Sockets = b.add("sockets", 10, 10)
	b.Sessions = b.add("sessions", 3, 3)
	b.Producers = b.add("producers", 5, 4)
	b.Groups = b.add("groups", 6, 5)
	b.Transactions = b.add("transactions", 2, 1)
	b.Resources = b.add("resources", 12, 23)
	b.Segments = b.add("segments", 3, 3)
	b.Tails = b.add("tails", 2, 2)
	b.Cleaner = b.add("cleaner", 3, 1)
	b.Archiver = b.add("archiver", 4, 2)
	b.Mirroring = b.add("mirroring", 3, 2)
	b.Console = b.add("console", 3, 1)
	return b
}

// add gives a share one percentage of the first 256 MiB and another of the rest. Background work
// needs a minimum to make progress, whereas a larger broker is mostly wanted for more topics.
func (b *Budget) add(name string, firstPercent, restPercent int64) *Share {
	firstBytes := min(b.LimitBytes, 256<<20)
	restBytes := b.LimitBytes - firstBytes
	share := NewShare(name, firstBytes/100*firstPercent+restBytes/100*restPercent)
	b.all = append(b.all, share)
	return share
}

// Usage returns the figures of all shares, in a fixed order.
func (b *Budget) Usage() []Usage {
	usage := make([]Usage, len(b.all))
	for i, share := range b.all {
		usage[i] = share.Usage()
	}
	return usage
}

// HeapBytes returns what all shares in the Go heap use.
func (b *Budget) HeapBytes() (bytes int64) {
	for _, share := range b.all {
		if share != b.Sockets {
			bytes += share.UsedBytes()
		}
	}
	return bytes
}

// Unlimited is the limit of a nil share. It leaves room for arithmetic such as percentages.
const Unlimited = math.MaxInt64 >> 10
