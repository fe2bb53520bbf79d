package logstore

import (
	"kaas/internal/base/remotelog"
	"kaas/internal/storage/tier"
)

// IsRemote reports whether an offset lies before the first local segment of a log that has remote ones.
// Unlike Tiers it is cheap enough for every fetch.
func (p *Partition) IsRemote(offset int64) bool {
	if p.log.Remote() == nil {
		return false
	}
	all := p.log.Segments().All
	return len(all) > 0 && offset < all[0].BaseOffset
}

// SetArchived tells the partition which of its sealed segments a committed manifest has, in ascending
// order. Only these may be evicted, at a later check of retention. nil withdraws that permission. The
// partition keeps the slice, so the caller must not change it.
func (p *Partition) SetArchived(segments []remotelog.Segment) { p.evictor.SetArchived(segments) }

// Tiers says where the log's records are. It takes no lock.
func (p *Partition) Tiers() remotelog.Tiers { return p.evictor.Tiers() }

// EvictionStalledMs returns for how long the first local segment had been due for eviction at the
// last check of retention, whatever has kept it on the volume. It takes no lock.
func (p *Partition) EvictionStalledMs() int64 { return p.evictor.StalledMs() }

// RemoteLost says why the records before the first local segment cannot be read until RebuildRemote is
// called. It is nil if there are none, or if they can.
func (p *Partition) RemoteLost() error { return p.log.Remote().Lost() }

// RebuildRemote replaces a lost list of remote segments by one from a committed manifest. f must cover
// the log from its own start, or the partition's if that is higher, to the first local segment.
func (p *Partition) RebuildRemote(f *remotelog.File) error { return tier.Rebuild(&p.log, f) }

// Relocate points the remote segments to the objects that a committed manifest has for them. A segment may
// have been uploaded again while it was evicted, and its earlier object is deleted in time. Call SetArchived
// with the same manifest first, so that no later eviction records an earlier object.
func (p *Partition) Relocate(archived []remotelog.Segment) error {
	return tier.Relocate(&p.log, archived)
}
