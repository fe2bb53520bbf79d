package doctor

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"

	"kaas/archive/backup"
	"kaas/codec/batch"
	"kaas/logstore/logfile"
	"kaas/logstore/recovery"
)

// This file finds the ranges of offsets that a log lacks, and decides which batches of a backup belong there.

type lackKind int

const (
	damagedBytes lackKind = iota
	missingBytes
	givenUp // a start or a repair has put a placeholder there
)

// lack is the offsets [from, to), of which a log has no records.
type lack struct {
	kind     lackKind
	from, to int64
	// segment is the one that they are in or after, or nil before the first.
	segment             *segmentCheck
	position, sizeBytes int64
	// before and after are the headers of the nearest intact batches, or nil.
	before, after batch.View
	hasMarkers    bool // of a placeholder

	// What the backup has:
	pieces        []piece
	transactional bool
	open          map[int64]bool // producers whose transaction the pieces begin or continue, and do not end
	confirmed     bool           // it has the batch after
	refusal       string
}

// piece is consecutive bytes of a segment of the backup, which stand for the offsets [from, to).
type piece struct {
	source              *logfile.Segment
	position, sizeBytes int64
	from, to            int64
}

// lacks collects them in the order of their offsets, while a check walks the log.
type lacks struct {
	all     []*lack
	last    batch.View
	waiting int // all[waiting:] have no batch after them yet
}

// isPlaceholder recognizes what recovery and repairs write in the place of lost records.
func isPlaceholder(v batch.View) bool {
	return v.MaxTimestamp() == 0 && (v.RecordCount() == 0 || v.IsControl())
}

func (s *lacks) add(l *lack) {
	l.before, l.open = slices.Clone(s.last), map[int64]bool{}
	s.all = append(s.all, l)
}

func (s *lacks) follow(g *segmentCheck, b logfile.Batch) {
	v := b.Header
	if !isPlaceholder(v) {
		for ; s.waiting < len(s.all); s.waiting++ {
			s.all[s.waiting].after = slices.Clone(v)
		}
		s.last = append(s.last[:0], v...)
		return
	}
	if n := len(s.all); n == s.waiting || s.all[n-1].kind != givenUp || s.all[n-1].segment != g {
		s.add(&lack{kind: givenUp, from: v.BaseOffset(), segment: g, position: b.Position})
	}
	l := s.all[len(s.all)-1]
	l.to, l.sizeBytes, l.hasMarkers = v.LastOffset()+1, l.sizeBytes+int64(v.SizeBytes()), l.hasMarkers || v.IsControl()
}

// span is the offsets of the lack and of the batches beside it.
func (l *lack) span() (from, to int64) {
	if from, to = l.from, l.to; l.before != nil {
		from = l.before.BaseOffset()
	}
	if l.after != nil {
		to = l.after.LastOffset() + 1
	}
	return from, to
}

// found is how many offsets and bytes the pieces have.
func (l *lack) found() (offsets, sizeBytes int64) {
	for _, p := range l.pieces {
		offsets, sizeBytes = offsets+p.to-p.from, sizeBytes+p.sizeBytes
	}
	return offsets, sizeBytes
}

func (l *lack) complete() bool {
	offsets, _ := l.found()
	return offsets >= l.to-l.from
}

const otherRecords = "the backup has other records there, from before or after a restore of the cluster"

// match finds the pieces of all lacks in one walk over the segments of the backup that concern them.
func (c *partitionCheck) match(log *backup.Log) error {
	all := c.lacks.all
	firstAbove := func(offset int64) int {
		return sort.Search(len(all), func(i int) bool { _, to := all[i].span(); return to > offset })
	}
	concerns := func(i int, below int64) bool {
		if i == len(all) {
			return false
		}
		from, _ := all[i].span()
		return from < below
	}
	for i := range log.Segments {
		source := &log.Segments[i]
		if !concerns(firstAbove(source.BaseOffset), source.NextOffset) {
			continue
		}
		// A batch also stands for the offsets before it that compaction has left unused, unless damage is there.
		next := source.BaseOffset
		var readErr error
		_, err := c.walker.Walk(*source, func(b logfile.Batch) {
			v := b.Header
			p := piece{source, b.Position, int64(v.SizeBytes()), min(next, v.BaseOffset()), v.LastOffset() + 1}
			if next = p.to; b.Corrected != "" || isPlaceholder(v) {
				return
			}
			for i := firstAbove(p.from); concerns(i, p.to); i++ {
				readErr = cmp.Or(readErr, c.offer(all[i], v, p))
			}
		}, func(d logfile.Damage) { next = max(next, d.ToOffset) })
		if err = cmp.Or(err, readErr); err != nil {
			return err
		}
	}
	c.refuseUnsafe(log.CleanedTo)
	return nil
}

// offer takes a batch of the backup for a lack, or compares it with the batches beside the lack.
func (c *partitionCheck) offer(l *lack, v batch.View, p piece) error {
	for i, own := range []batch.View{l.before, l.after} {
		if own == nil || own.LastOffset() < v.BaseOffset() || own.BaseOffset() > v.LastOffset() {
			continue
		}
		if !recovery.CompactedFrom(own, v) && !recovery.CompactedFrom(v, own) {
			l.refusal = otherRecords
		}
		l.confirmed = l.confirmed || i == 1
	}
	if p.to <= l.from || p.from >= l.to {
		return nil
	}
	if l.segment == nil && len(l.pieces) == 0 {
		l.from = min(l.from, v.BaseOffset()) // the log start may lie inside a batch
	}
	switch {
	case v.BaseOffset() >= l.to:
		p.sizeBytes = 0
	case v.BaseOffset() < l.from || p.to > l.to:
		l.refusal = otherRecords
	case v.IsControl():
		l.transactional = true
		delete(l.open, v.ProducerID())
	case v.IsTransactional() && v.RecordCount() > 0:
		l.transactional, l.open[v.ProducerID()] = true, true
	}
	p.from, p.to = max(p.from, l.from), min(p.to, l.to)
	if err := c.compareRemains(l, v, p); err != nil {
		return err
	}
	if n := len(l.pieces); n > 0 && l.pieces[n-1].source == p.source && l.pieces[n-1].to == p.from {
		l.pieces[n-1].to, l.pieces[n-1].sizeBytes = p.to, l.pieces[n-1].sizeBytes+p.sizeBytes
	} else {
		l.pieces = append(l.pieces, p)
	}
	return nil
}

// compareRemains refuses a batch if the damaged bytes still have a header in its place, and that is another batch's.
func (c *partitionCheck) compareRemains(l *lack, v batch.View, p piece) error {
	offsets, at := l.found()
	if l.kind != damagedBytes || l.refusal != "" || p.sizeBytes == 0 || offsets != p.from-l.from || at+batch.HeaderBytes > l.sizeBytes {
		return nil
	}
	r, err := c.open(l.segment)
	if err != nil {
		return err
	}
	own := make(batch.View, min(p.sizeBytes, l.sizeBytes-at))
	_, readErr := r.ReadAt(own, l.position+at) // a bad sector shows nothing
	if err := r.file.Close(); err != nil || readErr != nil {
		return err
	}
	if own.Magic() != 2 || own.BaseOffset() != v.BaseOffset() || own.RecordCount() <= 0 || own.RecordCount()-1 != own.LastOffsetDelta() || own.CRC() == v.CRC() {
		return nil
	}
	const summedAt = 21 // if the bytes from here on are equal, the CRC itself is damaged
	theirs := make([]byte, len(own))
	if _, err := p.source.File.ReadAt(theirs, p.position); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if !bytes.Equal(own[summedAt:], theirs[summedAt:]) {
		l.refusal = otherRecords
	}
	return nil
}

// refuseUnsafe drops the pieces that could change what consumers have read of the rest of the log.
func (c *partitionCheck) refuseUnsafe(backupCleanedTo int64) {
	diverged := false
	for _, l := range c.lacks.all {
		_, sizeBytes := l.found()
		sameSize := l.kind == damagedBytes && l.complete() && sizeBytes == l.sizeBytes
		between := l.kind == damagedBytes && l.position+l.sizeBytes < l.segment.sizeBytes
		switch {
		case len(l.pieces) == 0:
		case l.from < c.plan.CleanedTo && backupCleanedTo < c.plan.CleanedTo && (!sameSize || l.refusal != ""):
			l.refusal = "the log was compacted since the backup, whose records could bring deleted keys back"
		case !l.confirmed && (diverged || between && !sameSize && (l.complete() || sizeBytes >= l.sizeBytes)):
			l.refusal = otherRecords
		}
		diverged = diverged || l.refusal == otherRecords
	}
	// The markers of a placeholder were made for the log without its records, and so were those of later ones.
	laterRemains := false
	for _, l := range slices.Backward(c.lacks.all) {
		if l.kind == givenUp && l.refusal == "" && len(l.pieces) > 0 && (!l.complete() && l.hasMarkers || len(l.open) > 0 && (laterRemains || !l.complete())) {
			l.refusal = "the backup does not show how all transactions there have ended"
		}
		if l.refusal != "" {
			l.pieces = nil
		}
		laterRemains = laterRemains || l.kind == givenUp && !l.complete()
	}
}

// shortfall says what the backup could not give, or returns "".
func (l *lack) shortfall() string {
	switch {
	case l.complete():
		return ""
	case l.refusal != "":
		return fmt.Sprintf("the offsets %d to %d are not restored: %s", l.from, l.to-1, l.refusal)
	case len(l.pieces) > 0:
		return fmt.Sprintf("the backup has only some of the offsets %d to %d", l.from, l.to-1)
	}
	return fmt.Sprintf("the backup lacks the offsets %d to %d", l.from, l.to-1)
}
