package tier

import (
	"sync/atomic"

	"kaas/internal/base/remotelog"
	"kaas/logstore/segment"
)

// Remote is the tiering state of one log. The zero value is that of a log that is all local.
type Remote struct {
	list       atomic.Pointer[List]
	archived   atomic.Pointer[archivedList]
	confirming atomic.Bool // the reader is looking for the objects of due segments
	stall      atomic.Pointer[evictionStall]
}

// List returns the segments that are only in the bucket.
func (r *Remote) List() *List { return r.list.Load() }

// Publish puts a list in force. The caller serializes that with changes of the local list.
func (r *Remote) Publish(l *List) { r.list.Store(l) }

// Local is the part of a log that is on the volume.
type Local struct {
	Segments              []*segment.Segment
	LogStart, Stable, End int64
}

// Tiers says where the records of a log are. tiered says that it takes part in tiering now.
func (r *Remote) Tiers(local Local, tiered bool) remotelog.Tiers {
	all, start := local.Segments, local.LogStart
	t := remotelog.Tiers{LocalStartOffset: start, LastTieredOffset: -1, PendingUploadOffset: -1}
	if len(all) == 0 {
		return t
	}
	t.LocalStartOffset = max(start, all[0].BaseOffset)
	last := int64(-1)
	if l := r.List(); l != nil {
		remote := l.file.Segments
		last, t.RemoteBytes, t.RemoteSegments = all[0].BaseOffset-1, l.sizeBytes, int64(len(remote))
		for i := len(remote) - 1; i >= 0 && remote[i].BaseOffset >= all[0].BaseOffset; i-- { // being evicted
			t.RemoteBytes, t.RemoteSegments = t.RemoteBytes-remote[i].SizeBytes, t.RemoteSegments-1
		}
	}
	t.TieredBytes, t.TieredSegments = t.RemoteBytes, t.RemoteSegments
	if !tiered {
		return t
	}
	sealed := all[:len(all)-1]
	archived, _ := r.archived.Load().prefix(sealed, local.Stable)
	for _, a := range archived {
		last, t.TieredBytes, t.TieredSegments = a.EndOffset-1, t.TieredBytes+a.SizeBytes, t.TieredSegments+1
	}
	for _, g := range sealed[len(archived):] {
		t.LagBytes += g.SizeBytes.Load()
		t.LagSegments++
	}
	if last >= start { // the list is trimmed after the log start has moved
		t.LastTieredOffset = last
	}
	if max(last+1, start) < local.End {
		t.PendingUploadOffset = max(last+1, start)
	}
	return t
}
