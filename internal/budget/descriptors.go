package budget

import "kaas/internal/limits"

// Descriptors divides an open file limit. Clients get what everything else leaves, so that leaked
// connections cannot take a partition offline. Without a limit, all parts are 0.
type Descriptors int

// LogFiles is the number of open log files above which unused ones are closed.
func (d Descriptors) LogFiles() int { return min(int(d)/limits.OpenFilesShare, limits.OpenFiles) }

// CacheFiles is for the cache of tiered segments.
func (d Descriptors) CacheFiles() int { return int(d) / 8 }

// ArchiverFiles is for segments that wait for their upload.
func (d Descriptors) ArchiverFiles() int { return int(d) / 16 }

// HTTPConnections is for probes, metrics and the console.
func (d Descriptors) HTTPConnections() int { return min(int(d)/32, 256) }

// SchemaConnections is for the clients of the schema registry.
func (d Descriptors) SchemaConnections() int { return min(int(d)/16, 4096) }

// DescriptorUsers describes a broker.
type DescriptorUsers struct {
	Partitions int // that it leads
	EventLoops int
	Bucket     bool
	Clustered  bool
	Schemas    bool // it serves the schema registry
}

// Connections returns how many Kafka clients may be connected. If the limit is too low for the
// users, they still get an eighth of it, so that somebody can delete topics.
func (d Descriptors) Connections(u DescriptorUsers) (connections int, enough bool) {
	const (
		// Listeners, locks, journals, kaas health, index files while they are written, and
		// connections to Kubernetes and other services. It grows by a 64th of the limit.
		base         = 64
		perEventLoop = 5
		bucketLinks  = 128
		peerLinks    = 320 // most are handshakes
	)
	limit := int(d)
	// Each written partition keeps a file open. The store closes others in the background, so it
	// exceeds its own limit for a moment.
	logs := max(u.Partitions, d.LogFiles()) + d.LogFiles()/2
	reserved := base + limit/64 + perEventLoop*u.EventLoops + logs + d.HTTPConnections()
	if u.Bucket {
		reserved += d.CacheFiles() + d.ArchiverFiles() + min(bucketLinks, limit/16)
	}
	if u.Clustered {
		reserved += min(peerLinks, limit/4)
	}
	if u.Schemas {
		reserved += d.SchemaConnections()
	}
	return max(limit-reserved, limit/8), limit == 0 || limit-reserved >= limit/8
}
