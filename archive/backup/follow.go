package backup

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/meta"
)

// logKey identifies a log across moves and the trash.
type logKey struct {
	topicID meta.UUID
	index   int32
}

func (p *place) key() logKey { return logKey{p.topicID, p.index} }

// follower keeps up with the partitions of a source, and finds cuts over them.
type follower struct {
	source      source
	logs        map[string]*partitionLog // by the name of the restored directory
	known       map[logKey]map[int64]segment
	descriptors descriptors

	// followed is called after the logs have been replaced.
	followed func()
	// An archiver sets the rest. awaited reports whether the cut waits for a partition that has failed.
	// Without it, such a partition ends the cut.
	awaited     func(*partitionLog) bool
	hold        func(context.Context) (release func())
	nextHold    time.Time
	readMemory  readMemory
	panicLogger *slog.Logger
}

func newFollower(s source, descriptorLimit int) *follower {
	return &follower{source: s, known: map[logKey]map[int64]segment{}, descriptors: descriptors{limit: int64(descriptorLimit)}}
}

func withCutTime(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, limits.BackupCutTime, fmt.Errorf(
		"found no consistent cut in %v, because transactions ended or partitions changed all the time; try again under less load", limits.BackupCutTime))
}

func (f *follower) sortedLogs() []*partitionLog {
	return slices.SortedFunc(maps.Values(f.logs), func(a, b *partitionLog) int { return cmp.Compare(a.name, b.name) })
}

// follow makes places the partitions that are read. Those that have not moved keep their open files.
func (f *follower) follow(places map[string]place) {
	before := f.logs
	f.logs = make(map[string]*partitionLog, len(places))
	for name, l := range before {
		if p, ok := places[name]; ok && l.isAt(p) {
			l.place, f.logs[name] = p, l
		} else if l.unpin(); len(l.known) > 0 {
			f.known[l.key()] = l.known
		}
	}
	for name, p := range places {
		if f.logs[name] == nil {
			f.logs[name] = &partitionLog{place: p, descriptors: &f.descriptors, known: map[int64]segment{}, failure: p.err, local: f.awaited == nil}
			f.logs[name].memory = f.readMemory
			maps.Copy(f.logs[name].known, f.known[p.key()])
		}
	}
	if places != nil {
		f.followed()
	}
}

func (l *partitionLog) isAt(p place) bool {
	return l.location == p.location && (l.err == nil) == (p.err == nil)
}

func (f *follower) places(ctx context.Context) (map[string]place, error) {
	places, err := f.source.locate(ctx)
	if err != nil || f.awaited != nil {
		return places, err
	}
	var first place
	for _, p := range places {
		if p.err != nil && (first.err == nil || p.name < first.name) {
			first = p
		}
	}
	return places, first.err
}

// locate begins a cut.
func (f *follower) locate(ctx context.Context) error {
	places, err := f.places(ctx)
	if err != nil {
		return err
	}
	for _, l := range f.logs {
		l.failure = l.err
	}
	f.follow(places)
	return nil
}

// findCut fixes the ends of all logs. A partition that has appeared, gone or changed its holder meanwhile is
// read again, but only while the cut depends on one. So topics that come and go all the time do not starve it.
func (f *follower) findCut(ctx context.Context) error {
	c := newCut(f.logs)
	c.logger = f.panicLogger
	c.tolerant, c.beforeRead, c.hold, c.nextHold = f.awaited != nil, f.source.pollJournals, f.hold, f.nextHold
	defer func() { f.nextHold = c.nextHold }()
	if err := c.find(ctx); err != nil {
		return err
	}
	backoff := clock.Backoff{First: backupRetryPause, Max: archiveRetryPause}
	for {
		places, err := f.places(ctx)
		if err != nil {
			return err
		}
		keepCheckpoints(c.shares, places)
		moved, failed := f.changed(places)
		if !c.takeNeeded(moved) && len(failed) == 0 {
			for name, l := range f.logs {
				if p, ok := places[name]; ok && l.isAt(p) {
					l.place = p
				}
			}
			return nil
		}
		if len(moved) == 0 {
			if err := pause(ctx, backoff.Next()); err != nil {
				return fmt.Errorf("%w (last attempt: %v)", err, f.logs[failed[0]].failure)
			}
		}
		for _, name := range failed {
			f.logs[name].failure = f.logs[name].err
		}
		f.follow(places)
		c.use(f.logs)
		c.mark(slices.Concat(moved, failed)...)
		if err := c.settle(ctx); err != nil {
			return err
		}
	}
}

// keepCheckpoints leaves the logs of share coordinators with the log start that they had before they were
// read. A later one relies on snapshots that may lie beyond the cut.
func keepCheckpoints(shares []*partitionLog, places map[string]place) {
	for _, l := range shares {
		if p, ok := places[l.name]; ok && l.isAt(p) {
			p.checkpoints = l.checkpoints
			places[l.name] = p
		}
	}
}

// changed returns the partitions that are not where they were read, and those that are awaited.
func (f *follower) changed(places map[string]place) (moved, failed []string) {
	for name, l := range f.logs {
		if p, ok := places[name]; !ok || !l.isAt(p) {
			moved = append(moved, name)
		}
		if l.failure != nil && f.awaited(l) {
			failed = append(failed, name)
		}
	}
	for name := range places {
		if f.logs[name] == nil {
			moved = append(moved, name)
		}
	}
	return moved, failed
}
