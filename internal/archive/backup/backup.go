package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"kaas/internal/archive/objstore"
	"kaas/internal/base/footprint"
	"kaas/internal/base/vfs"
)

const (
	// backupCopiers is how many partitions are copied at once, so that their syncs overlap.
	backupCopiers = 8
	// backupPasses bounds the copying passes before the cut, which end early once a pass has copied
	// less than backupSmallPassBytes. The cut keeps every segment open that is not copied yet.
	backupPasses         = 4
	backupSmallPassBytes = 64 << 20
	// backupRetryTime is how long files may be missing or unreadable before a backup fails. It covers
	// a move or a compaction on a slow volume. backupRetryPause separates the attempts.
	backupRetryTime  = 15 * time.Second
	backupRetryPause = 20 * time.Millisecond
)

// Options configure Take, Restore and Verify.
type Options struct {
	Dir     string         // of the backup
	Bucket  objstore.Store // takes the place of Dir
	LogDirs []string       // log.dirs
	// BytesPerSecond limits the copying; 0 means no limit.
	BytesPerSecond int64
	// Progress gets lines of progress and warnings.
	Progress io.Writer
	// Full makes Take copy everything again.
	Full bool
	// TakePrefix makes this volume the bucket's writer although another copy of it is. It implies Full.
	TakePrefix bool
	// Release lets the bucket's writer delete the segments that are reserved for other copies.
	Release bool
	// NodeID is the node.id that Restore writes. A standalone broker's own id takes its place
	// unless ForceNodeID is set.
	NodeID      int32
	ForceNodeID bool
	RestoreOptions

	fs        vfs.FS // for writing; tests inject faults
	retryTime time.Duration
}

// Summary describes a backup.
type Summary struct {
	Number                 int64
	Began                  time.Time
	ClusterID              string
	NodeID                 int32 // that Restore has written
	Partitions             int
	SizeBytes, CopiedBytes int64
	Stale                  int // partitions that are older than the rest
	Damaged                int // segments that Restore has written with faults
}

func (o *Options) setDefaults() {
	o.fs, o.retryTime = cmp.Or(o.fs, vfs.OS), cmp.Or(o.retryTime, backupRetryTime)
	o.Progress = cmp.Or(o.Progress, io.Discard)
}

func summarize(s *store, m *manifest, copied *meter) Summary {
	return Summary{Number: m.Number, Began: m.Began, ClusterID: s.ClusterID, Partitions: len(m.Partitions), SizeBytes: m.sizeBytes(), CopiedBytes: copied.copied()}
}

// checkApart refuses a backup directory inside a log directory, and the other way round.
func (o *Options) checkApart() error {
	inside := func(a, b string) bool {
		relative, err := filepath.Rel(resolve(a), resolve(b))
		return err == nil && filepath.IsLocal(relative)
	}
	for _, dir := range o.LogDirs {
		if inside(dir, o.Dir) || inside(o.Dir, dir) {
			return fmt.Errorf("the backup directory %s and the log directory %s must not contain each other", o.Dir, dir)
		}
	}
	return nil
}

// resolve makes a path absolute and follows the symbolic links in the part of it that exists.
func resolve(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		path = full
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolve(parent), filepath.Base(path))
	}
	return path
}

// taker is one run of Take into a directory.
type taker struct {
	Options
	*follower
	store  *store
	meter  *meter
	logger *slog.Logger
}

// Take brings the backup in o.Dir or o.Bucket up to date. After an error, the backup before it is unchanged.
func Take(ctx context.Context, o Options) (_ Summary, err error) {
	o.setDefaults()
	logger := slog.New(slog.NewTextHandler(o.Progress, &slog.HandlerOptions{Level: slog.LevelWarn}))
	if o.Bucket != nil {
		return takeIntoBucket(ctx, o, logger)
	}
	if err := o.checkApart(); err != nil {
		return Summary{}, err
	}
	source, err := openSource(o.LogDirs, logger)
	if err != nil {
		return Summary{}, err
	}
	t := &taker{Options: o, follower: newFollower(source, footprint.OpenFiles()/2), meter: newMeter(o), logger: logger}
	defer func() { err = errors.Join(err, t.source.close()) }()
	if t.store, err = openStore(o.fs, o.Dir, t.source.clusterID()); err != nil {
		return Summary{}, err
	}
	defer func() { err = errors.Join(err, t.store.close()) }()
	if err := makePrivateDir(t.store.path(chunksName)); err != nil {
		return Summary{}, err
	}
	m := &manifest{Number: 1, Began: time.Now().UTC()}
	if previous := t.store.manifest; previous != nil {
		m.Number = previous.Number + 1
		if err := t.store.sweep(t.store.ID); err != nil { // what a killed backup has left
			return Summary{}, err
		}
		t.remember(previous)
	}
	if err := t.take(ctx, m); err != nil {
		return Summary{}, errors.Join(err, t.store.sweep(t.store.run))
	}
	if err := t.store.sweep(t.store.ID); err != nil {
		t.logger.Warn("the backup is complete, but superseded chunks remain", "error", err)
	}
	return summarize(t.store, m, t.meter), nil
}

func (t *taker) remember(previous *manifest) {
	for _, p := range previous.Partitions {
		segments := map[int64]segment{}
		for _, g := range p.Segments {
			if !t.Full && t.store.has(g) {
				g.cleanedTo = p.CleanedTo
				segments[g.Base] = g
			}
		}
		t.known[logKey{p.TopicID, p.Index}] = segments
	}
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
	if err := cmp.Or(t.checkNotOlder(), t.checkStarts()); err != nil {
		return err
	}
	err := each(t.sortedLogs(), backupCopiers, func(l *partitionLog) error {
		return l.copyUnsaved(func(g *openSegment) error {
			return g.copyChunk(ctx, t.store, t.meter, func(use func([]byte) error) error { return g.readUnsaved(ctx, use) })
		})
	})
	if err != nil {
		return err
	}
	for _, l := range t.sortedLogs() {
		m.Partitions = append(m.Partitions, l.describe())
		for _, s := range l.plan.Swaps {
			if s.Stray != nil {
				t.logger.Warn("a stray swap file is left out; the broker's next start sets it aside", "file", s.File, "reason", s.Stray)
			}
		}
	}
	return t.store.commit(m)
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

// copyAhead does the bulk of the work, in no particular order.
func (t *taker) copyAhead(ctx context.Context) error {
	for range backupPasses {
		if err := t.retry(ctx, func() error { return t.locate(ctx) }); err != nil {
			return err
		}
		var skipped atomic.Bool
		before := t.meter.copied()
		err := each(t.sortedLogs(), backupCopiers, func(l *partitionLog) error {
			err := l.copyAhead(ctx, t.store, t.meter)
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

// cut fixes the ends of all logs and reads the resources.
func (t *taker) cut(ctx context.Context, m *manifest) error {
	if err := t.locate(ctx); err != nil {
		return err
	}
	if err := t.findCut(ctx); err != nil {
		return err
	}
	return whileReading(t.source.readResources(ctx, m))
}
