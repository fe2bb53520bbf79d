package tier

import (
	"kaas/logstore/remote"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// view is a log at one moment. Its local segments were loaded before its remote ones.
type view struct {
	Remote                *remote.List
	Segments              []*segment.Segment
	LogStart, Stable, End int64
}

// tiers says where the records of a log are. tiered says that it takes part in tiering now.
func (a *archive) tiers(local view, tiered bool) remotelog.Tiers {
	all, start := local.Segments, local.LogStart
	t := remotelog.Tiers{LocalStartOffset: start, LastTieredOffset: -1, PendingUploadOffset: -1}
	if len(all) == 0 {
		return t
	}
	t.LocalStartOffset = max(start, all[0].BaseOffset)
	last := int64(-1)
	if l := local.Remote; l != nil {
		remote := l.Segments()
		last, t.RemoteBytes, t.RemoteSegments = all[0].BaseOffset-1, l.SizeBytes(), int64(len(remote))
		for i := len(remote) - 1; i >= 0 && remote[i].BaseOffset >= all[0].BaseOffset; i-- { // being evicted
			t.RemoteBytes -= remote[i].SizeBytes
			t.RemoteSegments--
		}
	}
	t.TieredBytes, t.TieredSegments = t.RemoteBytes, t.RemoteSegments
	if !tiered {
		return t
	}
	sealed := all[:len(all)-1]
	archived, _ := a.list.Load().prefix(sealed, local.Stable)
	for _, entry := range archived {
		last = entry.EndOffset - 1
		t.TieredBytes += entry.SizeBytes
		t.TieredSegments++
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
