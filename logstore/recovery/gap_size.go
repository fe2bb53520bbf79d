package recovery

import (
	"math"

	"kaas/codec/offsetgap"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
)

// A gap must exceed the loss. It must also be narrow, because some readers, such as Spark with
// maxOffsetsPerTrigger, step through it by offsets. Its size therefore follows the rate at which the
// log was written, and the time since its last record. Both come from the time indexes and from the
// modification times of the segments, which a restore keeps.

const (
	// rateFactor is by how much the lost records may have exceeded the highest known rate.
	rateFactor = 8
	// rateWindowMs is the shortest time over which a rate is measured.
	rateWindowMs = 1000
	// idleGapOffsets, times the root of the seconds since the last record, lets a later restore end
	// above an earlier one even if the log shows no rate. It adds 3 million after a day.
	idleGapOffsets = 10_000
	// unknownLossOffsets is the most that is allowed for a loss whose rate or duration is unknown.
	unknownLossOffsets = 100_000_000
	// maxUnsyncedMs is the longest that a record stays unsynced. The kernel writes it after about
	// 30 s, and a checkpoint after a minute.
	maxUnsyncedMs = 120_000
	// maxGapOffsets keeps a wrong clock from using up the offsets.
	maxGapOffsets = 1 << 48

	// A record's timestamp is taken for the time of its append if it is at most maxTimestampAgeMs
	// before the last write of its segment, and at most maxTimestampLeadMs after it.
	maxTimestampAgeMs  = 31 * 24 * 3600 * 1000
	maxTimestampLeadMs = 1000
	// maxClockSkewMs is how far the clock may be behind the last record before it counts as wrong.
	maxClockSkewMs = 60_000

	// The rate is taken from the newest segments, up to these limits. A failover waits for it.
	measuredSegments = 256
	measuredBytes    = 4 << 30
)

// KeptLog is what is left of a log after a loss.
type KeptLog struct {
	FS  vfs.FS
	Dir string
	// Segments is not empty. It needs their offsets, sizes, indexes and largest timestamps.
	Segments            []*Segment
	LogStart, EndOffset int64
}

// gapOffsets returns how many offsets the log may have given out since its last record.
func (k KeptLog) gapOffsets(gaps Gaps, nowMs int64) (int64, error) {
	first, bytes := len(k.Segments), int64(0)
	for first > 0 && len(k.Segments)-first < measuredSegments && bytes < measuredBytes {
		first--
		bytes += k.Segments[first].SizeBytes
	}
	history := writeHistory{gaps: gaps.List()}
	for _, g := range k.Segments[first:] {
		stat, err := k.FS.Stat(layout.SegmentFile(k.Dir, g.BaseOffset, layout.LogSuffix))
		if err != nil {
			return 0, err
		}
		history.addSegment(g, k.timeEntries(g), stat.ModifiedMs)
	}
	if gaps.OnlyUnsynced {
		nowMs = min(nowMs, history.lastRecordMs+maxUnsyncedMs)
	}
	return history.gapOffsets(k.EndOffset, nowMs), nil
}

// timeEntries returns none for an index file that cannot be used. The first lookup reports and
// rebuilds such a file.
func (k KeptLog) timeEntries(g *Segment) []index.TimeEntry {
	if g.Index != nil {
		return g.Index.Times.View()
	}
	name := layout.SegmentFile(k.Dir, g.BaseOffset, layout.TimeIndexSuffix)
	content, err := index.ReadFile(k.FS, name, index.TimeEntryBytes)
	if err != nil || index.CheckTimes(content) != nil {
		return nil
	}
	return index.Decode(nil, content).Times.View()
}

// writeHistory finds the highest rate and the time of the last record in ascending segments.
type writeHistory struct {
	gaps offsetgap.List

	highestPerMs float64
	// The present window began when the log ended at windowOffset. latestMs is its newest time, or 0
	// before the first window.
	windowMs, windowOffset, latestMs int64

	lastRecordMs int64
	hasRecords   bool
	timed        bool // lastRecordMs is a record's timestamp, and not only the time of a file
}

func (h *writeHistory) addSegment(g *Segment, entries []index.TimeEntry, modifiedMs int64) {
	newestMs := g.MaxTimestampMs
	if n := len(entries); n > 0 {
		newestMs = max(newestMs, entries[n-1].TimestampMs)
	}
	if newestMs <= 0 { // an empty segment or a placeholder, which a recovery may have just written
		if !h.hasRecords {
			h.lastRecordMs = modifiedMs
		}
		return
	}
	isAppendTime := func(ms int64) bool {
		return modifiedMs-maxTimestampAgeMs <= ms && ms <= modifiedMs+maxTimestampLeadMs
	}
	for _, e := range entries {
		if isAppendTime(e.TimestampMs) {
			h.advance(e.TimestampMs, g.BaseOffset+int64(e.RelativeOffset)+1)
		}
	}
	// A copy or a replay of the journal makes the file's time too late, so the timestamp comes first.
	h.hasRecords, h.timed, h.lastRecordMs = true, isAppendTime(newestMs), modifiedMs
	if h.timed {
		h.lastRecordMs = min(newestMs, modifiedMs)
		h.measure(modifiedMs, g.EndOffset) // records with equal timestamps have no entries
	} else {
		h.advance(modifiedMs, g.EndOffset)
	}
}

// advance notes that the log ended at an offset at some time.
func (h *writeHistory) advance(timeMs, offset int64) {
	if timeMs <= h.latestMs {
		return
	}
	h.measure(timeMs, offset)
	if h.latestMs == 0 || timeMs-h.windowMs >= rateWindowMs {
		h.windowMs, h.windowOffset = timeMs, offset
	}
	h.latestMs = timeMs
}

func (h *writeHistory) measure(timeMs, offset int64) {
	if h.latestMs == 0 {
		return
	}
	records := offset - h.windowOffset - h.gaps.Count(h.windowOffset, offset)
	h.highestPerMs = max(h.highestPerMs, float64(records)/float64(max(timeMs-h.windowMs, rateWindowMs)))
}

func (h *writeHistory) gapOffsets(logEnd, nowMs int64) int64 {
	elapsedMs := float64(max(nowMs-h.lastRecordMs, 0))
	size := offsetgap.MinOffsets + rateFactor*h.highestPerMs*elapsedMs + idleOffsets(elapsedMs)
	if h.highestPerMs == 0 || !h.timed || nowMs < h.lastRecordMs-maxClockSkewMs {
		written := logEnd - h.gaps.Count(0, logEnd)
		size += min(rateFactor*float64(written), unknownLossOffsets)
	}
	return int64(min(size, maxGapOffsets))
}

func idleOffsets(elapsedMs float64) float64 { return idleGapOffsets * math.Sqrt(elapsedMs/1000) }

// AssumedEnd stands for the end of a log that is lost without a trace, on a broker of some age. It
// grows with that age, so that the gap of a second such loss ends above that of the first.
func AssumedEnd(ageMs int64) int64 {
	return unknownLossOffsets + int64(idleOffsets(float64(max(ageMs, 0))))
}
