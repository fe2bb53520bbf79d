package compaction

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"kaas/codec/offsetgap"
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
	r := cleaner{reader: l.Reader(), loadFactor: o.LoadFactor, throttle: c.throttle}
	roundBytes := r.fitMemory(o, c.memory.LimitBytes())
	if err := c.memory.Wait(ctx, roundBytes); err != nil {
		return err
	}
	defer c.memory.Release(roundBytes)
	started := time.Now()
	if err := partition.WriteSeals(l); err != nil {
		return err
	}
	config := l.Config()
	r.lastBatches = l.Producers().LastBatches()
	held, dirtyAt, err := holdCleanable(l, plan)
	defer func() {
		for _, g := range held {
			g.Release()
		}
	}()
	if err != nil {
		return err
	}
	defer func() {
		if g := r.lastRead; g != nil && unreadable(err) { // consumers must not get the bad batch
			scrub.Inspect(ctx, l, g.BaseOffset, g.EndOffset.Load())
		}
	}()
	r.nowMs = l.Env.NowMs()
	r.deleteRetentionMs = config.DeleteRetentionMs
	r.maxRecordBytes = config.MaxDecompressedBytes
	defer func() { c.totals.add(&r.stats, err != nil) }()

	dirty := held
	for len(dirty) > 0 && dirty[0].EndOffset.Load() <= plan.FirstDirtyOffset {
		dirty = dirty[1:]
	}
	contain.Point("offset map", l.Topic)
	end, err := r.buildMap(ctx, dirty, plan.FirstDirtyOffset, dirtyAt)
	if err != nil {
		return err
	}

	groups, err := groupBelow(held, end, config, l.Gaps().List(), l.Env.Memory.MaxAborted())
	if err != nil {
		return err
	}
	for _, group := range groups {
		if err := j.cleanGroup(ctx, &r, group); err != nil {
			return err
		}
	}

	if j.goal.Load() <= plan.FirstDirtyOffset {
		j.goal.Store(plan.UncleanableOffset)
	}
	l.Progress.CleanedTo.Store(end)
	if err := l.Env.WriteOffsets(l.Dir(), nil); err != nil {
		return fmt.Errorf("%s: %w", layout.CleanedToName, err)
	}
	s := &r.stats
	l.Logger().Info("log compacted", "from", plan.FirstDirtyOffset, "to", end, "keys", s.keys,
		"recordsRead", s.recordsRead, "recordsKept", s.recordsKept, "recordsWithoutKey", s.recordsWithoutKey,
		"bytesRead", s.bytesRead, "bytesWritten", s.bytesWritten, "took", time.Since(started))
	return nil
}

// holdCleanable takes references to the segments that a round may touch, oldest first. The caller
// releases held, also after an error. dirtyAt is where the dirty part begins in its first segment.
func holdCleanable(l *partition.Log, plan Plan) (held []*segment.Segment, dirtyAt int64, err error) {
	edit := l.BeginEditAnyway() // an idle segment could otherwise be replaced before it is held
	defer edit.End()
	for _, g := range l.Segments().All {
		if g.BaseOffset >= plan.UncleanableOffset {
			break
		}
		if !g.Acquire() {
			return held, 0, l.Wrap(partition.ErrClosed)
		}
		held = append(held, g)
		if g.BaseOffset < plan.FirstDirtyOffset && plan.FirstDirtyOffset < g.EndOffset.Load() {
			if dirtyAt, err = g.Index.Locate(plan.FirstDirtyOffset); err != nil {
				return held, 0, err
			}
		}
	}
	return held, dirtyAt, nil
}

// groupBelow divides the segments below end into groups that become one segment each, as Kafka's
// Cleaner.groupSegmentsBySize does. It also bounds the aborted transactions of a group, which are in
// memory together. No group spans a gap, because a backup may keep lost segments in it.
func groupBelow(held []*segment.Segment, end int64, c *partition.Config, gaps offsetgap.List,
	maxAborted int64) (groups [][]*segment.Segment, err error) {
	maxIndexBytes := int64(max(c.SegmentIndexBytes, 16))
	var baseOffset, sizeBytes, indexBytes, abortedCount int64 // of the last group
	for _, g := range held {
		if g.BaseOffset >= end {
			break
		}
		aborted, err := g.Txns.Entries()
		if err != nil {
			return nil, partition.StorageError(err)
		}
		fits := sizeBytes+g.SizeBytes.Load() <= int64(c.SegmentBytes) &&
			indexBytes+g.Index.SizeBytes() <= maxIndexBytes &&
			abortedCount+int64(len(aborted)) <= maxAborted &&
			g.EndOffset.Load()-1-baseOffset <= math.MaxInt32
		if len(groups) == 0 || !fits || gaps.EndsAt(g.BaseOffset) {
			groups = append(groups, nil)
			baseOffset, sizeBytes, indexBytes, abortedCount = g.BaseOffset, 0, 0, 0
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], g)
		sizeBytes += g.SizeBytes.Load()
		indexBytes += g.Index.SizeBytes()
		abortedCount += int64(len(aborted))
	}
	return groups, nil
}

// cleanGroup writes what is left of a group as one segment, and puts that in the group's place.
func (j *Job) cleanGroup(ctx context.Context, r *cleaner, group []*segment.Segment) error {
	l := j.log
	g := segment.New(l.Env.Segments, l.Path(), group[0].BaseOffset)
	f, err := l.Env.FS.OpenFile(g.Path(layout.LogSuffix)+layout.CleanedSuffix, vfs.Create|vfs.Truncate)
	if err != nil {
		return err
	}
	g.SetFile(f)
	intervalBytes := l.Env.Memory.IndexIntervalBytes(l.Config(), partition.SizeOf(group))
	out := output{Cleaned: segment.Cleaned{File: f}, builder: index.NewBuilder(g.BaseOffset, intervalBytes)}
	changed := false // g is complete, and differs from the group
	err = j.contain(func() error {
		if err := r.clean(ctx, group, &out); err != nil || len(group) == 1 && !out.changed {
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
