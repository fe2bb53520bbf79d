package tier

import (
	"errors"
	"sync"
	"sync/atomic"

	"kaas/internal/contain"
	"kaas/logstore/partition"
	"kaas/logstore/remotelog"
	"kaas/logstore/retention"
	"kaas/logstore/segment"
)

// Evictions is what the evictors of a store have in common.
type Evictions struct {
	// These count what has left the volume.
	Segments *atomic.Int64
	Bytes    *atomic.Int64
	// FreeSpace is called on a full volume, and frees at once what holds no records.
	FreeSpace func()

	// mu lets Stop wait for the checks, which also run on the goroutines of the bucket's reader.
	mu sync.RWMutex
	// +checklocks:mu
	stopped bool
}

// Stop waits for the running checks, and keeps others from beginning.
func (e *Evictions) Stop() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.stopped = true
}

func (e *Evictions) unlessStopped(check func()) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if !e.stopped {
		check()
	}
}

// Evictor evicts the segments of one log.
type Evictor struct {
	log       *partition.Log
	evictions *Evictions
	archive   archive
}

// Init ties e to its log, before any other call.
func (e *Evictor) Init(l *partition.Log, evictions *Evictions) { e.log, e.evictions = l, evictions }

// tiered reports whether the log takes part in tiering. Compaction and the coordinators need their
// logs whole and local.
func (e *Evictor) tiered(c *partition.Config) bool {
	switch e.log.Topic {
	case "__consumer_offsets", "__transaction_state", "__share_group_state":
		return false
	}
	return c.RemoteStorage && !c.CleanupCompact
}

// Enabled reports whether the topic has remote.storage.enable=true.
func (e *Evictor) Enabled() bool { return e.log.Config().RemoteStorage }

// CopyDisabled reports whether the topic has remote.log.copy.disable=true.
func (e *Evictor) CopyDisabled() bool { return e.log.Config().RemoteCopyDisable }

// SetArchived names the sealed segments that a committed manifest has, in ascending order. Only
// these may be evicted, at a later check of retention. nil withdraws that permission. The evictor
// keeps the slice, so the caller must not change it.
func (e *Evictor) SetArchived(segments []remotelog.Segment) {
	if len(segments) == 0 || e.log.Config().RemoteCopyDisable { // the tiered offsets stay, as in Kafka
		e.archive.withdraw(e.log.Segments().All)
		return
	}
	e.archive.permit(segments)
}

// Tiers says where the log's records are. It takes no lock.
func (e *Evictor) Tiers() remotelog.Tiers {
	l := e.log
	now := view{Segments: l.Segments().All, LogStart: l.LogStartOffset(), Stable: l.LastStableOffset(), End: l.LogEndOffset()}
	now.Remote = l.Remote()
	return e.archive.tiers(now, e.tiered(l.Config()))
}

// StalledMs returns for how long the first local segment had been due at the last check.
func (e *Evictor) StalledMs() int64 { return e.archive.stalledMs(e.log.Segments().All) }

// Check applies local retention. The eviction itself follows when the bucket has answered.
func (e *Evictor) Check(nowMs int64) { e.check(nowMs, nil) }

// check evicts the due segments among seen, and has the objects of the others looked for.
func (e *Evictor) check(nowMs int64, seen []remotelog.Segment) {
	defer contain.Fatal()
	l := e.log
	var unseen []remotelog.Segment
	e.evictions.unlessStopped(func() {
		var err error
		unseen, err = e.evictSeen(nowMs, seen)
		if err != nil && !errors.Is(err, partition.ErrClosed) {
			l.Logger().Warn("eviction failed; retrying at the next check", "error", err)
		}
	})
	if len(unseen) == 0 {
		return
	}
	e.archive.confirm(l.Reader().Bucket(), unseen, func(seen []remotelog.Segment) {
		if l.Env.Fence.Confirm() == nil {
			e.check(l.Env.NowMs(), seen)
		}
	})
}

// evictSeen returns the segments that are due next, unless one of seen has stayed.
func (e *Evictor) evictSeen(nowMs int64, seen []remotelog.Segment) (unseen []remotelog.Segment, err error) {
	l, c := e.log, e.log.Config()
	if !e.tiered(c) || c.RemoteCopyDisable || l.Env.Bucket == nil {
		e.archive.noteDue(nil, nowMs)
		return nil, nil
	}
	if err := l.Reader().ResolveAges(nowMs, c.LocalRetentionMs); err != nil {
		return nil, err
	}
	edit, offline := l.BeginEdit()
	if offline != nil { // the first check after its recovery catches up
		return nil, nil
	}
	defer edit.End()
	d, err := findDue(edit, c, nowMs)
	if err != nil || d.all == nil {
		return nil, err
	}
	e.archive.noteDue(d.all[:d.count], nowMs)
	if l.Remote().Lost() != nil {
		return nil, nil
	}
	sealed := d.all[:withoutWaiting(l, d.all, min(d.count, len(d.all)-1))]
	if next, permitted := e.archive.evictable(sealed, d.stable, seen); permitted {
		if err := e.evict(edit, d.all[:next.Seen], next.Archived, d.high); err != nil {
			return nil, err
		}
		if len(seen) > 0 && e.Tiers().LocalStartOffset < seen[len(seen)-1].EndOffset {
			return nil, nil
		}
		if unseen = next.Archived[next.Seen:]; len(unseen) > 0 {
			// If the first one differs, each check would otherwise look for all objects behind it.
			if _, _, err := entryFor(l, d.all[next.Seen], unseen[0]); err != nil {
				return nil, err
			}
			return unseen, nil
		}
		if next.Differs {
			return nil, errDiffers(d.all[next.Seen])
		}
	}
	if d.count < len(d.all) {
		return nil, nil
	}
	return nil, rollExpired(edit, d.all[len(d.all)-1], nowMs)
}

// due is a log at the moment when local retention has looked at it.
type due struct {
	all          []*segment.Segment // nil: the log is offline or paused
	count        int                // so many of the first are due
	stable, high int64
}

func findDue(edit partition.Edit, c *partition.Config, nowMs int64) (d due, err error) {
	l := edit.Log()
	locked, offline := edit.LockAppends()
	if offline != nil {
		return due{}, nil
	}
	defer locked.Unlock()
	if locked.Paused() {
		return due{}, nil
	}
	d = due{all: l.Segments().All, stable: l.LastStableOffset(), high: l.HighWatermark()}
	rules := retention.Rules{
		Delete:         true,
		Local:          true,
		RetentionBytes: c.LocalRetentionBytes,
		RetentionMs:    c.LocalRetentionMs,
		NowMs:          nowMs,
		LogStart:       l.LogStartOffset(),
		HighWatermark:  d.high,
		TotalBytes:     l.SizeBytes(),
	}
	d.count, _, err = rules.Deletable(d.all)
	return d, err
}

// withoutWaiting returns how many of the first n segments can go without a later one. The segment
// before a gap is evicted only together with the one behind it.
func withoutWaiting(l *partition.Log, all []*segment.Segment, n int) int {
	for n > 0 && l.Gaps().Before(all[n].BaseOffset) < all[n].BaseOffset {
		n--
	}
	return n
}

// rollExpired seals an active segment that is due, so that the archiver uploads it. As in Kafka,
// that waits until all segments before it have gone, except those that wait for it.
func rollExpired(edit partition.Edit, active *segment.Segment, nowMs int64) error {
	locked, offline := edit.LockAppends()
	if offline != nil {
		return nil
	}
	defer locked.Unlock()
	all := edit.Log().Segments().All
	last := len(all) - 1
	if locked.Paused() || all[last] != active || withoutWaiting(edit.Log(), all, last) > 0 || !locked.AdmitsRoll() {
		return nil
	}
	return locked.Roll(nowMs)
}
