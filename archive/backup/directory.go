package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/volume"
)

// taker is one run of Take into a directory.
type taker struct {
	Options
	ledger
	store    *store
	chunks   *directoryRecords
	meter    *meter
	previous *bucket.Cut // empty before the first backup
}

func takeIntoDirectory(ctx context.Context, o Options, logger *slog.Logger) (_ Summary, err error) {
	if err := o.checkApart(); err != nil {
		return Summary{}, err
	}
	source, err := openSource(o.LogDirs, logger)
	if err != nil {
		return Summary{}, err
	}
	defer func() { err = errors.Join(err, source.close()) }()
	s, err := openStore(o.fs, o.Dir, source.clusterID())
	if err != nil {
		return Summary{}, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if err := makePrivateDir(s.path(chunksName)); err != nil {
		return Summary{}, err
	}
	m := &manifest{Number: 1, Began: time.Now().UTC()}
	if s.manifest != nil {
		m.Number = s.manifest.Number + 1
		if err := s.sweep(s.ID); err != nil { // what a killed backup has left
			return Summary{}, err
		}
	}
	t := newTaker(o, source, s, logger)
	if err := t.take(ctx, m); err != nil {
		return Summary{}, errors.Join(err, s.sweep(s.run))
	}
	if err := s.sweep(s.ID); err != nil {
		logger.Warn("the backup is complete, but superseded chunks remain", "error", err)
	}
	t.enableNotes()
	return t.report(m)
}

func newTaker(o Options, source source, s *store, logger *slog.Logger) *taker {
	t := &taker{Options: o, store: s, chunks: &directoryRecords{store: s}, meter: newMeter(o)}
	t.ledger = ledger{
		follower: newFollower(source, budget.OpenFiles()/2),
		logger:   logger, records: t.chunks, notes: volume.AbsencesAt(vfs.OS, source.home()),
		target: o.Dir, directory: true, once: true, tracked: map[string]*tracked{},
	}
	t.followed = t.match
	t.previous = t.chunks.asCut(cmp.Or(s.manifest, new(manifest)))
	for _, e := range t.previous.Partitions {
		t.tracked[e.Name] = &tracked{entry: e, readAt: t.previous.Time}
	}
	return t
}

func (t *taker) take(ctx context.Context, m *manifest) error {
	defer t.follow(nil)
	if err := t.copyAhead(ctx); err != nil {
		return err
	}
	cutCtx, cancel := withCutTime(ctx)
	defer cancel()
	if err := t.retry(cutCtx, func() error { return t.cut(cutCtx, m) }); err != nil {
		return err
	}
	if err := t.judgeAll(ctx); err != nil {
		return err
	}
	err := each(t.sortedLogs(), backupCopiers, func(l *partitionLog) error {
		if p := t.tracked[l.name]; p.failure != nil || p.awaitsGap() {
			return nil
		}
		return l.copyUnsaved(func(g *openSegment) error {
			return t.chunks.extend(ctx, g, t.meter, func(use func([]byte) error) error { return g.readUnsaved(ctx, use) })
		})
	})
	if err != nil {
		return err
	}
	states := map[string]volume.State{}
	for _, name := range slices.Sorted(maps.Keys(t.tracked)) {
		p := t.tracked[name]
		if p.failure != nil {
			t.markStale(name, p, m.Began)
		} else {
			t.enter(p, m.Began, states)
		}
		m.Partitions = append(m.Partitions, t.chunks.describe(p.entry))
	}
	return t.store.commit(m)
}

// enter brings an entry up to its log.
func (t *taker) enter(p *tracked, began time.Time, states map[string]volume.State) {
	for _, s := range p.log.plan.Swaps {
		if s.Stray != nil {
			t.logger.Warn("a stray swap file is left out; the broker's next start sets it aside", "file", s.File, "reason", s.Stray)
		}
	}
	old := p.entry
	t.advanceEntry(p, began, nil)
	if !p.awaitsGap() {
		t.recordLacking(p, old, states)
	}
}

// report follows the commit. A partition that is gone is no error, because the backup has all that
// the volume has.
func (t *taker) report(m *manifest) (Summary, error) {
	s := Summary{
		Number: m.Number, Began: m.Began, ClusterID: t.store.ClusterID,
		Partitions: len(m.Partitions), CopiedBytes: t.meter.copied(),
	}
	var failure error
	for _, name := range slices.Sorted(maps.Keys(t.tracked)) {
		p := t.tracked[name]
		s.SizeBytes += sizeOf(p.entry.Segments)
		if p.failure != nil {
			s.Stale++
			t.logger.Warn("the backup keeps the last good state of a partition", "partition", name, "reason", p.failure)
			if p.log != nil && failure == nil {
				failure = fmt.Errorf("%s was not backed up: %w", name, p.failure)
			}
		}
		for _, g := range p.entry.Segments {
			if failure == nil && slices.ContainsFunc(g.Extents, func(e bucket.Extent) bool { return !t.chunks.has(e) }) {
				failure = fmt.Errorf("the backup has lost chunks with the offsets %d to %d of %s, and the volume "+
					"does not have these records; put the chunks back, or use a new directory", g.Base, g.End-1, name)
			}
		}
	}
	if failure != nil {
		return s, fmt.Errorf("%w. Everything else is in %s", failure, t.Dir)
	}
	return s, nil
}

// retry repeats an attempt until it has failed with the same transient error for retryTime.
func (t *taker) retry(ctx context.Context, attempt func() error) error {
	since := map[string]time.Time{}
	for {
		err := attempt()
		if !isTransient(err) {
			return err
		}
		if first, ok := since[err.Error()]; !ok {
			since[err.Error()] = time.Now()
		} else if time.Since(first) > t.retryTime {
			return err
		}
		if ended := pause(ctx, backupRetryPause); ended != nil {
			return fmt.Errorf("%w (last attempt: %v)", ended, err)
		}
	}
}

// prepare finds the partitions, and what each has lost.
func (t *taker) prepare(ctx context.Context) (err error) {
	if err := t.locate(ctx); err != nil {
		return err
	}
	for _, p := range t.tracked {
		if t.Full && p.log != nil && p.entry != nil && p.entry.State() == bucket.Diverged {
			p.entry = nil // an earlier backup has reported it
		}
	}
	if t.lost, err = t.readLosses(); err != nil {
		return err
	}
	for name := range t.logs {
		t.aim(t.tracked[name])
	}
	return nil
}

// copyAhead does the bulk of the work, in no particular order.
func (t *taker) copyAhead(ctx context.Context) error {
	for range backupPasses {
		if err := t.retry(ctx, func() error { return t.prepare(ctx) }); err != nil {
			return err
		}
		var skipped atomic.Bool
		before := t.meter.copied()
		err := each(t.sortedLogs(), backupCopiers, func(l *partitionLog) error {
			err := t.copyAgain(ctx, t.tracked[l.name])
			if err == nil {
				err = l.copyAhead(ctx, t.chunks, t.meter)
			}
			if isTransient(err) {
				skipped.Store(true)
				return nil
			}
			return err
		})
		if err != nil || !skipped.Load() && t.meter.copied()-before < backupSmallPassBytes {
			return err
		}
	}
	return nil
}

// copyAgain replaces an entry's missing chunks, or with Full all of them, as far as the volume has
// their bytes. The others stay, because they may be the only copy.
func (t *taker) copyAgain(ctx context.Context, p *tracked) error {
	if p.entry == nil {
		return nil
	}
	for _, s := range p.entry.Segments {
		var at int64
		for _, e := range s.Extents {
			if t.Full && !strings.HasPrefix(t.chunks.chunk(e).Name, t.store.run) || !t.chunks.has(e) {
				if err := t.copyExtent(ctx, p.log, s.Base, at, e); err != nil {
					return err
				}
			}
			at += e.SizeBytes
		}
	}
	return nil
}

func (t *taker) copyExtent(ctx context.Context, l *partitionLog, base, at int64, e bucket.Extent) error {
	if err := l.unwritten.update(&l.place); err != nil {
		return err
	}
	g := &openSegment{segment: segment{Base: base}, path: layout.SegmentFile(l.path, base, layout.LogSuffix), next: math.MaxInt64}
	if err := l.open(g); vfs.IsAbsent(err) {
		return nil
	} else if err != nil {
		return err
	}
	defer l.close(g)
	if n, _ := matchingExtents(ctx, g.file, at, []bucket.Extent{e}); n == 0 {
		return context.Cause(ctx)
	}
	c, err := t.chunks.write(ctx, t.meter, func(use func([]byte) error) error {
		buffer := make([]byte, min(e.SizeBytes, limits.BackupReadBytes))
		for done := int64(0); done < e.SizeBytes; done += int64(len(buffer)) {
			buffer = buffer[:min(int64(len(buffer)), e.SizeBytes-done)]
			if n, err := g.file.ReadAt(buffer, at+done); n < len(buffer) {
				return transient{fmt.Errorf("%s: %w", g.path, err)}
			}
			if err := use(buffer); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil && c.CRC == e.CRC {
		t.chunks.replace(e, c)
	}
	return err
}

// cut fixes the ends of all logs and reads the resources.
func (t *taker) cut(ctx context.Context, m *manifest) error {
	if err := t.prepare(ctx); err != nil {
		return err
	}
	if err := t.findCut(ctx); err != nil {
		return err
	}
	if err := t.source.readResources(ctx, m); err != nil {
		return whileReading(err)
	}
	if err := t.keepResources(m, t.previous.Files); err != nil {
		return err
	}
	lost, err := t.readLosses()
	if err == nil && (!maps.EqualFunc(lost, t.lost, slices.Equal) || t.aimsBelowLoss()) {
		return errRecovering
	}
	return err
}
