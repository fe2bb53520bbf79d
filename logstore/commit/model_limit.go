package commit

import "time"

// Limit says what holds a volume's load back.
type Limit uint8

// The limits of a volume.
const (
	NotLimited Limit = iota
	LimitedByBytes
	LimitedByOperations
)

func (l Limit) String() string { return [...]string{"none", "bytes", "operations"}[l] }

const (
	limitWindow = time.Second
	// A volume can be the limit only if it has work for busyShare of the time. That alone says
	// little: one small write after the other keeps it busy too.
	busyShare = 0.8
	// The bytes are the limit from bandwidthShare of the bandwidth on. The file system's own writes
	// take much of the rest.
	bandwidthShare = 0.7
	// Below that, the volume is the limit if operations take queuedFactor times as long as they
	// would on an idle one.
	queuedFactor = 3
	// syncRoundTrips: a sync waits in turn for the data, the metadata and the commit record.
	syncRoundTrips = 3
)

// Usage is the load that the broker has put on a volume.
type Usage struct {
	Bytes, Operations int64
	Limit             Limit // in the last second
	// The total times for which each was the limit.
	LimitedByBytes, LimitedByOperations time.Duration
}

// loadWindow is the load since the limit was last decided.
type loadWindow struct {
	length, busy time.Duration
	bytes, ops   int64
	// The sums over the completed operations, as measured and as expected of an idle volume.
	took, expected time.Duration
}

// Usage returns the load up to now.
func (m *volumeModel) Usage(now time.Duration) Usage {
	m.advance(now)
	return m.usage
}

func (m *volumeModel) count(kind opKind, bytes int64, took time.Duration) {
	m.usage.Bytes += bytes
	m.usage.Operations++
	latency := m.estimate.Latency
	if kind == opFileSync {
		latency *= syncRoundTrips
	}
	m.window.bytes += bytes
	m.window.ops++
	m.window.took += took
	m.window.expected += latency + m.estimate.timeOf(bytes)
}

func (m *volumeModel) advanceWindow(passed time.Duration) {
	w := &m.window
	w.length += passed
	if m.ops > 0 {
		w.busy += passed
	}
	if w.length < limitWindow {
		return
	}
	rate := float64(w.bytes) / w.length.Seconds()
	bandwidth := m.estimate.BytesPerSecond
	queued := w.took > queuedFactor*w.expected
	// Bytes explain a queue if they take most of the time, or more than the latency of each operation.
	mostlyBytes := m.estimate.timeOf(w.bytes) > min(w.length*3/5, time.Duration(w.ops)*m.estimate.Latency)
	m.usage.Limit = NotLimited
	switch {
	case w.busy.Seconds() < busyShare*w.length.Seconds():
	case bandwidth > 0 && rate >= bandwidthShare*bandwidth, queued && mostlyBytes:
		m.usage.Limit = LimitedByBytes
		m.usage.LimitedByBytes += w.length
	case queued:
		m.usage.Limit = LimitedByOperations
		m.usage.LimitedByOperations += w.length
	}
	if bandwidth > 0 && rate > bandwidth {
		m.addRate(rate)
	}
	*w = loadWindow{}
}
