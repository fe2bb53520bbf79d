package retention

import (
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// Rules are the limits and the state of one log. They decide which segments expire, and delete nothing.
type Rules struct {
	Delete         bool  // cleanup.policy has delete
	RetentionBytes int64 // -1: any size
	RetentionMs    int64 // -1: any age
	StartOnly      bool  // only what lies below the log start
	// Local says that the segments only leave the volume. One with a timestamp in the future then
	// counts from its last append, or it would keep all later ones there (KAFKA-20609).
	Local bool

	LogStart, HighWatermark, TotalBytes int64
	NowMs                               int64
}

// Deletable counts the oldest segments that have expired, and gives the reason for the last of them
// (UnifiedLog.deleteOldSegments). The caller keeps appends out; see partition.Locked.
func (r *Rules) Deletable(all []*segment.Segment) (n int, reason string, err error) {
	surplus := r.surplus()
	for i, g := range all {
		end, size := g.EndOffset.Load(), g.SizeBytes.Load()
		if end > r.HighWatermark || i == len(all)-1 && size == 0 {
			break
		}
		why := r.reason(end, size, surplus, func() int64 {
			err = g.LoadMaxTimestamp()
			if r.Local && g.NewestMs() > r.NowMs {
				return g.Age.AppendedMs
			}
			return g.NewestMs()
		})
		if why == "" || err != nil {
			break
		}
		n, reason, surplus = n+1, why, surplus-size
	}
	return n, reason, err
}

// deletableRemote is Deletable for the remote segments, which come first in a log. TotalBytes includes them.
func (r *Rules) deletableRemote(all []remotelog.Segment) (n int, reason string) {
	surplus := r.surplus()
	for _, g := range all {
		why := r.reason(g.EndOffset, g.SizeBytes, surplus, func() int64 {
			return segment.Age{AppendedMs: g.ModifiedMs, AllTimed: !g.Untimed}.NewestMs(g.MaxTimestampMs)
		})
		if why == "" {
			break
		}
		n, reason, surplus = n+1, why, surplus-g.SizeBytes
	}
	return n, reason
}

// surplus is by how many bytes the log is too large.
func (r *Rules) surplus() int64 {
	if !r.Delete || r.RetentionBytes < 0 {
		return -1
	}
	return r.TotalBytes - r.RetentionBytes
}

// reason says why the oldest segment may go, or is empty. newestMs is called only if its age decides.
func (r *Rules) reason(end, size, surplus int64, newestMs func() int64) string {
	switch {
	case end <= r.LogStart:
		return "below the log start offset"
	case r.StartOnly:
	case surplus >= size && surplus > 0:
		return "retention.bytes"
	case r.Delete && r.RetentionMs >= 0 && r.NowMs-newestMs() > r.RetentionMs:
		return "retention.ms"
	}
	return ""
}
