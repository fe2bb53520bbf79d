package scrub

import (
	"context"
	"errors"
	"io"
	"slices"

	"kaas/internal/clock"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
	"kaas/logstore/segment"
)

var errGone = errors.New("the segment has left the log")

// Inspect is for a reader that has met a bad batch among the offsets [from, to) of one segment. It
// verifies that segment at full speed, unless the damage is known. From then on the log refuses reads
// of what is damaged. The caller must not be editing the log.
func Inspect(ctx context.Context, l *partition.Log, from, to int64) {
	list := l.Segments()
	i := list.Find(from)
	if i < 0 {
		return
	}
	known := slices.ContainsFunc(list.All[i].Damage(), func(r logfile.DamagedRange) bool {
		return r.FromOffset < to && from <= r.ToOffset
	})
	if !known {
		new(verifier).verify(ctx, l, list.All[i].BaseOffset)
	}
}

// Restore gives the segments that a recovery has found the damage that was known before. It verifies
// those again whose damaged bytes have changed, as by a repair, and those that the recovery suspects.
// Nobody else uses the segments yet.
func Restore(env *partition.Env, dir string, segments []*segment.Segment, suspects []int64) {
	known, err := readFile(env.FS, dir)
	if err != nil {
		env.Logger.Error("the list of damaged batches cannot be read, so they are served until the scrub "+
			"finds them again; run kaas doctor", "dir", dir, "error", err)
	}
	replaceable := err == nil || errors.Is(err, checkpoint.ErrDamaged)
	var walker logfile.Walker
	for _, g := range segments {
		ranges := known.Segments[g.BaseOffset]
		if len(ranges) == 0 && !slices.Contains(suspects, g.BaseOffset) {
			continue
		}
		if current, err := recheck(&walker, env.FS, g, ranges); err == nil {
			ranges = current
		} else {
			env.Logger.Warn("cannot read a damaged segment", "file", g.Path(layout.LogSuffix), "error", err)
		}
		g.SetDamage(ranges)
		report(env, "a segment is damaged", g)
	}
	if replaceable {
		save(env, dir, segments)
	}
}

func recheck(w *logfile.Walker, fsys vfs.FS, g *segment.Segment, known []logfile.DamagedRange) (_ []logfile.DamagedRange, err error) {
	f, err := open(fsys, g)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	source := extentOf(g)
	source.File = f
	if unchanged, err := w.Unchanged(source, known); err != nil || unchanged && len(known) > 0 {
		return known, err
	}
	return w.Ranges(source)
}

// extentOf needs a segment to which nothing is appended meanwhile.
func extentOf(g *segment.Segment) logfile.Segment {
	return logfile.Segment{SizeBytes: g.SizeBytes.Load(), BaseOffset: g.BaseOffset, NextOffset: g.EndOffset.Load()}
}

// open bypasses the page cache, which may hide what is on the disk and which consumers need. The
// end of the active segment may be only in memory.
func open(fsys vfs.FS, g *segment.Segment) (vfs.File, error) {
	if !g.Sealed.Load() {
		return g.OpenAgain()
	}
	name := g.Path(layout.LogSuffix)
	f, err := fsys.OpenFile(name, vfs.ReadOnly|vfs.Direct)
	if vfs.Refused(err) {
		return fsys.OpenFile(name, vfs.ReadOnly)
	}
	return f, err
}

func report(env *partition.Env, finding string, g *segment.Segment, attributes ...any) {
	ranges := g.Damage()
	if ranges == nil {
		return
	}
	env.Logger.Error(finding+": "+recovery.RepairAdvice, append(attributes, "file", g.Path(layout.LogSuffix),
		"position", ranges[0].Position, "offset", ranges[0].FromOffset, "reason", ranges[0].Reason,
		"ranges", len(ranges))...)
}

func save(env *partition.Env, dir string, segments []*segment.Segment) {
	if err := writeFile(env.FS, dir, segments); err != nil {
		env.Logger.Warn("the list of damaged batches is not written; the next pass of the scrub tries again",
			"dir", dir, "error", err)
	}
}

// verifier reads whole segments of logs that are in use, one at a time.
type verifier struct {
	walker logfile.Walker
	// throttle and onRead are set for the background scrub.
	throttle *clock.Throttle
	onRead   func(bytes int)
}

// target identifies a segment's content. Its Segment value is replaced when it is idle, and
// compaction changes its size.
type target struct {
	logfile.Segment
	log       *partition.Log
	openCount int32
	active    bool
}

// find returns nil if the segment was deleted or compacted, or its log was closed or has recovered.
func (t *target) find() *segment.Segment {
	list := t.log.Segments()
	i := list.Find(t.BaseOffset)
	if i < 0 || list.All[i].BaseOffset != t.BaseOffset || t.log.OpenCount() != t.openCount {
		return nil
	}
	g := list.All[i]
	if sizeBytes := g.SizeBytes.Load(); sizeBytes != t.SizeBytes && !(t.active && sizeBytes > t.SizeBytes) {
		return nil
	}
	return g
}

// verify replaces what is known of a segment's damage, and reports whether it has some.
func (v *verifier) verify(ctx context.Context, l *partition.Log, baseOffset int64) (damaged bool) {
	t, f, err := openTarget(l, baseOffset)
	var ranges []logfile.DamagedRange
	if err == nil {
		t.File = &reader{ctx, v, t, f}
		ranges, err = v.walker.Ranges(t.Segment)
		err = errors.Join(err, f.Close())
	}
	if ctx.Err() != nil || errors.Is(err, errGone) {
		return false
	}
	if err != nil {
		l.Logger().Warn("the scrub cannot read a segment", "baseOffset", baseOffset, "error", err)
		return false
	}
	edit := l.BeginEditAnyway()
	defer edit.End()
	g := t.find()
	if g == nil || ranges == nil && g.Damage() == nil {
		return false
	}
	g.SetDamage(ranges)
	save(l.Env, l.Path(), l.Segments().All)
	report(l.Env, "the scrub found a damaged segment", g, "topic", l.Topic, "partition", l.ID)
	return ranges != nil
}

func openTarget(l *partition.Log, baseOffset int64) (*target, vfs.File, error) {
	edit := l.BeginEditAnyway() // the file keeps its name meanwhile
	defer edit.End()
	list := l.Segments()
	i := list.Find(baseOffset)
	if i < 0 || list.All[i].BaseOffset != baseOffset || !list.All[i].Acquire() {
		return nil, nil, errGone
	}
	g := list.All[i]
	defer g.Release()
	t := &target{log: l, openCount: l.OpenCount(), active: !g.Sealed.Load()}
	if t.active {
		locked, offline := edit.LockAppends()
		if offline != nil { // its recovery judges the end of the log
			return nil, nil, errGone
		}
		t.Segment = extentOf(g)
		locked.Unlock()
	} else {
		t.Segment = extentOf(g)
	}
	f, err := open(l.Env.FS, g)
	return t, f, err
}

// reader throttles reads. It ends them when the segment is deleted, so that its space is freed.
type reader struct {
	ctx      context.Context
	verifier *verifier
	target   *target
	file     io.ReaderAt
}

func (r *reader) ReadAt(p []byte, at int64) (int, error) {
	v := r.verifier
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	if v.throttle != nil {
		if err := v.throttle.Wait(r.ctx, len(p)); err != nil {
			return 0, err
		}
	}
	if r.target.find() == nil {
		return 0, errGone
	}
	n, err := r.file.ReadAt(p, at)
	if v.onRead != nil {
		v.onRead(n)
	}
	return n, err
}
