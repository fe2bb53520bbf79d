package logstore

import (
	"cmp"
	"errors"

	"kaas/internal/base/vfs"
	"kaas/internal/storage/commit"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/segment"
)

// This file is for logs whose file has no space for records that the journal has committed.

// bufferUnwritten gives the active segment g what its recovery could not write.
//
// +checklocks:p.mu
func bufferUnwritten(p *Partition, g *segment.Segment, t *recovery.Task) error {
	owner := p
	if t.Durable >= 0 { // the partition that has failed adopts the segment
		owner = cmp.Or(p.store.Get(p.topic, p.id), p)
	}
	rest := t.Unwritten
	if err := g.RestoreBuffer(p.logDir().commits.Tails, tailOwner{owner}, rest); err != nil {
		return err
	}
	p.store.logger.Debug("records are served from memory", "dir", p.path(), "reason", rest)
	return nil
}

// waitingForSpace returns the logs of d whose recovery has left records in the journal.
func (s *Store) waitingForSpace(d *logDir) (logs []commit.Log) {
	for _, p := range s.All() {
		if p.logDir() == d && p.end.Synced() < p.end.Durable() {
			logs = append(logs, commitLog{p})
		}
	}
	return logs
}

// startByNames is given the result of writing a log start. If that found no space, it succeeds all
// the same when the segments below start are gone and the first one begins there.
func startByNames(p *Partition, start int64, writeErr error) error {
	if !vfs.IsFull(writeErr) {
		return writeErr
	}
	p.headMu.Lock()
	defer p.headMu.Unlock()
	if p.Err() != nil || !p.startIsImplied(start) {
		return writeErr
	}
	entries, err := p.store.fs.List(p.path())
	if err != nil {
		return errors.Join(writeErr, err)
	}
	for _, e := range entries { // a segment leaves the list although its rename fails
		base, suffix, ok := layout.ParseSegmentFile(e.Name)
		if ok && suffix == layout.LogSuffix && base < start {
			return writeErr
		}
	}
	if err := p.store.fs.SyncDir(p.path()); err != nil {
		return errors.Join(writeErr, err)
	}
	return nil
}

// discardActive deletes a log's only segment, which has expired, without writing what it has
// buffered. A roll would wait for the space that only this deletion can free.
//
// The old file is incomplete, so it must be durably gone before a record follows it, and before the
// journal forgets the rest of it. The lock keeps appends and syncs out until then. After a crash
// that leaves both files, the recovery completes the old one or removes the new one.
//
// +checklocks:p.headMu
// +checklocks:p.mu
func discardActive(p *Partition, nowMs int64) error {
	old := p.active.Load()
	g, err := p.rollAfter(nil, nowMs)
	if err != nil {
		return err
	}
	// A segment without references gets no index files, only its producer snapshot.
	p.pending[len(p.pending)-1].segment = &segment.Segment{BaseOffset: old.BaseOffset}
	p.setSegments([]*segment.Segment{g})
	p.totalBytes.Add(-old.SizeBytes.Load())
	p.logStart.Store(g.BaseOffset)
	p.epochs.TruncateStart(g.BaseOffset)
	err = p.moveAside([]*segment.Segment{old}, p.config.Load().FileDeleteDelayMs)
	if err = errors.Join(err, p.store.fs.SyncDir(p.path())); err != nil {
		p.end.FailSyncs(err)
	}
	p.store.committer.Enqueue(&p.commits.Task) // it frees the journal, or takes the log offline
	return err
}
