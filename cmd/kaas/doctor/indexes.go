package doctor

import (
	"encoding/binary"
	"errors"
	"fmt"

	"kaas/internal/limits"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// indexCheck compares the index files of a segment with its batches.
type indexCheck struct {
	base           int64
	offsets, times []byte
	at             int // the next entry of offsets
	// The first fault.
	suffix   string
	position int64
	err      error
}

func (x *indexCheck) fail(suffix string, position int64, err error) {
	if x.err == nil && err != nil {
		x.suffix, x.position, x.err = suffix, position, err
	}
}

// settled reports whether the side files of a segment are complete. After a crash, a start builds the others again.
func (c *partitionCheck) settled(g *segmentCheck) bool {
	return !g.Swapping && (c.stop != nil || g.Next >= 0 && (g.Next < c.plan.Point || g.Next <= c.plan.LinkedBelow))
}

func (c *partitionCheck) readIndexes(g *segmentCheck) *indexCheck {
	x := &indexCheck{base: g.Base}
	if !c.settled(g) || g.sizeBytes == 0 {
		return x
	}
	read := func(suffix string, entryBytes int) []byte {
		st, err := c.fs.Stat(c.file(g.Base, suffix))
		if err == nil && st.SizeBytes > limits.StoreFileBytes+g.sizeBytes/4 {
			err = fmt.Errorf("%d bytes are too many for an index of this segment", st.SizeBytes)
		}
		var b []byte
		if err == nil {
			b, err = index.ReadFile(c.fs, c.file(g.Base, suffix), entryBytes)
		}
		x.fail(suffix, -1, err)
		return b
	}
	offsets, times := read(layout.IndexSuffix, index.OffsetEntryBytes), read(layout.TimeIndexSuffix, index.TimeEntryBytes)
	x.fail(layout.IndexSuffix, -1, index.CheckOffsets(offsets, g.sizeBytes))
	x.fail(layout.TimeIndexSuffix, -1, index.CheckTimes(times))
	if x.err == nil {
		x.offsets, x.times = offsets, times
	}
	return x
}

// follow checks the entries up to a batch. Kafka writes one entry for several batches, so its offset may be a later one's.
func (x *indexCheck) follow(b logfile.Batch) {
	for ; x.at < len(x.offsets); x.at += index.OffsetEntryBytes {
		offset, position := x.base+int64(binary.BigEndian.Uint32(x.offsets[x.at:])), int64(binary.BigEndian.Uint32(x.offsets[x.at+4:]))
		if position > b.Position {
			return
		}
		if x.err == nil && (position < b.Position || offset < b.Header.BaseOffset()) {
			x.fail(layout.IndexSuffix, int64(x.at), fmt.Errorf("the entry for offset %d names position %d, where its batch does not begin", offset, position))
		}
	}
}

func (c *partitionCheck) reportIndexes(g *segmentCheck, x *indexCheck) {
	if !c.settled(g) || g.sizeBytes == 0 {
		return
	}
	beyond := errors.New("an entry lies beyond the end of the segment")
	if n := len(x.offsets); x.at < n || n > 0 && g.Base+int64(binary.BigEndian.Uint32(x.offsets[n-8:])) >= g.end {
		x.fail(layout.IndexSuffix, int64(min(x.at, n-index.OffsetEntryBytes)), beyond)
	}
	if n := len(x.times); n > 0 && g.Base+int64(binary.BigEndian.Uint32(x.times[n-4:])) >= g.end {
		x.fail(layout.TimeIndexSuffix, int64(n-index.TimeEntryBytes), beyond)
	}
	var sums *index.Sums
	if stop := c.stop; g.Next < 0 && stop.ActiveBase == g.Base && stop.ActiveSize == g.sizeBytes {
		sums = stop.Sums
	} else if g.Next >= 0 && c.plan.Has(g.Base, layout.SumsSuffix) {
		if sums = index.ReadSums(c.fs, c.file(g.Base, layout.SumsSuffix)); sums == nil {
			x.fail(layout.SumsSuffix, -1, errors.New("the file does not match its checksum"))
		}
	}
	if sums != nil && sums.Offsets != index.SumOf(x.offsets) {
		x.fail(layout.IndexSuffix, -1, sums.Check(x.offsets, x.times))
	}
	x.fail(layout.TimeIndexSuffix, -1, sums.Check(x.offsets, x.times))
	switch name := c.file(g.Base, x.suffix); {
	case x.err == nil:
	case isMissing(x.err) && c.stop == nil:
		if !c.dir.inUse {
			c.add(Note, kindIndex, name, "", "the index is missing; the next start builds it")
		}
	case isMissing(x.err):
		g.reindex = true
		c.add(Fault, kindIndex, name, remedyRebuild, "the index is missing")
	default:
		g.reindex = true
		c.failed(kindIndex, name, remedyRebuild, x.err, nil)
		c.findings[len(c.findings)-1].Position = x.position
	}
}
