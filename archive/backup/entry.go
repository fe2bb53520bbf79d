package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/logstore/layout"
)

// This file decides how a partition's entry follows its log.
//
// A cut reads bytes that may not be durable yet, so recovery or a takeover may put others in their
// place. The volume wins then, and the entry's tail is replaced. But a log that merely lacks records never
// takes them out of the entry: only a recorded log start or a compaction does.

// errDiverged is the failure of a partition that lacks what was durable.
var errDiverged = errors.New("the backup has other durable records")

func fromBucket(s *bucket.Segment) segment {
	g := segment{Base: s.Base, End: s.End, SizeBytes: s.SizeBytes, ModifiedMs: s.ModifiedMs, Inode: s.Inode, LastAt: s.LastAt, extents: s.Extents}
	if s.SizeBytes > 0 {
		g.LastHeader = s.LastHeader[:]
	}
	return g
}

// toBucket returns old if that is the same.
func (g *segment) toBucket(old *bucket.Segment) *bucket.Segment {
	if old != nil && old.SizeBytes == g.SizeBytes && g.extends(old) {
		return old
	}
	s := &bucket.Segment{Base: g.Base, End: g.End, SizeBytes: g.SizeBytes, ModifiedMs: g.ModifiedMs, Inode: g.Inode, LastAt: g.LastAt, Extents: g.extents}
	copy(s.LastHeader[:], g.LastHeader)
	return s
}

// extends reports whether the file was found to begin with the bytes of s.
func (g *segment) extends(s *bucket.Segment) bool {
	n := len(s.Extents)
	return n == 0 || len(g.extents) >= n && g.extents[n-1] == s.Extents[n-1]
}

// toBucketFiles sorts files. It shares the content of old ones that are the same.
func toBucketFiles(files []file, old []bucket.File) []bucket.File {
	byPath := func(a, b bucket.File) int { return cmp.Compare(a.Path, b.Path) }
	out := make([]bucket.File, len(files))
	for i, f := range files {
		out[i] = bucket.File{Path: f.Path, Mode: f.Mode, Content: f.Content}
		if at, found := slices.BinarySearchFunc(old, out[i], byPath); found && bytes.Equal(old[at].Content, f.Content) {
			out[i].Content = old[at].Content
		}
	}
	slices.SortFunc(out, byPath)
	return out
}

// headLength returns how many segments begin below an offset.
func headLength(segments []*bucket.Segment, offset int64) int {
	n, _ := slices.BinarySearchFunc(segments, offset, func(s *bucket.Segment, offset int64) int { return cmp.Compare(s.Base, offset) })
	return n
}

func (l *partitionLog) segmentAt(base int64) *openSegment {
	if i, found := slices.BinarySearchFunc(l.segments, base, func(g *openSegment, base int64) int { return cmp.Compare(g.Base, base) }); found {
		return l.segments[i]
	}
	return nil
}

// logStart returns the offset below which the records were deleted on purpose.
func (t *ledger) logStart(p *tracked) (start int64) {
	l := p.log
	for _, recorded := range []int64{l.head.logStart, l.checkpoints.LogStart, l.checkpoints.ListedStart} {
		if recorded <= l.end() { // a start beyond the end cannot be this log's
			start = max(start, recorded)
		}
	}
	for _, r := range slices.Backward(t.lostOf(p)) {
		if r.From < start && start <= r.To { // recovery has moved it
			start = r.From
		}
	}
	return start
}

// judge returns a verdict if the entry must not follow the log.
func (t *ledger) judge(ctx context.Context, p *tracked) (verdict, err error) {
	l, e := p.log, p.entry
	if verdict := l.remote().checkHeld(l.path, e, t.logStart(p)); verdict != nil || e == nil {
		return verdict, nil
	}
	if p.awaitsGap() {
		return nil, nil
	}
	if l.end() < e.Acknowledged {
		return t.errOlder(e), nil
	} else if len(e.Segments) == 0 {
		return nil, nil
	}
	first, start := l.segments[0].Base, t.logStart(p)
	n := headLength(e.Segments, first)
	straddled := n > 0 && e.Segments[n-1].End > first
	differs := slices.IndexFunc(e.Segments[n:], func(s *bucket.Segment) bool {
		g := l.segmentAt(s.Base)
		return s.SizeBytes > 0 && (g == nil || !g.extends(s))
	})
	if differs < 0 && !straddled && l.end() >= e.End() || start >= e.End() {
		return nil, nil
	}
	for _, r := range t.lostOf(p) {
		if slices.ContainsFunc(e.Segments[n:], func(s *bucket.Segment) bool {
			g := l.segmentAt(s.Base)
			return r.Overlaps(s.Base, s.End) && (g == nil || !g.extends(s) && g.salvagedTo < r.To)
		}) {
			return fmt.Errorf("it has lost the offsets %d to %d, which the backup has; %s", r.From, r.To-1, t.lostRemedy(p, r)), nil
		}
	}
	// Only a takeover puts durable records into another active segment, and it raises the epoch.
	active, last := l.segments[len(l.segments)-1].Base, e.Segments[len(e.Segments)-1].Base
	rewritten := l.epoch == e.LeaderEpoch && active < e.Acknowledged && (e.Acknowledged >= e.End() || active < last && last < e.Acknowledged) &&
		slices.ContainsFunc(e.Segments[n:], func(s *bucket.Segment) bool { return s.Base >= active && !l.segments[len(l.segments)-1].extends(s) })
	switch {
	case rewritten || e.State() == bucket.Diverged:
		return t.errOlder(e), nil
	case straddled && start < first:
		return fmt.Errorf("it has lost the records before offset %d, and uses offsets again that the backup has; %s", first, t.remedy()), nil
	case l.end() >= e.End() || l.epoch > e.LeaderEpoch:
		return nil, nil
	}
	if shorter, err := t.isPrefix(ctx, l, e.Segments[n:]); !shorter || err != nil {
		return nil, err
	}
	return fmt.Errorf("it ends at offset %d, and the bucket has it up to %d. After a power failure or a failed sync, its next record resolves that; "+
		"otherwise run kaas doctor", l.end(), e.End()), nil
}

func (t *ledger) errOlder(e *bucket.Partition) error {
	return fmt.Errorf("%w below offset %d; %s", errDiverged, e.Acknowledged, t.remedy())
}

func (t *ledger) remedy() string {
	return fmt.Sprintf("get them back with kaas restore %s --topic, or replace them with kaas backup --full %[1]s", t.target)
}

// isPrefix reports whether the log has nothing that the stored segments lack.
func (t *ledger) isPrefix(ctx context.Context, l *partitionLog, stored []*bucket.Segment) (bool, error) {
	for i, g := range l.segments {
		if g.unsaved() == 0 {
			continue
		}
		if i >= len(stored) || stored[i].Base != g.Base || len(g.extents) >= len(stored[i].Extents) {
			return false, nil
		}
		next := stored[i].Extents[len(g.extents)]
		if g.unsaved() >= next.SizeBytes {
			return false, nil
		}
		if same, err := t.beginsWithUnsaved(ctx, next, g); !same || err != nil {
			return false, err
		}
	}
	return true, nil
}

// beginsWithUnsaved looks for the log's last batch in an extent.
func (t *ledger) beginsWithUnsaved(ctx context.Context, e bucket.Extent, g *openSegment) (bool, error) {
	header := make([]byte, len(g.LastHeader))
	_, err := t.records.readAt(ctx, e, header, g.LastAt-g.storedBytes())
	if errors.Is(err, objstore.ErrNotFound) || errors.Is(err, fs.ErrNotExist) || err == io.EOF {
		return false, nil
	}
	return bytes.Equal(header, g.LastHeader), err
}

// advanceEntry brings the entry up to the cut, whose bytes are all stored. applyResults enters what a
// job has uploaded, and may be nil.
func (t *ledger) advanceEntry(p *tracked, began time.Time,
	applyResults func(*tracked, []*bucket.Segment) []*bucket.Segment) {
	l, old := p.log, cmp.Or(p.entry, new(bucket.Partition))
	if p.awaitsGap() {
		e := *old
		e.Name, e.LogDir, e.LogStart = l.name, l.logDir, max(old.LogStart, t.logStart(p))
		e.SetState(bucket.Current, 0, "")
		p.cancelJob()
		p.readAt, p.direct, p.due = began, false, false
		if !sameEntry(&e, old) {
			p.entry = &e
		}
		return
	}
	start, n := t.logStart(p), headLength(old.Segments, l.segments[0].Base)
	tail, replaced := make([]*bucket.Segment, len(l.segments)), false
	for i, g := range l.segments {
		stored := old.Segment(g.Base)
		tail[i], replaced = g.toBucket(stored), replaced || stored != nil && !g.extends(stored)
	}
	if n > 0 && old.Segments[n-1].End > tail[0].Base { // judge has found it below the log start
		n--
	}
	segments := old.Segments
	if !slices.Equal(segments[n:], tail) {
		segments = slices.Concat(segments[:n], tail)
	}
	if replaced { // the job may have seen the log before a later compaction
		p.cancelJob()
	}
	if applyResults != nil {
		segments = applyResults(p, segments)
	}
	for len(segments) > 1 && segments[0].End <= start && segments[0].Base < l.head.first { // the others still have their snapshot
		segments = segments[1:]
	}
	end, active := l.end(), tail[len(tail)-1].Base
	e := &bucket.Partition{
		Name: l.name, TopicID: p.key().topicID, Index: l.index, LogDir: l.logDir, LeaderEpoch: l.epoch,
		LogStart:     min(max(start, old.LogStart, segments[0].Base), end),
		Acknowledged: min(max(old.Acknowledged, l.head.acknowledged, l.checkpoints.Acknowledged, l.checkpoints.Point), end),
		Tiered:       t.isTiered(l, start),
		Segments:     segments, Files: p.withOwnGaps(entryFiles(l, old, segments[0].Base), segments), Appended: l.closingBatches(),
	}
	cleanedTo := min(max(l.head.cleanedTo, l.checkpoints.CleanedTo), active)
	e.CleanedTo = l.cleanedIn(e, old.CleanedTo, cleanedTo)
	if old.State().Failed() {
		t.logger.Info("the bucket follows a partition again", "partition", l.name)
	}
	if lost := t.lostOf(p); len(lost) > 0 && lost[0].From < cleanedTo && cleanedTo > old.CleanedTo && !p.warnedOfLoss {
		p.warnedOfLoss = true
		t.logger.Warn("the backup keeps records that the volume has lost, and grows because it cannot follow their compaction",
			"partition", l.name, "remedy", t.lostRemedy(p, lost[0]))
	}
	p.due = p.due || cleanedTo != p.cleanedTo || e.Acknowledged >= active && old.Acknowledged < active
	p.cleanedTo = cleanedTo
	if p.readAt, p.direct = began, false; !sameEntry(e, old) {
		p.entry = e
	}
	t.trim(p)
}

// entryFiles has the producer snapshot only if it is that of the entry's first segment.
func entryFiles(l *partitionLog, old *bucket.Partition, first int64) []bucket.File {
	files, snapshot := toBucketFiles(l.files, old.Files), layout.SegmentFile("", first, layout.SnapshotSuffix)
	if first == l.head.first {
		return files
	}
	files = slices.DeleteFunc(files, func(f bucket.File) bool { return strings.HasSuffix(f.Path, layout.SnapshotSuffix) })
	if len(old.Files) > 0 && old.Files[0].Path == snapshot {
		files = slices.Insert(files, 0, old.Files[0])
	}
	return files
}

func sameEntry(a, b *bucket.Partition) bool {
	return a.Name == b.Name && a.TopicID == b.TopicID && a.LogDir == b.LogDir && a.LeaderEpoch == b.LeaderEpoch && a.LogStart == b.LogStart &&
		a.CleanedTo == b.CleanedTo && a.Acknowledged == b.Acknowledged && a.Tiered == b.Tiered && a.StaleSinceMs == b.StaleSinceMs &&
		len(a.Segments) == len(b.Segments) && &a.Segments[0] == &b.Segments[0] && bytes.Equal(a.Appended, b.Appended) &&
		slices.EqualFunc(a.Files, b.Files, func(x, y bucket.File) bool { return x.Path == y.Path && bytes.Equal(x.Content, y.Content) })
}

// trim forgets what the entry has, but for the active segment.
func (t *ledger) trim(p *tracked) {
	l := p.log
	if len(l.segments) > 1 || len(l.known) > 0 {
		l.segments, l.known = slices.Clone(l.segments[len(l.segments)-1:]), map[int64]segment{}
	}
	active := l.segments[0]
	active.compacted = false
	active.extents = p.entry.Segments[len(p.entry.Segments)-1].Extents
	if l.journal != nil {
		l.journal.Drop(l.topicID, l.index, active.Base, active.LastAt)
	}
	l.unwritten.dropWritten(&l.place, active)
}
