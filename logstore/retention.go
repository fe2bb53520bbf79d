package logstore

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"kaas/internal/base/contain"
	"kaas/internal/base/millis"
	"kaas/internal/base/remotelog"
	"kaas/internal/base/vfs"
	"kaas/internal/storage/tail"
	"kaas/internal/storage/tier"
	"kaas/logstore/layout"
	"kaas/logstore/retention"
	"kaas/logstore/segment"
)

// applyRetention deletes what retention.ms, retention.bytes and the log start offset allow, in every partition, evicts
// what local retention allows, and forgets producers that were silent for too long.
//
// The new log starts are made durable before any file goes, with one checkpoint for each log directory.
func (s *Store) applyRetention() {
	if s.fence.Confirm() != nil {
		return
	}
	now := s.nowMs()
	warn := func(p *Partition, err error) {
		if err != nil {
			s.logger.Warn("retention failed; retrying at the next check", "topic", p.topic, "partition", p.id, "error", err)
		}
	}
	expired := map[*logDir][]*Partition{}
	for _, p := range s.All() {
		if p.config.Load() == unconfigured {
			continue
		}
		p.states().Expire(&p.mu, s.upMs(), s.options.ProducerIDExpirationMs)
		if err := p.findUntimedForRetention(now); err != nil {
			s.logger.Warn("batch headers not read; the segment counts from its last append", "topic", p.topic, "partition", p.id, "error", err)
		}
		found, err := p.expireSegments(now, false)
		if warn(p, err); found {
			expired[p.logDir()] = append(expired[p.logDir()], p)
		}
	}
	for d, partitions := range expired {
		s.checkpointLogStarts(d)
		// A deletion first writes the files of a segment that has just been sealed. One partition at
		// a time, each of those syncs would be a commit of the file system, which appends wait for.
		s.chores(partitions, sealWithin, func(p *Partition) { warn(p, p.deleteBelowStart()) })
	}
	for _, p := range s.All() {
		p.evict(now, nil)
		p.retryLostNote()
	}
}

// applyRetention is Store.applyRetention for one partition.
func (p *Partition) applyRetention(nowMs int64, startOnly bool) error {
	if found, err := p.expireSegments(nowMs, startOnly); !found {
		return err
	}
	p.store.checkpointLogStarts(p.logDir())
	return p.deleteBelowStart()
}

// checkpointLogStarts only warns: on a full disk the write fails, and the deletion must go on all the same.
func (s *Store) checkpointLogStarts(d *logDir) {
	if err := s.writeCheckpoints(d, nil); err != nil {
		s.logger.Warn("log start not in the checkpoint", "dir", d.path, "error", err)
	}
}

// expireSegments moves the log start past the segments that may go, and reports whether there are any. It matches
// UnifiedLog.deleteOldSegments: expired and surplus segments only under the delete policy, segments below the log start
// always (startOnly: nothing else); the active one after a roll, when all of it goes.
func (p *Partition) expireSegments(nowMs int64, startOnly bool) (found bool, err error) {
	p.headMu.Lock()
	defer p.headMu.Unlock()
	found, remoteLeft := p.expireRemote(nowMs, startOnly)
	if remoteLeft {
		return found, nil
	}
	local, err := p.expireLocal(nowMs, startOnly)
	return found || local, err
}

func (p *Partition) retentionRules(nowMs int64, startOnly bool) retention.Rules {
	c := p.config.Load()
	expires := c.CleanupDelete && !p.mirror.ReadOnly(c.MirrorFollowing) // a copy follows the log start of its source
	return retention.Rules{
		Delete: expires, RetentionBytes: c.RetentionBytes, RetentionMs: c.RetentionMs, StartOnly: startOnly, NowMs: nowMs,
		LogStart: p.logStart.Load(), HighWatermark: p.end.High(), TotalBytes: p.totalBytes.Load(),
	}
}

// expireRemote is expireSegments for the remote segments. Local ones may go only if none of those is left. A lost list does
// not hold them back: what is older than an expired segment goes with it.
//
// +checklocks:p.headMu
func (p *Partition) expireRemote(nowMs int64, startOnly bool) (found, left bool) {
	r, all := p.remote.List(), p.segments.Load().All
	if r == nil || p.failure.Load() != nil {
		return false, false
	}
	rules := p.retentionRules(nowMs, startOnly)
	localStart := all[0].BaseOffset
	total, _ := r.Counts()
	n, start, reason := r.Expired(rules, localStart)
	switch c := p.config.Load(); {
	case c.DeleteRemote && !c.RemoteStorage && !startOnly:
		n, start, reason = total, localStart, "remote.log.delete.on.disable"
	case r.Lost() != nil:
		return rules.LogStart >= localStart, false
	case n == 0:
		return false, true
	}
	start = p.raiseLogStart(start)
	p.store.logger.Info("remote segments deleted", "topic", p.topic, "partition", p.id, "segments", n, "logStartOffset", start, "reason", reason)
	return true, n < total
}

// raiseLogStart moves the log start unless it is there already, and returns it.
func (p *Partition) raiseLogStart(to int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to > p.logStart.Load() {
		p.logStart.Store(to)
		p.epochs.TruncateStart(to)
	}
	return p.logStart.Load()
}

// expireLocal is expireSegments for the local segments.
//
// +checklocks:p.headMu
func (p *Partition) expireLocal(nowMs int64, startOnly bool) (found bool, err error) {
	p.volumeMu.Lock()
	p.mu.Lock()
	if p.failure.Load() != nil {
		p.mu.Unlock()
		p.volumeMu.Unlock()
		return false, nil
	}
	list := p.segments.Load()
	rules := p.retentionRules(nowMs, startOnly)
	n, reason, err := rules.Deletable(list.All)
	if err == nil && n == len(list.All) {
		if list.Active().SizeBytes.Load() == 0 {
			n--
		} else if _, rollErr := p.roll(nowMs); rollErr == nil {
			list = p.segments.Load()
			p.store.committer.Enqueue(&p.commits.Task) // makes the new file durable
		} else if n--; n == 0 { // a full disk: the others make the room for the next try
			err = rollErr
		}
	}
	// Remote segments go first, or a crash could leave a hole behind them.
	if errors.Is(err, tail.ErrPostponed) && p.remote.List() == nil {
		err = discardActive(p, nowMs)
		found = err == nil
	}
	p.volumeMu.Unlock()
	if err != nil || n == 0 {
		p.mu.Unlock()
		if found {
			logDeleted(p, list.All, reason)
		}
		return found, err
	}
	if end := list.All[n-1].EndOffset.Load(); end > p.end.Synced() {
		// Once it is out of the list no commit syncs it, and a commit of what lies behind it would let the journal forget it. A crash that
		// brings its name back must not find a hole before acknowledged records.
		p.mu.Unlock()
		p.syncFiles()
		p.mu.Lock()
		if p.failure.Load() != nil || end > p.end.Synced() {
			p.mu.Unlock()
			return false, p.Err() // stalled: at the next check
		}
		list = p.segments.Load()
	}
	start := max(p.logStart.Load(), list.All[n].BaseOffset)
	p.logStart.Store(start)
	p.epochs.TruncateStart(start)
	p.mu.Unlock()
	logDeleted(p, list.All[:n], reason)
	return true, nil
}

func logDeleted(p *Partition, segments []*segment.Segment, reason string) {
	p.store.logger.Info("segments deleted", "topic", p.topic, "partition", p.id, "segments", len(segments),
		"bytes", sizeOf(segments), "logStartOffset", p.logStart.Load(), "reason", reason)
}

func sizeOf(segments []*segment.Segment) (bytes int64) {
	for _, g := range segments {
		bytes += g.SizeBytes.Load()
	}
	return bytes
}

// dropRemoteBelowStart takes the remote segments below the log start out of kaas-remote. Their objects are the archiver's to delete.
//
// +checklocks:p.headMu
func (p *Partition) dropRemoteBelowStart() error {
	r, all := p.remote.List(), p.segments.Load().All
	if r == nil || p.failure.Load() != nil {
		return nil
	}
	f, changed := r.Trimmed(p.logStart.Load(), all[0].BaseOffset)
	if !changed {
		return nil
	}
	if err := remotelog.Write(p.store.fs, p.path(), f); err != nil {
		return err
	}
	p.store.segmentMemory.setRemote(p, tier.NewList(f, nil))
	return nil
}

// deleteBelowStart deletes the segments that lie below the log start and are synced.
func (p *Partition) deleteBelowStart() error {
	p.headMu.Lock()
	defer p.headMu.Unlock()
	if err := p.dropRemoteBelowStart(); err != nil { // first, or a crash could leave a hole behind the remote segments
		return err
	}
	p.mu.Lock()
	all, n := p.segments.Load().All, 0
	for p.failure.Load() == nil && n+1 < len(all) && all[n+1].BaseOffset <= p.logStart.Load() && all[n].EndOffset.Load() <= p.end.Synced() {
		n++
	}
	if n == 0 {
		p.mu.Unlock()
		return nil
	}
	doomed := all[:n]
	p.setSegments(slices.Clone(all[n:]))
	p.totalBytes.Add(-sizeOf(doomed))
	p.mu.Unlock()
	// The snapshot at the new start tells of producers whose batches are deleted: it must be there before they go. When it
	// can't be written (a full disk) the space is worth more: a crash then makes those producers unknown.
	if err := p.writeOut(); err != nil {
		p.store.logger.Warn("producer snapshot not written before a deletion", "topic", p.topic, "partition", p.id, "error", err)
	}
	return p.doom(doomed, p.config.Load().FileDeleteDelayMs)
}

// doom renames the files to .deleted and lets the janitor drop the references after the delay; the files go when the last
// reader has let go. A crash in between leaves .deleted files, which the next start removes.
func (p *Partition) doom(doomed []*segment.Segment, delayMs int64) error {
	err := p.store.fence.Confirm() // after a failure the renames are refused
	return errors.Join(err, p.moveAside(doomed, delayMs))
}

// moveAside is doom for a caller that has confirmed the fence.
func (p *Partition) moveAside(doomed []*segment.Segment, delayMs int64) error {
	var errs []error
	for _, g := range doomed {
		errs = append(errs, g.MoveAside(), p.removeSnapshot(g.BaseOffset))
	}
	p.store.janitor.Doom(millis.After(p.store.upMs(), delayMs), doomed)
	return errors.Join(errs...)
}

func (p *Partition) removeSnapshot(offset int64) error {
	if err := p.store.fs.Remove(layout.SegmentFile(p.path(), offset, layout.SnapshotSuffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// startAt makes a log start offset durable. On a full disk the segments that lie below it go first, which their names make
// durable, and then there is room for the rest.
func (p *Partition) startAt(before int64) error {
	starts := map[*Partition]int64{p: before}
	write := func() error {
		if err := p.noteLogStart(before); err != nil {
			return err
		}
		return p.store.writeCheckpoints(p.logDir(), starts)
	}
	err := write()
	if !vfs.IsFull(err) {
		return err
	}
	p.mu.Lock()
	list := p.segments.Load()
	at := list.Find(before)
	whole := at == 0 && before == p.end.Offset() // the only segment goes, and its successor has the name
	if at <= 0 && !whole || p.failure.Load() != nil {
		p.mu.Unlock()
		return startByNames(p, before, err)
	}
	start := list.All[at].BaseOffset
	if whole {
		start = before
	}
	p.logStart.Store(max(p.logStart.Load(), start))
	p.mu.Unlock()
	if retentionErr := p.applyRetention(p.store.nowMs(), true); retentionErr != nil {
		return errors.Join(err, retentionErr)
	}
	p.store.janitor.Doomed.Release(math.MaxInt64)
	p.store.segments.FreeDead(p.logDir().path)
	return startByNames(p, before, write())
}

// DeleteRecords moves the log start offset to before (-1: the high watermark), durably before it returns (KIP-107), and
// deletes the segments below it. A lower offset than the log start changes nothing.
func (p *Partition) DeleteRecords(before int64) (lowWatermark int64, err error) {
	if p.ReadOnly() {
		return 0, p.wrap(ErrMirrored)
	}
	if before == -1 {
		before = p.end.High()
	}
	if lowWatermark, err = p.deleteRecords(before); err != nil {
		return 0, err
	}
	return lowWatermark, p.deleteLost(before)
}

func (p *Partition) deleteRecords(before int64) (lowWatermark int64, err error) {
	defer contain.Fatal()
	if err := p.Err(); err != nil {
		return 0, err
	}
	high := p.end.High()
	if before < 0 || before > high {
		return 0, p.wrap(fmt.Errorf("%w: %d, the high watermark is %d", ErrOffsetOutOfRange, before, high))
	}
	start := p.logStart.Load()
	if before <= min(start, p.durableStart.Load()) {
		return start, nil
	}
	before = max(before, start) // the answer names this offset
	if err := p.store.fence.Confirm(); err != nil {
		return 0, p.wrap(err)
	}
	if err := p.startAt(before); err != nil {
		return 0, p.wrap(fmt.Errorf("%w: %w", ErrStorage, err))
	}
	if err := p.store.fence.Confirm(); err != nil { // only now is it certain that a successor finds the new start
		return 0, p.wrap(err)
	}
	p.durableStart.Store(before)
	start = p.raiseLogStart(before)
	if err := p.applyRetention(p.store.nowMs(), true); err != nil {
		p.store.logger.Warn("records deleted, but their segments are not removed yet", "topic", p.topic, "partition", p.id, "error", err)
	}
	return start, nil
}
