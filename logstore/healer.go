package logstore

import (
	"errors"
	"fmt"

	"kaas/internal/storage/unwritten"
	"kaas/logstore/checkpoint"
	"kaas/logstore/healer"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/segment"
	"kaas/logstore/volume"
)

// reopenIntervalMs is how often a partition that a failing disk took down is tried again, at first;
// the pause doubles up to reopenMaxMs.
const (
	reopenIntervalMs = 1_000
	reopenMaxMs      = 30_000
)

// newHealer brings partitions back that a failing disk took down: it recovers each from disk, again and again, until that
// works. A failed sync is never repeated on the same pages: what was not synced is cut (nobody was told that it is durable)
// or, under a relaxed flush policy, written again. What it keeps is read back from the disk.
func newHealer(pauseMs int64) *healer.Healer[*Partition] {
	return healer.New(pauseMs, reopenMaxMs, (*Partition).heal, func(p *Partition) bool {
		f := p.failure.Load()
		return f != nil && !errors.Is(*f, ErrClosed)
	})
}

func (p *Partition) heal() (again bool) {
	err := p.recoverInPlace()
	if err == nil || errors.Is(err, ErrClosed) {
		return false
	}
	p.store.logger.Warn("partition still offline", "topic", p.topic, "partition", p.id, "error", err)
	return true
}

// OpenCount is 1, plus the number of recoveries after a failure.
//
// A recovery truncates what was not committed, and later records get the same offsets. The failure
// completes all waiters that the partition has, but an append and its WhenCommitted are two calls,
// and a failing disk can hold up the caller between them until the recovery is over. Such a waiter
// would be acknowledged by the commit of other records. So it carries the count of its append, and
// fails if that has changed.
func (p *Partition) OpenCount() int32 { return p.reopens.Load() + 1 }

var errReopened = fmt.Errorf("%w: the partition was recovered before the commit", ErrStorage)

// recoverInPlace opens the partition's directory as a start does and puts what it finds into p. Readers that hold slices of
// the old segments keep them.
func (p *Partition) recoverInPlace() error {
	s := p.store
	s.compactor.leave(p) // p has failed, so no other round begins
	p.headMu.Lock()
	defer p.headMu.Unlock()
	p.writeOutMu.Lock()
	defer p.writeOutMu.Unlock()
	if f := p.failure.Load(); f == nil || errors.Is(*f, ErrClosed) {
		return ErrClosed
	}
	if err := p.offline.close(p); err != nil {
		return err
	}
	rest, err := p.restoreFromJournal()
	if err != nil {
		return err
	}
	key := checkpoint.Key{Topic: p.topic, Partition: p.id}
	q := s.newPartition(p.logDir(), key, p.path())
	q.config.Store(p.config.Load())
	t := q.recoveryTask()
	t.Point, t.LogStart, t.CleanedTo = trustedEnd(p), p.logStart.Load(), p.cleanedTo.Load()
	t.Durable, t.Relaxed = p.end.Durable(), p.config.Load().FlushMessages > 1
	t.TopicID, t.Acknowledged, t.StartKnown = p.topicID, p.end.High(), true
	t.Unwritten = rest
	t.KeepDurable = !p.wasTruncated()
	if err := q.recoverFrom(t); err != nil {
		return err
	}
	if q.topicID != p.topicID {
		q.close()
		return fmt.Errorf("%s belongs to topic id %s now, it was %s", p.path(), checkpoint.UUIDString(q.topicID), checkpoint.UUIDString(p.topicID))
	}
	return p.takeOver(q)
}

// restoreFromJournal writes again what the journal holds of a failed partition, since a failed sync
// may have dropped it from the files. It waits for a round that p may be part of.
// rest is what found no space, or nil.
func (p *Partition) restoreFromJournal() (rest *unwritten.Error, err error) {
	commits := p.logDir().commits
	commits.CloseFailed()
	commits.BetweenRounds(func() { rest, err = p.applyJournal(commits.Status().LastBlock) })
	if err != nil {
		return nil, err
	}
	return rest, commits.Retire()
}

func (p *Partition) applyJournal(lastBlock uint64) (rest *unwritten.Error, err error) {
	synced, durable := p.end.Synced(), p.end.Durable()
	if synced >= durable {
		return nil, nil
	}
	c, err := journal.Load(p.store.fs, p.Dir(), lastBlock)
	if err != nil {
		return nil, err
	}
	if c == nil {
		return nil, fmt.Errorf("the commit journal of %s is gone, and offsets from %d to %d were stored only there",
			p.Dir(), synced, durable)
	}
	c.Logger = p.store.logger
	file := func(base int64) string { return layout.SegmentFile(p.path(), base, layout.LogSuffix) }
	_, err = c.Apply(p.topic, p.id, p.topicID, synced, file)
	restored := durable
	if errors.As(err, &rest) {
		restored, err = rest.FirstOffset(), nil
	}
	if err == nil {
		err = p.checkReplay(c, synced, durable)
	}
	if err := errors.Join(err, c.Close()); err != nil {
		return nil, err
	}
	// An earlier attempt may have replaced a segment, and failed to sync its name.
	if err := p.store.fs.SyncDir(p.path()); err != nil {
		return nil, err
	}
	p.end.Restored(restored)
	return rest, nil
}

// checkReplay fails unless the replay of c has covered the offsets [synced, durable). The journal may
// drop them afterwards.
func (p *Partition) checkReplay(c *journal.Contents, synced, durable int64) error {
	entries := c.Of(p.topic, p.id, p.topicID)
	from, _, err := entries.Synced()
	if err != nil {
		return err
	}
	// The offsets of a mirrored log have the gaps of its source.
	complete := !c.Gap && entries.EndOffset() >= durable && (from <= synced || p.mirror.File() != nil)
	switch {
	case complete && c.Stale() == 0:
		return nil
	case complete && p.wasTruncated(): // what preceded the entries is gone for good
		return p.recoveryTask().SetJournaledAside(entries, synced, durable)
	}
	return fmt.Errorf("the commit journal of %s has not restored all acknowledged offsets from %d to %d; "+
		"check the volume, or restart the broker to continue without them", p.Dir(), synced, durable-1)
}

// wasTruncated reports whether p is offline because another process has cut its file. On a network
// volume a file is also too short after a lost write.
func (p *Partition) wasTruncated() bool {
	return segment.IsShortened(p.Err()) && !p.logDir().commits.Network
}

// takeOver lets p serve again with the state of q.
//
// +checklocks:p.headMu
// +checklocks:p.writeOutMu
func (p *Partition) takeOver(q *Partition) error {
	if err := p.offline.replace(p, q); err != nil {
		return err
	}
	p.store.trimProducers()
	p.store.counters.Reopened.Add(1)
	p.store.logger.Info("partition is back online", "topic", p.topic, "partition", p.id, "startOffset", p.LogStartOffset(), "endOffset", p.LogEndOffset())
	if l := p.store.options.Listener; l != nil {
		if r, ok := l.(RecoveryListener); ok {
			r.Recovered(p)
		}
		l.Advanced(p)
	}
	return nil
}

// adopt gives p the state and the place of q, which was recovered from a directory of p's and is nobody else's.
//
// +checklocks:p.headMu
// +checklocks:p.writeOutMu
func (p *Partition) adopt(q *Partition) error {
	q.headMu.Lock()
	defer q.headMu.Unlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	found := q.segments.Load()
	q.countActive(0)
	q.store.segmentMemory.release(&q.tally)
	p.mu.Lock()
	if f := p.failure.Load(); f != nil && errors.Is(*f, ErrClosed) || p.store.fence.Err() != nil {
		p.mu.Unlock()
		for _, g := range found.All {
			g.Release()
		}
		return ErrClosed
	}
	old := p.segments.Load()
	p.place.Store(q.place.Load())
	p.remote.Publish(q.remote.List())
	p.pending = q.pending
	p.setSegments(found.All)
	p.epochNoted = 0
	p.setProducers(q.producers)
	p.epochs, p.txnMissing = q.epochs, q.txnMissing
	p.publishEpochs()
	p.mirror.Publish(q.mirror.File())
	p.leaderEpoch.Store(max(p.leaderEpoch.Load(), q.leaderEpoch.Load()))
	p.logStart.Store(q.logStart.Load())
	p.unnotedLoss.CompareAndSwap(nil, q.unnotedLoss.Load())
	p.startNoted = q.startNoted
	p.end.Adopt(&q.end)
	p.commits.Join(q.logDir().commits)
	p.recoveryPoint.Store(q.recoveryPoint.Load())
	p.cleanedTo.Store(q.cleanedTo.Load())
	p.totalBytes.Store(q.totalBytes.Load())
	p.markers = nil
	spare := p.spare
	p.spare, p.spareWanted = nil, false
	if p.failure.Load() != nil {
		p.reopens.Add(1)
	}
	p.failure.Store(nil)
	pending := len(p.pending) > 0
	p.mu.Unlock()
	p.store.segments.DropSpare(spare)
	for _, g := range old.All {
		g.Release()
	}
	if pending {
		p.store.janitor.Sealed(p)
	}
	return nil
}

// broken is a directory that could not be recovered at the start.
type broken struct {
	err  error
	dir  *logDir
	path string
	st   *volume.State
}

// mend tries once more to recover a directory that was broken at the start; nil: it is not broken, or not any more. Caller:
// exclusive.
func (s *Store) mend(key checkpoint.Key) error {
	s.mu.Lock()
	b := s.broken[key]
	s.mu.Unlock()
	if b == nil {
		return nil
	}
	s.openPartition(b.dir, key, b.path, b.st)
	s.mu.Lock()
	defer s.mu.Unlock()
	if b = s.broken[key]; b != nil {
		return b.err
	}
	return nil
}

// Offline are the partitions that a failing disk took down, and those whose directory could not be recovered, as
// "topic-partition: why".
func (s *Store) Offline() []string {
	var out []string
	for _, p := range s.All() {
		if f := p.failure.Load(); f != nil && !errors.Is(*f, ErrClosed) {
			out = append(out, (*f).Error())
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, b := range s.broken {
		out = append(out, fmt.Sprintf("%s-%d: %v", key.Topic, key.Partition, b.err))
	}
	return out
}
