package logstore

import (
	"fmt"

	"kaas/internal/base/contain"
	"kaas/internal/base/remotelog"
	"kaas/internal/storage/tier"
)

// IsRemote reports whether an offset lies before the first local segment of a log that has remote ones.
// Unlike Tiers it is cheap enough for every fetch.
func (p *Partition) IsRemote(offset int64) bool {
	if p.remote.List() == nil {
		return false
	}
	all := p.segments.Load().All
	return len(all) > 0 && offset < all[0].BaseOffset
}

// SetArchived tells the partition which of its sealed segments a committed manifest has, in ascending
// order. Only these may be evicted, at a later check of retention. nil withdraws that permission. The
// partition keeps the slice, so the caller must not change it.
func (p *Partition) SetArchived(segments []remotelog.Segment) {
	if len(segments) == 0 || p.config.Load().RemoteCopyDisable { // the tiered offsets stand still, as in Kafka
		p.remote.Withdraw(p.segments.Load().All)
		return
	}
	p.remote.SetArchived(segments)
}

// Tiers says where the log's records are. It takes no lock.
func (p *Partition) Tiers() remotelog.Tiers {
	local := tier.Local{
		Segments: p.segments.Load().All, LogStart: p.logStart.Load(),
		Stable: p.LastStableOffset(), End: p.end.Offset(),
	}
	return p.remote.Tiers(local, p.tiered(p.config.Load()))
}

// EvictionStalledMs returns for how long the first local segment had been due for eviction at the
// last check of retention, whatever has kept it on the volume. It takes no lock.
func (p *Partition) EvictionStalledMs() int64 {
	return p.remote.StalledMs(p.segments.Load().All)
}

// RemoteLost says why the records before the first local segment cannot be read until RebuildRemote is
// called. It is nil if there are none, or if they can.
func (p *Partition) RemoteLost() error { return p.remote.List().Lost() }

// RebuildRemote replaces a lost list of remote segments by one from a committed manifest. f must cover
// the log from its own start, or the partition's if that is higher, to the first local segment.
func (p *Partition) RebuildRemote(f *remotelog.File) error {
	defer contain.Fatal()
	p.headMu.Lock()
	defer p.headMu.Unlock()
	all := p.segments.Load().All
	if err := p.Err(); err != nil || p.RemoteLost() == nil {
		return err
	}
	f = f.From(p.logStart.Load())
	start, err := tier.CheckRebuilt(f, p.topicID, all[0].BaseOffset)
	if err != nil {
		return p.wrap(err)
	}
	if err := remotelog.Write(p.store.fs, p.path(), f); err != nil {
		return p.wrap(fmt.Errorf("%w: %w", ErrStorage, err))
	}
	p.raiseLogStart(start)
	p.store.segmentMemory.setRemote(p, tier.NewList(f, nil))
	p.store.logger.Info("list of remote segments rebuilt from the bucket", "topic", p.topic, "partition", p.id, "segments", len(f.Segments), "logStartOffset", start)
	return nil
}

// Relocate points the remote segments to the objects that a committed manifest has for them. A segment may
// have been uploaded again while it was evicted, and its earlier object is deleted in time. Call SetArchived
// with the same manifest first, so that no later eviction records an earlier object.
func (p *Partition) Relocate(archived []remotelog.Segment) error {
	defer contain.Fatal()
	p.headMu.Lock()
	defer p.headMu.Unlock()
	r := p.remote.List()
	if err := p.Err(); err != nil || r == nil {
		return err
	}
	f, moved := r.Relocated(archived)
	if moved == 0 {
		return nil
	}
	if err := remotelog.Write(p.store.fs, p.path(), f); err != nil {
		return p.wrap(fmt.Errorf("%w: %w", ErrStorage, err))
	}
	p.store.segmentMemory.setRemote(p, tier.NewList(f, nil))
	p.store.logger.Info("remote segments are read from their newer objects", "topic", p.topic, "partition", p.id, "segments", moved)
	return nil
}
