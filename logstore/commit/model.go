package commit

import (
	"slices"
	"time"
)

// opKind is a kind of operation on a volume.
type opKind uint8

const (
	// opJournalWrite is a durable overwrite, which needs no metadata.
	opJournalWrite opKind = iota
	// opFileSync commits a log in its own files: the data, and then the file system's metadata.
	opFileSync
	// opTransfer moves bytes in the background, to or from the volume, and makes nothing durable.
	opTransfer
)

const (
	// smallBytes is the size up to which the time of a write is mostly latency.
	smallBytes = 32 << 10
	// largeSyncSlices is the size from which the time of a sync is mostly its bytes.
	largeSyncSlices = 8
	// A sample of the bandwidth covers sampleSlices slices.
	sampleSlices = 8
	// The cost of a sync is measured while parallelSyncs run at once, which hides the latency. A
	// sample covers sampleSyncs. It expires, because logs that it sends to the journal give no more.
	parallelSyncs = 8
	sampleSyncs   = 128
	syncCostValid = 30 * time.Second
	// After settledSamples the cost rises only slowly. Rolls and deletions make syncs wait for some
	// seconds, and the journal would not help with that.
	settledSamples = 16
)

// Estimate is what is known about a volume. A field is zero until it has been measured.
type Estimate struct {
	Latency        time.Duration // of a small durable write
	BytesPerSecond float64
	SyncCost       time.Duration // what one of many parallel syncs takes besides its bytes
	Syncs          int           // in flight now
	CommitBytes    int64         // in flight now, in syncs and in the journal
}

// volumeOp is an operation in progress.
type volumeOp struct {
	kind       opKind
	bytes      int64
	began      time.Duration
	perByte    float64 // of the model at its start
	ops, syncs int     // the others that were in flight then
}

// volumeModel measures a volume from the operations that the broker makes anyway. The zero value is ready.
//
// The duration of an operation says little, since it includes the wait behind others. So the time
// that passes is divided among the operations in flight, by their bytes, which gives each one's
// portion. And each figure is taken only from operations that show it: the latency from small writes
// to an idle volume, the bandwidth from large ones, and the cost of a sync from many parallel ones.
type volumeModel struct {
	estimate Estimate
	now      time.Duration

	ops     int     // in flight
	bytes   int64   // in flight
	perByte float64 // the portion, in nanoseconds, of a byte that has always been in flight

	large, syncs    opSample
	rates           [5]float64 // the last samples of the bandwidth
	hasJournal      bool
	rateCount       int
	syncSamples     int
	syncCostExpires time.Duration

	window loadWindow
	usage  Usage
}

// opSample sums completed operations.
type opSample struct {
	ops     int
	bytes   int64
	portion time.Duration
}

func (s *opSample) add(bytes int64, portion time.Duration) {
	s.ops++
	s.bytes += bytes
	s.portion += portion
}

// Estimate returns the figures as of the last operation.
func (m *volumeModel) Estimate() Estimate { return m.estimate }

// Begin notes the start of an operation that is expected to move so many bytes.
func (m *volumeModel) Begin(now time.Duration, kind opKind, bytes int64) volumeOp {
	m.advance(now)
	op := volumeOp{kind: kind, bytes: bytes, began: now, perByte: m.perByte, ops: m.ops, syncs: m.estimate.Syncs}
	m.ops++
	m.bytes += bytes
	if kind != opTransfer {
		m.estimate.CommitBytes += bytes
	}
	if kind == opFileSync {
		m.estimate.Syncs++
	}
	return op
}

// End notes the end of an operation, and the bytes that it moved: 0 if it failed or had no work.
func (m *volumeModel) End(now time.Duration, op volumeOp, bytes int64) {
	m.advance(now)
	m.ops--
	m.bytes -= op.bytes
	if op.kind != opTransfer {
		m.estimate.CommitBytes -= op.bytes
	}
	if op.kind == opFileSync {
		m.estimate.Syncs--
	}
	took := now - op.began
	// The kernel may have moved these pages already, which would look like a very fast volume.
	if bytes <= 0 || op.kind == opTransfer && m.hasJournal && took < m.estimate.Latency/4 {
		return
	}
	m.count(op.kind, bytes, took)
	m.measureLatency(op, took)
	portion := time.Duration(float64(op.bytes) * (m.perByte - op.perByte))
	otherSyncs := max(op.syncs, m.estimate.Syncs)
	if op.kind == opFileSync && otherSyncs >= parallelSyncs {
		m.measureSyncCost(bytes, portion)
	}
	if bytes == op.bytes && m.showsBandwidth(op, otherSyncs) {
		m.measureBandwidth(bytes, portion)
	}
}

// showsBandwidth is false beside syncs, whose metadata would count as time without bytes. The
// first sample is taken in any case.
func (m *volumeModel) showsBandwidth(op volumeOp, otherSyncs int) bool {
	if op.kind == opFileSync {
		return op.bytes >= largeSyncSlices*m.estimate.SliceBytes()
	}
	if m.rateCount == 0 {
		return op.bytes >= assumedSliceBytes
	}
	return op.bytes >= m.estimate.SliceBytes()*3/4 && otherSyncs == 0
}

func (m *volumeModel) advance(now time.Duration) {
	passed := max(now-m.now, 0)
	m.now += passed
	if m.bytes > 0 {
		m.perByte += float64(passed) / float64(m.bytes)
	} else if m.ops == 0 {
		m.perByte = 0 // keeps its precision
	}
	if m.now >= m.syncCostExpires {
		m.estimate.SyncCost = 0
		m.syncSamples = 0
	}
	m.advanceWindow(passed)
}

// measureLatency falls quickly and rises slowly, so that stalls hardly move it. Until there is a
// journal, the quickest syncs stand in for its writes.
func (m *volumeModel) measureLatency(op volumeOp, took time.Duration) {
	m.hasJournal = m.hasJournal || op.kind == opJournalWrite
	latency := &m.estimate.Latency
	switch {
	case op.kind == opTransfer || op.kind == opFileSync && m.hasJournal:
	case *latency == 0 || op.kind == opJournalWrite && took < *latency/2:
		*latency = took
	case took < *latency:
		*latency -= (*latency - took) / 4
	case op.ops == 0 && op.bytes <= smallBytes:
		*latency += min(took-*latency, *latency) / 64
	}
}

// measureBandwidth takes the median of the last samples, so that one stall does not move it.
func (m *volumeModel) measureBandwidth(bytes int64, portion time.Duration) {
	s := &m.large
	s.add(bytes, portion)
	// The first operations of a queue get too small a portion, and the last ones too large a one.
	enough := sampleSlices * max(m.estimate.SliceBytes(), m.bytes)
	if s.bytes < enough && m.rateCount > 0 || s.portion == 0 {
		return
	}
	m.addRate(float64(s.bytes) / s.portion.Seconds())
	*s = opSample{}
}

func (m *volumeModel) addRate(bytesPerSecond float64) {
	m.rates[m.rateCount%len(m.rates)] = bytesPerSecond
	m.rateCount++
	rates := m.rates
	known := rates[:min(m.rateCount, len(rates))]
	slices.Sort(known)
	m.estimate.BytesPerSecond = known[len(known)/2]
}

func (m *volumeModel) measureSyncCost(bytes int64, portion time.Duration) {
	s := &m.syncs
	s.add(bytes, portion)
	if s.ops < sampleSyncs {
		return
	}
	cost := max(s.portion-m.estimate.timeOf(s.bytes), 0) / sampleSyncs
	known := m.estimate.syncCost()
	change := (min(cost, 3*known) - known) / 4
	if change > 0 && m.syncSamples >= settledSamples {
		change /= 32
	}
	m.syncSamples++
	m.estimate.SyncCost = known + change
	m.syncCostExpires = m.now + syncCostValid
	*s = opSample{}
}

// timeOf is how long the volume takes for so many bytes, or 0 if that is not known.
func (e Estimate) timeOf(bytes int64) time.Duration {
	if e.BytesPerSecond == 0 {
		return 0
	}
	return time.Duration(float64(bytes) / e.BytesPerSecond * float64(time.Second))
}

// bytesIn is how many bytes the volume takes in that time.
func (e Estimate) bytesIn(d time.Duration) int64 { return int64(e.BytesPerSecond * d.Seconds()) }
