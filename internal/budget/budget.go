// Package budget divides a broker's memory limit into named shares. Everything that grows with
// clients or data is counted in one of them. A share has a guaranteed minimum, and borrows the rest
// from a common pool. docs/dev/memory.md says what happens when the pool is short.
//
// Shares only count. They do no I/O and start no goroutines, so state machines may use them.
// process_linux.go reads the limits of memory and open files under which the process runs.
package budget

import (
	"math"
	"slices"
)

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
	Schemas      *Share // the schema registry; nil without AddSchemas

	all  []*Share
	pool *pool
}

// New divides limitBytes.
//
// The planned sizes of the shares in the Go heap add up to the pool, which is less than
// limits.HeapPercent. The difference is for the runtime and for garbage. What is left beside the
// heap and the sockets is for the page cache.
func New(limitBytes int64) Budget {
	p := newPool(limitBytes)
	b := Budget{LimitBytes: limitBytes, pool: p}
	add := func(name string, class class, firstPercent, restPercent int64) *Share {
		share := NewShare(name, portion(limitBytes, firstPercent, restPercent))
		share.class = class
		if class != background {
			share.pool = p
		}
		b.all = append(b.all, share)
		return share
	}
	b.Requests = add("requests", work, 12, 12)
	b.Responses = add("responses", work, 7, 6)
	b.Connections = add("connections", state, 5, 5)
	b.Sockets = add("sockets", background, 10, 10)
	b.Sessions = add("sessions", cache, 3, 3)
	b.Producers = add("producers", cache, 5, 4)
	b.Groups = add("groups", state, 6, 5)
	b.Transactions = add("transactions", state, 2, 1)
	b.Resources = add("resources", state, 12, 23)
	b.Segments = add("segments", state, 3, 3)
	b.Tails = add("tails", background, 2, 2)
	b.Cleaner = add("cleaner", background, 3, 1)
	b.Archiver = add("archiver", background, 4, 2)
	b.Mirroring = add("mirroring", background, 3, 2)
	b.Console = add("console", background, 3, 1)
	p.shares = slices.DeleteFunc(slices.Clone(b.all), func(s *Share) bool { return s == b.Sockets })
	p.resources, p.connections, p.sockets = b.Resources, b.Connections, b.Sockets
	p.requests = b.Requests

	// Few brokers have much of each kind of stored state, so most of its memory is common.
	for _, share := range []*Share{b.Groups, b.Transactions, b.Resources, b.Segments} {
		share.minimumBytes.Store(share.PlannedBytes() / 3)
	}
	// Partitions and connections also take memory in the kernel.
	b.Resources.weightPercent.Store(250)
	b.Connections.weightPercent.Store(200)
	// Responses leave as much garbage as they count. Segments can grow instead of multiplying, so
	// they must not be the reason that topics or groups are refused.
	b.Responses.borrowsHalf = true
	b.Segments.borrowsHalf = true
	return b
}

// AddSchemas adds the share of the schema registry. Call it before the budget is used.
//
// Most brokers have no registry, so the other shares are planned without it, and it lives on loans
// from the memory for state. Its cap leaves some of that to topics and groups, and has room for
// 100,000 small versions in 1 GiB.
//
// The registry answers even when its share is full, with one body in each of its pools and one
// parser in each lane. Work cannot borrow the memory for that; for state, see stateLimitBytes.
func (b *Budget) AddSchemas() {
	b.Schemas = NewShare("schemas", portion(b.LimitBytes, 3, 3))
	b.Schemas.class, b.Schemas.pool = state, b.pool
	b.Schemas.Cap(portion(b.LimitBytes, 17, 17))
	b.all = append(b.all, b.Schemas)
	b.pool.shares = append(b.pool.shares, b.Schemas)
	b.Schemas.overdraftBytes = portion(b.LimitBytes, 6, 2)
	b.pool.overdraftBytes = b.Schemas.overdraftBytes
}

// portion returns one percentage of the first 256 MiB and another of the rest. Background work
// needs a minimum to make progress, whereas a larger broker is mostly wanted for more topics.
func portion(limitBytes, firstPercent, restPercent int64) int64 {
	firstBytes := min(limitBytes, 256<<20)
	restBytes := limitBytes - firstBytes
	return firstBytes/100*firstPercent + restBytes/100*restPercent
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
