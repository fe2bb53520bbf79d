package recovery

import (
	"encoding/binary"
	"math"
	"slices"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// This file decides which offsets a log must have.

// Identify returns the topic id of a directory from the id in its partition.metadata and the one that
// its log directory lists. Either is zero if it is missing or damaged.
func Identify(found, listed [16]byte) [16]byte {
	if found == [16]byte{} || checkpoint.Misspelt(found, listed) {
		return listed
	}
	return found
}

// Describes reports whether checkpoints that are listed with one topic id apply to a log with another.
// The log start of another log would delete this one's records.
func Describes(listed, id [16]byte) bool { return listed == [16]byte{} || listed == id }

// noteEvidence raises Acknowledged to what the files prove. A producer snapshot and the sums of a
// sealed segment are written only after the records before them were committed.
func (p *Plan) noteEvidence() {
	p.Acknowledged = max(p.Acknowledged, p.Point, p.StartNoted)
	if n := len(p.Snapshots); n > 0 {
		p.Acknowledged = max(p.Acknowledged, p.Snapshots[n-1])
	}
	for _, g := range p.Segments {
		if p.HasSums(g.Base) {
			p.Acknowledged = max(p.Acknowledged, g.Next)
		}
	}
	for _, j := range p.Journals {
		p.Acknowledged = max(p.Acknowledged, j.EndOffset())
	}
}

// EndFloor is the lowest log end that uses no offset twice: above what was acknowledged, what was set
// aside, and what the index of a missing segment names.
func (p *Plan) EndFloor() int64 {
	floor := p.Acknowledged
	for _, r := range p.SetAside {
		floor = max(floor, r.To)
	}
	for _, base := range p.Orphans {
		floor = max(floor, base)
		if relative, _, ok := p.LastIndexEntry(base); ok {
			floor = max(floor, base+relative+1)
		}
	}
	return floor
}

// Start is the log start offset of a log whose local segments span [first, end). A recorded start beyond
// the end cannot be this log's, and deletes nothing.
func (p *Plan) Start(first, end int64) int64 {
	if p.Tiered {
		first = min(first, p.Remote.LogStart)
	}
	if p.LogStart > end {
		return first
	}
	return max(p.LogStart, first)
}

// Deleted reports whether the segment that ends at next lies below the log start. It was being
// deleted, so damage in it and a gap after it cost nothing.
func (p *Plan) Deleted(next int64) bool { return next >= 0 && next <= p.LogStart }

// MissingFrom returns the first of the offsets that are missing before the segment at first, or first.
// Retention records the new log start before it touches a file, and takes a segment's indexes before its log.
// Below the local segments of a tiered log, RemoteLost tells instead.
func (p *Plan) MissingFrom(first int64) int64 { return min(first, p.Gaps.Past(p.knownStart(first))) }

// knownStart is first unless something shows that the log starts before that segment.
func (p *Plan) knownStart(first int64) int64 {
	if p.Tiered {
		return min(first, max(p.LogStart, p.LocalStart()))
	}
	start := max(p.LogStart, p.ListedStart)
	if p.StartKnown && p.LastDeleted < 0 {
		return min(first, start)
	}
	for _, base := range p.Orphans {
		if base > p.LastDeleted {
			return min(first, max(start, base))
		}
	}
	return first
}

// UndeletedFrom is MissingFrom for mirrors. A mistake only makes one keep records for longer, so it
// needs no evidence of a loss: it is enough that no deletion is on record. handedOver says that
// LogStart comes from the previous holder.
func (p *Plan) UndeletedFrom(first int64, handedOver bool) int64 {
	from := p.MissingFrom(first)
	if p.Tiered || p.deletedWithoutCheckpoint(handedOver) {
		return from
	}
	return min(from, p.Gaps.Past(max(p.LogStart, p.ListedStart)))
}

// deletedWithoutCheckpoint reports whether retention explains a first segment beyond the recorded
// log start. Ours goes on when a full disk refuses the checkpoint, and Kafka's records no such start.
func (p *Plan) deletedWithoutCheckpoint(handedOver bool) bool {
	if p.StartKnown || handedOver {
		return p.LastDeleted >= p.LogStart
	}
	return p.UsedByKafka && p.Point > 0
}

// Adjoins reports whether nothing is lost between the segment at base, which ends at end, and the one
// at next.
func (p *Plan) Adjoins(base, end, next int64) bool {
	return p.Gaps.Past(end) >= next || p.MayEndEarly(base, next)
}

// MayEndEarly reports whether nothing is lost if the segment at base ends before the one at next begins.
// Apache Kafka's cleaner leaves such gaps. Ours keeps the last batch of every segment that it writes.
func (p *Plan) MayEndEarly(base, next int64) bool {
	return p.Deleted(next) || next >= 0 && next <= p.CleanedTo && (p.UsedByKafka || !p.HasSums(base)) &&
		!slices.ContainsFunc(p.Orphans, func(orphan int64) bool { return orphan > base && orphan < next }) &&
		!slices.ContainsFunc(p.SetAside, func(r Range) bool { return r.From >= base && r.From < next })
}

// LastIndexEntry reads the last entry of an offset index. It is a hint, so any failure is "none".
func (p *Plan) LastIndexEntry(base int64) (relativeOffset, position int64, ok bool) {
	f, err := p.fs.OpenFile(layout.SegmentFile(p.Dir, base, layout.IndexSuffix), vfs.ReadOnly)
	if err != nil {
		return 0, 0, false
	}
	defer func() { _ = f.Close() }() // only read from
	size, err := f.Size()
	if err != nil || size == 0 || size%index.OffsetEntryBytes != 0 {
		return 0, 0, false
	}
	var entry [index.OffsetEntryBytes]byte
	if _, err := f.ReadAt(entry[:], size-index.OffsetEntryBytes); err != nil {
		return 0, 0, false
	}
	relativeOffset, position = int64(binary.BigEndian.Uint32(entry[:])), int64(binary.BigEndian.Uint32(entry[4:]))
	return relativeOffset, position, position > 0 && relativeOffset <= math.MaxInt32
}

// FindEndOffset is the offset after the last batch of a partition's directory. It changes nothing.
func FindEndOffset(fsys vfs.FS, dir string) (int64, error) {
	plan, err := ReadPlan(fsys, dir, Known{})
	if err != nil || len(plan.Segments) == 0 {
		return 0, err
	}
	return plan.usedEnd(plan.Segments[len(plan.Segments)-1])
}

// usedEnd is the offset after all that the bytes of a segment may have used, damaged or not.
func (p *Plan) usedEnd(g PlannedSegment) (int64, error) {
	sc, err := OpenScanner(p.fs, g.File)
	if err != nil {
		return 0, err
	}
	defer func() { _ = sc.File.Close() }() // only read from
	return logfile.UsedEnd(sc.File, 0, g.Limit(sc.Size), g.Base)
}
