package logstore

import (
	"fmt"
	"math"
	"slices"
	"sort"

	"kaas/internal/base/contain"
	"kaas/internal/base/remotelog"
	"kaas/logstore/segment"
)

// A tiered log is its remote segments, followed by its local ones. The two lists are published apart and
// read without a lock. An eviction publishes the longer remote list first, so a reader that loads the
// local list first misses no segment, and ignores the remote ones that it has locally. Retention moves
// the log start before it shortens either list.

// remotePart is the part of a log before its first local segment. It is immutable.
type remotePart struct {
	remotelog.File       // empty if lost is set
	sizeBytes      int64 // of all segments
	lost           error // why kaas-remote has to be rebuilt
}

// newRemotePart returns nil for a log that is all local.
func newRemotePart(f *remotelog.File, lost error) *remotePart {
	switch {
	case lost != nil:
		return &remotePart{lost: lost}
	case f == nil || len(f.Segments) == 0:
		return nil
	}
	return &remotePart{File: *f, sizeBytes: f.Summary().SizeBytes}
}

// abortedBefore returns the aborted transactions whose markers are not in the local segments.
func (r *remotePart) abortedBefore(localStart int64) []AbortedTxn {
	return r.Aborted[:len(r.Aborted)-len(abortedFrom(r.Aborted, localStart))]
}

// remoteBetween returns the remote segments with offsets in [from, localStart). localStart is the base
// offset of a segment of a local list that the caller has loaded before.
func (p *Partition) remoteBetween(from, localStart int64) ([]remotelog.Segment, error) {
	r := p.remote.Load()
	if r == nil || from >= localStart {
		return nil, nil
	}
	if r.lost != nil {
		return nil, fmt.Errorf("%w: %w", ErrStorage, r.lost)
	}
	all := r.Segments
	all = all[:sort.Search(len(all), func(i int) bool { return all[i].BaseOffset >= localStart })]
	return all[sort.Search(len(all), func(i int) bool { return all[i].EndOffset > from }):], nil
}

// archivedList is what SetArchived was told. It is immutable.
type archivedList struct {
	segments  []remotelog.Segment
	withdrawn bool // the segments still count as tiered, but none may be evicted
}

// SetArchived tells the partition which of its sealed segments a committed manifest has, in ascending
// order. Only these may be evicted, at a later check of retention. nil withdraws that permission. The
// partition keeps the slice, so the caller must not change it.
func (p *Partition) SetArchived(segments []remotelog.Segment) {
	old := p.archived.Load()
	switch {
	case len(segments) > 0 && !p.config.Load().RemoteCopyDisable: // else the tiered offsets stand still, as in Kafka
		p.archived.Store(&archivedList{segments: segments})
	case old != nil && !old.withdrawn:
		local, _ := old.prefix(p.segments.Load().All, math.MaxInt64)
		p.archived.Store(&archivedList{segments: slices.Clone(local), withdrawn: true})
	}
}

// prefix returns the entries of the first of the segments, for as long as offsets and sizes are the same
// and the segments end at or below limit. differs says that the next segment has an entry that is not.
func (l *archivedList) prefix(segments []*segment.Segment, limit int64) (entries []remotelog.Segment, differs bool) {
	if l == nil || len(segments) == 0 {
		return nil, false
	}
	all := l.segments
	all = all[sort.Search(len(all), func(i int) bool { return all[i].BaseOffset >= segments[0].BaseOffset }):]
	n := 0
	for ; n < min(len(all), len(segments)) && segments[n].EndOffset.Load() <= limit; n++ {
		if a, g := &all[n], segments[n]; a.BaseOffset != g.BaseOffset || a.EndOffset != g.EndOffset.Load() || a.SizeBytes != g.SizeBytes.Load() {
			return all[:n], a.BaseOffset == g.BaseOffset
		}
	}
	return all[:n], false
}

// Tiers says where the log's records are. It takes no lock.
func (p *Partition) Tiers() remotelog.Tiers {
	all, start := p.segments.Load().All, p.logStart.Load()
	t := remotelog.Tiers{LocalStartOffset: start, LastTieredOffset: -1, PendingUploadOffset: -1}
	if len(all) == 0 {
		return t
	}
	t.LocalStartOffset = max(start, all[0].BaseOffset)
	last := int64(-1)
	if r := p.remote.Load(); r != nil {
		last, t.RemoteBytes, t.RemoteSegments = all[0].BaseOffset-1, r.sizeBytes, int64(len(r.Segments))
		for i := len(r.Segments) - 1; i >= 0 && r.Segments[i].BaseOffset >= all[0].BaseOffset; i-- { // being evicted
			t.RemoteBytes, t.RemoteSegments = t.RemoteBytes-r.Segments[i].SizeBytes, t.RemoteSegments-1
		}
	}
	t.TieredBytes, t.TieredSegments = t.RemoteBytes, t.RemoteSegments
	if !p.tiered(p.config.Load()) {
		return t
	}
	sealed := all[:len(all)-1]
	archived, _ := p.archived.Load().prefix(sealed, p.LastStableOffset())
	for _, a := range archived {
		last, t.TieredBytes, t.TieredSegments = a.EndOffset-1, t.TieredBytes+a.SizeBytes, t.TieredSegments+1
	}
	t.LagBytes, t.LagSegments = sizeOf(sealed[len(archived):]), int64(len(sealed)-len(archived))
	if last >= start { // the list is trimmed after the log start has moved
		t.LastTieredOffset = last
	}
	if max(last+1, start) < p.end.Offset() {
		t.PendingUploadOffset = max(last+1, start)
	}
	return t
}

// RemoteLost says why the records before the first local segment cannot be read until RebuildRemote is
// called. It is nil if there are none, or if they can.
func (p *Partition) RemoteLost() error {
	if r := p.remote.Load(); r != nil {
		return r.lost
	}
	return nil
}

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
	localStart := all[0].BaseOffset
	f = f.From(p.logStart.Load())
	start := min(f.LogStart, localStart)
	n := len(f.Segments)
	if whole := n == 0 && start == localStart || n > 0 && f.Segments[0].BaseOffset <= start && f.Segments[n-1].EndOffset == localStart; !whole || f.TopicID != p.topicID {
		return p.wrap(fmt.Errorf("the bucket does not have the segments of offsets %d to %d", start, localStart-1))
	}
	if err := remotelog.Write(p.store.fs, p.path(), f); err != nil {
		return p.wrap(fmt.Errorf("%w: %w", ErrStorage, err))
	}
	p.raiseLogStart(start)
	p.store.segmentMemory.setRemote(p, newRemotePart(f, nil))
	p.store.logger.Info("list of remote segments rebuilt from the bucket", "topic", p.topic, "partition", p.id, "segments", n, "logStartOffset", start)
	return nil
}

// Relocate points the remote segments to the objects that a committed manifest has for them. A segment may
// have been uploaded again while it was evicted, and its earlier object is deleted in time. Call SetArchived
// with the same manifest first, so that no later eviction records an earlier object.
func (p *Partition) Relocate(archived []remotelog.Segment) error {
	defer contain.Fatal()
	p.headMu.Lock()
	defer p.headMu.Unlock()
	r := p.remote.Load()
	if err := p.Err(); err != nil || r == nil {
		return err
	}
	f, moved := r.File, 0
	f.Segments = slices.Clone(f.Segments)
	for i := range f.Segments {
		s := &f.Segments[i]
		for len(archived) > 0 && archived[0].BaseOffset < s.BaseOffset {
			archived = archived[1:]
		}
		if len(archived) == 0 {
			break
		}
		if a := &archived[0]; a.Locator != s.Locator && a.BaseOffset == s.BaseOffset && a.EndOffset == s.EndOffset && a.SizeBytes == s.SizeBytes && a.LastHeaderSum == s.LastHeaderSum {
			s.Locator, moved = a.Locator, moved+1
		}
	}
	if moved == 0 {
		return nil
	}
	if err := remotelog.Write(p.store.fs, p.path(), &f); err != nil {
		return p.wrap(fmt.Errorf("%w: %w", ErrStorage, err))
	}
	p.store.segmentMemory.setRemote(p, newRemotePart(&f, nil))
	p.store.logger.Info("remote segments are read from their newer objects", "topic", p.topic, "partition", p.id, "segments", moved)
	return nil
}
