package logstore

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"kaas/internal/base/contain"
	"kaas/internal/base/remotelog"
	"kaas/internal/base/vfs"
	"kaas/internal/storage/tier"
	"kaas/logstore/layout"
	"kaas/logstore/retention"
	"kaas/logstore/segment"
)

// Eviction removes the local files of segments that the bucket has. docs/dev/formats/operations.md
// lists its steps and what a crash between them leaves.

// tiered reports whether the log takes part in tiering. The cleaner and the coordinators need their
// logs whole and local.
func (p *Partition) tiered(c *Config) bool {
	return c.RemoteStorage && !c.CleanupCompact && p.topic != "__consumer_offsets" && p.topic != "__transaction_state" && p.topic != "__share_group_state"
}

// evictions lets Close wait for the evictions, which run on the goroutines of Options.Remote.
type evictions struct {
	mu sync.RWMutex
	// +checklocks:mu
	stopped bool
}

func (e *evictions) stop() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.stopped = true
}

func (e *evictions) unlessStopped(do func()) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if !e.stopped {
		do()
	}
}

// evict applies local.retention.ms and local.retention.bytes. It removes the due segments among seen, and
// has the objects of the others looked for, which calls it again. The caller holds no lock.
func (p *Partition) evict(nowMs int64, seen []remotelog.Segment) {
	defer contain.Fatal()
	s := p.store
	var unseen []remotelog.Segment
	s.evictions.unlessStopped(func() {
		var err error
		if unseen, err = p.evictSeen(nowMs, seen); err != nil && !errors.Is(err, ErrClosed) {
			s.logger.Warn("eviction failed; retrying at the next check", "topic", p.topic, "partition", p.id, "error", err)
		}
	})
	if len(unseen) == 0 {
		return
	}
	p.remote.Confirm(p.bucket(), unseen, func(seen []remotelog.Segment) {
		if s.fence.Confirm() == nil {
			p.evict(s.nowMs(), seen)
		}
	})
}

// evictSeen returns the segments that are due next, unless one of seen has stayed.
func (p *Partition) evictSeen(nowMs int64, seen []remotelog.Segment) (unseen []remotelog.Segment, _ error) {
	c := p.config.Load()
	if !p.tiered(c) || c.RemoteCopyDisable || p.store.options.Remote == nil {
		p.remote.NoteDue(nil, nowMs)
		return nil, nil
	}
	if err := p.findUntimed(nowMs, c.LocalRetentionMs); err != nil {
		return nil, err
	}
	p.headMu.Lock()
	defer p.headMu.Unlock()
	p.mu.Lock()
	if p.failure.Load() != nil || p.frozen {
		p.mu.Unlock()
		return nil, nil
	}
	all, stable, high := p.segments.Load().All, p.LastStableOffset(), p.end.High()
	rules := retention.Rules{
		Delete: true, RetentionBytes: c.LocalRetentionBytes, RetentionMs: c.LocalRetentionMs, NowMs: nowMs,
		LogStart: p.logStart.Load(), HighWatermark: high, TotalBytes: p.totalBytes.Load(), Local: true,
	}
	due, _, err := rules.Deletable(all)
	p.mu.Unlock()
	if err != nil {
		return nil, err
	}
	p.remote.NoteDue(all[:due], nowMs)
	if p.RemoteLost() != nil {
		return nil, nil
	}
	if e, permitted := p.remote.Evictable(all[:min(due, len(all)-1)], stable, seen); permitted {
		archived, n := e.Archived, e.Seen
		if err := p.evictArchived(all[:n], archived, high); err != nil || len(seen) > 0 && p.Tiers().LocalStartOffset < seen[len(seen)-1].EndOffset {
			return nil, err
		}
		if n < len(archived) {
			if _, _, err := p.remoteEntry(all[n], archived[n]); err != nil { // or each check would look for all objects behind it
				return nil, err
			}
			return archived[n:], nil
		} else if e.Differs {
			return nil, errDiffers(all[n])
		}
	}
	if due < len(all) {
		return nil, nil
	}
	return nil, p.rollExpired(all[len(all)-1], nowMs)
}

func errDiffers(g *segment.Segment) error {
	return fmt.Errorf("%s and the segments after it stay on the volume, because it differs from its copy in the bucket; check it with kaas doctor", g.Path(layout.LogSuffix))
}

// rollExpired seals an active segment that local retention would remove, so that the archiver uploads
// it. As in Kafka, that waits until all segments before it have gone.
func (p *Partition) rollExpired(active *segment.Segment, nowMs int64) error {
	p.volumeMu.Lock()
	defer p.volumeMu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if all := p.segments.Load().All; p.failure.Load() != nil || p.frozen || len(all) != 1 || all[0] != active {
		return nil
	}
	if !p.store.segmentMemory.admitRoll(p, 0) {
		return nil
	}
	_, err := p.roll(nowMs)
	if err == nil {
		p.store.committer.Enqueue(&p.commits.Task) // makes the new file durable
	}
	return err
}

// evictArchived evicts the first local segments, up to one whose last batch is not the archived one.
// The markers that made them stable lie below high.
//
// +checklocks:p.headMu
func (p *Partition) evictArchived(segments []*segment.Segment, archived []remotelog.Segment, high int64) error {
	if len(segments) == 0 {
		return nil
	}
	var allAborted []AbortedTxn
	entries := make([]remotelog.Segment, 0, len(segments))
	var refused error
	for i, g := range segments {
		entry, aborted, err := p.remoteEntry(g, archived[i])
		if refused = err; err != nil {
			break
		}
		entries, allAborted = append(entries, entry), append(allAborted, aborted...)
	}
	if len(entries) == 0 {
		return refused
	}
	segments = segments[:len(entries)]
	f := p.remote.List().Extended(p.topicID, entries, allAborted).From(p.logStart.Load())
	// A crash must not reopen a transaction of these segments, nor lose the name of the segment after them.
	if p.syncFiles(); p.Err() != nil || p.end.Synced() < high {
		return p.Err()
	}
	if err := p.recordEviction(segments, f); err != nil {
		return err
	}
	p.mu.Lock()
	if p.failure.Load() != nil { // whoever opens the directory next finishes the eviction
		p.mu.Unlock()
		return nil
	}
	bytes := sizeOf(segments)
	p.remote.Publish(tier.NewList(f, nil))
	p.setSegments(slices.Clone(p.segments.Load().All[len(segments):]))
	p.totalBytes.Add(-bytes)
	p.mu.Unlock()
	p.store.counters.EvictedSegments.Add(int64(len(segments)))
	p.store.counters.EvictedBytes.Add(bytes)
	p.store.logger.Info("segments evicted", "topic", p.topic, "partition", p.id, "segments", len(segments), "bytes", bytes, "localLogStartOffset", entries[len(entries)-1].EndOffset)
	return errors.Join(refused, p.doom(segments, p.config.Load().FileDeleteDelayMs)) // doom reads the fence first
}

// remoteEntry checks that the archived segment ends with the same batch as g, and returns its entry
// and its aborted transactions.
//
// +checklocks:p.headMu
func (p *Partition) remoteEntry(g *segment.Segment, entry remotelog.Segment) (remotelog.Segment, []AbortedTxn, error) {
	if !g.Acquire() {
		return entry, nil, ErrClosed
	}
	defer g.Release()
	sum, err := g.LastHeaderSum()
	if err != nil {
		return entry, nil, err
	}
	if sum != entry.LastHeaderSum {
		return entry, nil, errDiffers(g)
	}
	p.mu.Lock()
	entry.ModifiedMs = g.Age.AppendedMs
	p.mu.Unlock()
	aborted, err := g.AbortedTxns()
	return entry, aborted, err
}

// recordEviction durably writes f, and before it what a recovery could learn only from the segments:
// the producer snapshot at their end and the leader epochs.
//
// +checklocks:p.headMu
func (p *Partition) recordEviction(segments []*segment.Segment, f *remotelog.File) error {
	end := segments[len(segments)-1].EndOffset.Load()
	err := p.writeEviction(end, f)
	if vfs.IsFull(err) { // eviction is what makes room, so it must not depend on any
		p.store.diskFull()
		for _, g := range segments {
			if err := g.RemoveIndexFiles(); err != nil {
				return err
			}
		}
		err = p.writeEviction(end, f)
	}
	if err == nil {
		return nil
	}
	if s, readErr := remotelog.ReadSummary(p.store.fs, p.path()); readErr == nil && s.EndOffset == end {
		p.fail(err) // the file has its name, perhaps not durably; a recovery makes the lists agree with it
	}
	return err
}

// +checklocks:p.headMu
func (p *Partition) writeEviction(end int64, f *remotelog.File) error {
	if err := p.writeStateBefore(end); err != nil {
		return err
	}
	return remotelog.Write(p.store.fs, p.path(), f)
}

// writeStateBefore makes the snapshots up to end and the leader epochs durable.
func (p *Partition) writeStateBefore(end int64) error {
	p.writeOutMu.Lock()
	defer p.writeOutMu.Unlock()
	p.mu.Lock()
	pending := len(p.pending) > 0 && p.pending[0].segment.BaseOffset < end
	p.mu.Unlock()
	if pending {
		if err := p.writeOutLocked(); err != nil {
			return err
		}
	}
	if err := p.Err(); err != nil { // then writeOutLocked has left the rest
		return err
	}
	return p.writeEpochs()
}
