package doctor

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/recovery"
)

// segmentCheck is what the check has found in one segment.
type segmentCheck struct {
	recovery.PlannedSegment
	// source is the .damaged file whose batches replace this placeholder, or "".
	source    string
	sizeBytes int64
	end       int64
	holes     []*hole
	findings  int

	rewrite, reindex, rebuildAborted bool
}

// hole is a range of offsets that damage has taken from a segment.
type hole struct {
	from, to int64
	markers  map[int64][]byte // by offset: the transaction markers that were lost in it
}

// segmentReader reads a log with the journal's batches in their places.
type segmentReader struct {
	run  *run
	file vfs.File
	runs []journal.Run
}

func (r *segmentReader) ReadAt(p []byte, at int64) (int, error) {
	if err := r.run.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.file.ReadAt(p, at)
	r.run.progress.readBytes.Add(int64(n))
	if len(r.runs) == 0 || err != nil && err != io.EOF {
		return n, err
	}
	clear(p[n:])
	for _, run := range r.runs {
		if from := max(at, run.Position); from < at+int64(len(p)) && from < run.Position+int64(len(run.Bytes)) {
			copy(p[from-at:], run.Bytes[from-run.Position:])
		}
	}
	return len(p), nil
}

// open opens the bytes of a segment and sets their size.
func (c *partitionCheck) open(g *segmentCheck) (*segmentReader, error) {
	name := g.File
	if g.source != "" {
		name = g.source
	}
	f, err := c.fs.OpenFile(name, vfs.ReadOnly)
	if err != nil {
		return nil, err
	}
	_ = unix.Fadvise(f.FD(), 0, 0, unix.FADV_SEQUENTIAL) // only advice
	r := &segmentReader{run: c.run, file: f}
	if g.sizeBytes, err = f.Size(); err != nil || g.source != "" {
		return r, closeOnError(f, err)
	}
	if g.Limited || g.LengthErr != nil {
		g.sizeBytes = g.Limit(g.sizeBytes)
		return r, closeOnError(f, g.LengthErr)
	}
	for _, run := range c.journaled {
		// A segment with sums was synced, and compaction may have replaced it since the journal was read.
		if run.BaseOffset == g.Base && run.Position <= g.sizeBytes && !c.plan.HasSums(g.Base) {
			r.runs, g.sizeBytes = append(r.runs, run), max(g.sizeBytes, run.Position+int64(len(run.Bytes)))
		}
	}
	return r, nil
}

func closeOnError(f vfs.File, err error) error {
	if err != nil {
		return errors.Join(err, f.Close())
	}
	return nil
}

func (g *segmentCheck) bytes(r io.ReaderAt) logfile.Segment {
	return logfile.Segment{File: r, SizeBytes: g.sizeBytes, BaseOffset: g.Base, NextOffset: g.Next}
}

func (c *partitionCheck) checkSegment(g *segmentCheck) error {
	if err := c.checkSetAside(g); err != nil {
		return err
	}
	r, err := c.open(g)
	if err != nil {
		return err
	}
	defer func() { _ = r.file.Close() }() // only read from
	c.checkLength(g)
	indexes := c.readIndexes(g)
	c.readAborted(g)
	g.end, err = c.walker.Walk(g.bytes(r), func(b logfile.Batch) {
		c.batches++
		if b.Corrected != "" {
			g.rewrite = true
			c.addInSegment(g, Fault, remedyRebuild, b.Position, b.Header.BaseOffset(), "the batch's "+b.Corrected+" is wrong")
		}
		indexes.follow(b)
		c.lacks.follow(g, b)
		if b.Header.IsTransactional() {
			c.followTransaction(g, b)
		}
	}, func(d logfile.Damage) { c.damaged(g, d) })
	if err != nil {
		return err
	}
	c.sizeBytes += g.sizeBytes
	if n := len(g.holes); n > 0 {
		g.end = max(g.end, g.holes[n-1].to)
	}
	if g.findings > doctorFindingsPerFile {
		c.add(Fault, kindBatch, g.File, remedyRecords, "%d more damaged places", g.findings-doctorFindingsPerFile)
	}
	if gap := c.checkEnd(g); gap {
		g.reindex = true
	} else if !g.rewrite {
		c.reportIndexes(g, indexes)
		c.reportAborted(g)
	}
	return nil
}

func (c *partitionCheck) addInSegment(g *segmentCheck, severity, remedy string, position, offset int64, message string) {
	if g.findings++; g.findings <= doctorFindingsPerFile && g.source == "" {
		c.add(severity, kindBatch, g.File, remedy, "%s", message).at(position, offset)
	}
}

// expectedEnd is the offset that a segment must reach.
func (c *partitionCheck) expectedEnd(g *segmentCheck) int64 {
	if g.Next >= 0 {
		return g.Next
	}
	return c.endFloor
}

func (c *partitionCheck) damaged(g *segmentCheck, d logfile.Damage) {
	if d.ToOffset < 0 {
		// A crash leaves zeros or an unfinished write after the acknowledged records.
		atNext := g.Next == d.FromOffset || c.plan.Gaps.Past(d.FromOffset) == g.Next && d.Zeros
		complete := atNext && d.Zeros || c.plan.Acknowledged <= d.FromOffset && !atNext
		if complete && g.source == "" && (d.Zeros || c.stop == nil) {
			if !d.Zeros && !c.dir.inUse {
				c.addInSegment(g, Note, "", d.Position, d.FromOffset, fmt.Sprintf("%d bytes of an unfinished write, which the next start removes", d.SizeBytes))
			}
			return
		}
		d.ToOffset = d.FromOffset
		if parts := c.plan.Gaps.Outside(d.FromOffset, c.expectedEnd(g)); len(parts) > 0 && parts[0].From == d.FromOffset {
			d.ToOffset = min(parts[0].To, g.Base+math.MaxInt32)
		}
		// Recovery fills the place of a missing segment, with the help of its remaining files.
		if i := slices.IndexFunc(c.plan.Orphans, func(b int64) bool { return b > d.FromOffset && b < d.ToOffset }); i >= 0 && g.source == "" {
			d.ToOffset = c.plan.Orphans[i]
		}
	}
	g.rewrite = true
	if d.FromOffset == d.ToOffset {
		c.addInSegment(g, Fault, remedyRebuild, d.Position, d.FromOffset, fmt.Sprintf("%d bytes that are no part of the log", d.SizeBytes))
		return
	}
	c.addInSegment(g, Fault, remedyRecords, d.Position, d.FromOffset, fmt.Sprintf("%s: %d bytes with the offsets %d to %d are damaged", d.Reason, d.SizeBytes, d.FromOffset, d.ToOffset-1))
	h := &hole{from: d.FromOffset, to: d.ToOffset, markers: map[int64][]byte{}}
	g.holes = append(g.holes, h)
	c.lacks.add(&lack{kind: damagedBytes, from: h.from, to: h.to, segment: g, position: d.Position, sizeBytes: d.SizeBytes})
	c.crossHole(g, h, !d.OneBatch || d.SizeBytes == markerBytes)
}

// checkEnd reports offsets that are missing after a segment.
func (c *partitionCheck) checkEnd(g *segmentCheck) (gap bool) {
	want := c.expectedEnd(g)
	if c.plan.Gaps.Past(g.end) >= want || c.plan.MayEndEarly(g.Base, g.Next) {
		return false
	}
	clear(c.txns.open) // recovery decides about them
	if g.end < c.plan.Acknowledged || g.Next < 0 {
		for _, r := range c.plan.Gaps.Outside(g.end, want) {
			c.add(Fault, kindGap, g.File, remedyRecords, "the offsets %d to %d are missing after the end of this segment", r.From, r.To-1).at(g.sizeBytes, r.From)
			c.lacks.add(&lack{kind: missingBytes, from: r.From, to: r.To, segment: g, position: g.sizeBytes})
		}
	} else if !c.dir.inUse {
		c.add(Note, kindGap, g.File, "", "a crash has interrupted a roll; nothing shows that the offsets from %d on were acknowledged, so the next start sets them aside", g.end).at(g.sizeBytes, g.end)
	}
	return true
}

func (c *partitionCheck) checkLength(g *segmentCheck) {
	name := c.file(g.Base, layout.LengthSuffix)
	if !g.Limited {
		return
	}
	if content, err := vfs.ReadFile(c.fs, name, limits.StoreFileBytes); err == nil && !bytes.Equal(content, g.Length.Encode()) {
		c.failed(kindCheckpoint, name, remedyRebuild, errors.New("the file does not match its checksum"), func() error {
			return vfs.WriteFileAtomic(c.keepers[c.dir.root], name, c.path, g.Length.Encode())
		})
	}
}

// checkSetAside reports the .damaged files that begin in a segment, and chooses one as its source if
// the segment is the placeholder for that file.
//
// A file that begins with an intact batch may hold records that were never acknowledged and that
// their producer has sent again. In a compacted range, old records could bring deleted keys back.
func (c *partitionCheck) checkSetAside(g *segmentCheck) error {
	for _, r := range c.plan.SetAside {
		if r.From < g.Base || g.Next >= 0 && r.From >= g.Next {
			continue
		}
		intact := 0
		if r.From == g.Base && g.Next >= 0 && r.From >= c.plan.CleanedTo && g.source == "" {
			var err error
			if intact, err = c.countRestorable(g, r.File); err != nil {
				return err
			}
		}
		if intact == 0 {
			c.add(Note, kindSetAside, r.File, "", "an earlier recovery has set these bytes aside; they are not served").Offset = r.From
			continue
		}
		g.source, g.rewrite, g.rebuildAborted = r.File, true, true
		c.add(Fault, kindSetAside, r.File, "Stop the broker and run kaas doctor --repair to put them back.", "intact batches that are not served: %d", intact).Offset = r.From
	}
	return nil
}

func (c *partitionCheck) countRestorable(g *segmentCheck, name string) (intact int, err error) {
	placeholder, damagedFirst := true, false
	c.txns.decided = map[int64]bool{}
	err = c.walk(g, func(b logfile.Batch) {
		v := b.Header
		placeholder = placeholder && isPlaceholder(v)
		if placeholder && v.IsControl() {
			c.txns.decided[v.ProducerID()] = c.readMarker(b).IsCommit()
		}
	}, func(logfile.Damage) { placeholder = false })
	if err != nil || !placeholder {
		return 0, err
	}
	err = c.walk(&segmentCheck{PlannedSegment: g.PlannedSegment, source: name}, func(b logfile.Batch) {
		damagedFirst = damagedFirst || b.Position == 0 && b.Corrected != ""
		if damagedFirst {
			intact++
		}
	}, func(d logfile.Damage) { damagedFirst = damagedFirst || d.Position == 0 })
	return intact, err
}

func (c *partitionCheck) walk(g *segmentCheck, visit func(logfile.Batch), damaged func(logfile.Damage)) error {
	r, err := c.open(g)
	if err != nil {
		return err
	}
	_, err = c.walker.Walk(g.bytes(r), visit, damaged)
	return errors.Join(err, r.file.Close())
}

// markerBytes is the size of every transaction marker.
const markerBytes = batch.HeaderBytes + 17

func isMissing(err error) bool { return errors.Is(err, fs.ErrNotExist) }
