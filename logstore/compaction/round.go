package compaction

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kaas/internal/contain"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
	"kaas/logstore/scrub"
	"kaas/logstore/segment"
)

// Round carries out a plan, between Begin and End. It matches Kafka's Cleaner.doClean.
func (c *Compactor) Round(ctx context.Context, j *Job, plan Plan) (err error) {
	l, o := j.log, c.Options()
	r := Round{LoadFactor: o.LoadFactor, Throttle: c.throttle, Aborted: abortedOf{l.Reader()}}
	roundBytes := r.Size(o, c.memory.LimitBytes())
	if err := c.memory.Wait(ctx, roundBytes); err != nil {
		return err
	}
	defer c.memory.Release(roundBytes)
	started := time.Now()
	if err := partition.WriteSeals(l); err != nil {
		return err
	}
	config := l.Config()
	r.Producers = l.Producers().LastBatches()
	held, sources, err := holdCleanable(l, plan)
	defer func() {
		for _, g := range held {
			g.Release()
		}
	}()
	if err != nil {
		return err
	}
	inspect := inspectLastRead(ctx, l, held, sources)
	defer func() { inspect(err) }()
	r.NowMs = l.Env.NowMs()
	r.DeleteRetentionMs = config.DeleteRetentionMs
	r.MaxRecordBytes = config.MaxDecompressedBytes
	defer func() { c.totals.Add(&r.Stats, err != nil) }()

	dirty := sources
	for len(dirty) > 0 && dirty[0].EndOffset <= plan.FirstDirtyOffset {
		dirty = dirty[1:]
	}
	contain.Point("offset map", l.Topic)
	end, err := r.BuildMap(ctx, dirty, plan.FirstDirtyOffset, nil)
	if err != nil {
		return err
	}

	groups, err := groupBelow(held, end, config, l.Env.Memory.MaxAborted())
	if err != nil {
		return err
	}
	at := 0
	for _, n := range groups {
		if err := j.cleanGroup(ctx, &r, held[at:at+n], sources[at:at+n]); err != nil {
			return err
		}
		at += n
	}

	if j.goal.Load() <= plan.FirstDirtyOffset {
		j.goal.Store(plan.UncleanableOffset)
	}
	l.Progress.CleanedTo.Store(end)
	if err := l.Env.WriteOffsets(l.Dir(), nil); err != nil {
		return fmt.Errorf("%s: %w", layout.CleanedToName, err)
	}
	s := &r.Stats
	l.Logger().Info("log compacted", "from", plan.FirstDirtyOffset, "to", end, "keys", s.Keys,
		"recordsRead", s.RecordsRead, "recordsKept", s.RecordsKept, "recordsWithoutKey", s.RecordsWithoutKey,
		"bytesRead", s.BytesRead, "bytesWritten", s.BytesWritten, "took", time.Since(started))
	return nil
}

// abortedOf gives a round the aborted transactions of its log.
type abortedOf struct{ reader partition.Reader }

func (a abortedOf) AbortedTransactions(from, to int64,
	into []index.AbortedTxn) ([]index.AbortedTxn, error) {
	return a.reader.Aborted(nil, from, to, into)
}

// holdCleanable takes references to the segments that a round may touch, oldest first. The caller
// releases held, also after an error.
func holdCleanable(l *partition.Log,
	plan Plan) (held []*segment.Segment, sources []Source, err error) {
	edit := l.BeginEditAnyway() // an idle segment could otherwise be replaced before it is held
	defer edit.End()
	for _, g := range l.Segments().All {
		if g.BaseOffset >= plan.UncleanableOffset {
			break
		}
		if !g.Acquire() {
			return held, nil, l.Wrap(partition.ErrClosed)
		}
		held = append(held, g)
		source := Source{
			Open:      g.OpenAgain,
			Name:      g.Path(layout.LogSuffix),
			SizeBytes: g.SizeBytes.Load(),
			EndOffset: g.EndOffset.Load(),
		}
		if source.EndOffset > plan.FirstDirtyOffset && g.BaseOffset < plan.FirstDirtyOffset {
			if source.StartAt, err = g.Locate(plan.FirstDirtyOffset); err != nil {
				return held, nil, err
			}
		}
		sources = append(sources, source)
	}
	return held, sources, nil
}

// groupBelow returns the lengths of the groups that become one segment each, in a round up to end.
func groupBelow(held []*segment.Segment, end int64, c *partition.Config, maxAborted int64) ([]int, error) {
	var planned []Segment
	for _, g := range held {
		if g.BaseOffset >= end {
			break
		}
		aborted, err := g.AbortedTxns()
		if err != nil {
			return nil, partition.StorageError(err)
		}
		planned = append(planned, Segment{
			BaseOffset: g.BaseOffset,
			EndOffset:  g.EndOffset.Load(),
			SizeBytes:  g.SizeBytes.Load(),
			IndexBytes: g.IndexBytes(),
			Aborted:    int64(len(aborted)),
		})
	}
	maxIndexBytes := int64(max(c.SegmentIndexBytes, 16))
	return Group(planned, int64(c.SegmentBytes), maxIndexBytes, maxAborted), nil
}

// cleanGroup writes what is left of a group as one segment, and puts that in the group's place.
func (j *Job) cleanGroup(ctx context.Context, r *Round, group []*segment.Segment,
	sources []Source) error {
	l := j.log
	g := segment.New(l.Env.Segments, l.Path(), group[0].BaseOffset)
	f, err := l.Env.FS.OpenFile(g.Path(layout.LogSuffix)+layout.CleanedSuffix, vfs.Create|vfs.Truncate)
	if err != nil {
		return err
	}
	g.SetFile(f)
	out := Output{Cleaned: segment.Cleaned{File: f}, BaseOffset: g.BaseOffset}
	out.IndexInterval = l.Env.Memory.IndexIntervalBytes(l.Config(), partition.SizeOf(group))
	changed := false // g is complete, and differs from the group
	err = j.contain(func() error {
		if err := r.Clean(ctx, sources, nil, &out); err != nil || len(group) == 1 && !out.Changed {
			return err
		}
		if err := g.WriteCleaned(&out.Cleaned); err != nil {
			return err
		}
		contain.Point("cleaned segment", l.Topic)
		g.TakeOver(&out.Cleaned, group[len(group)-1])
		changed = true
		return nil
	})
	if changed {
		var committed bool
		if committed, err = swap(l, group, g); committed {
			return err
		}
	}
	g.Release()
	return errors.Join(err, recovery.RemoveSegment(l.Env.FS, l.Path(), g.BaseOffset, layout.CleanedSuffix))
}

// inspectLastRead returns a function for the result of a round. If a batch could not be read, it has
// the segment scrubbed that the round has opened last, so that consumers do not get that batch.
func inspectLastRead(ctx context.Context, l *partition.Log, held []*segment.Segment, sources []Source) func(error) {
	var last *segment.Segment
	for i, g := range held {
		sources[i].Open = func() (vfs.File, error) {
			last = g
			return g.OpenAgain()
		}
	}
	return func(err error) {
		if last != nil && Unreadable(err) {
			scrub.Inspect(ctx, l, last.BaseOffset, last.EndOffset.Load())
		}
	}
}
