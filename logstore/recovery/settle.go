package recovery

import (
	"cmp"
	"math"
	"slices"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// The scan reads through the page cache, which can show batches that a failed write has kept from
// the disk. A new process cannot know whether its predecessor met such a failure. So the scanned
// batches are synced and read back before they are served, unless they are known to be on the disk.

// onDisk says which of the scanned batches need not be read back.
type onDisk struct {
	uncached    map[int64]bool // by base offset: the scan itself reads them from the disk
	belowOffset int64
}

// findOnDisk must run before the recovery brings the logs into the page cache.
func findOnDisk(in *Input, plan *Plan) (known onDisk) {
	if in.Mode == OnArrival { // a handover or a takeover has just synced the files without an error
		return onDisk{belowOffset: math.MaxInt64}
	}
	// The journal's replay reads its own bytes back, and each commit began where a successful one
	// had ended.
	if j := plan.Journal; j != nil && !j.Gap {
		known.belowOffset = j.Of(plan.Key.Topic, plan.Key.Partition, plan.TopicID).EndOffset()
	}
	crashed := in.Mode == AtStart && plan.Stop == nil
	if !crashed || in.FS.OnNetwork(in.Dir) { // a network client may have further caches
		return known
	}
	known.uncached = map[int64]bool{}
	for _, g := range slices.Backward(plan.Segments) {
		name := layout.SegmentFile(in.Dir, g.Base, layout.LogSuffix)
		known.uncached[g.Base] = !vfs.MayBeCached(in.FS, name)
		if g.Base <= plan.Point {
			break
		}
	}
	return known
}

// expectOnDisk is told of each whole batch that the scan keeps.
func (s *scanner) expectOnDisk(g *Segment, v batch.View, position int64) {
	if s.log.Unwritten != nil && v.BaseOffset() >= s.log.Unwritten.FirstOffset() {
		return
	}
	if v.LastOffset() >= s.onDisk.belowOffset && !s.onDisk.uncached[g.BaseOffset] {
		g.expected.Add(position, v)
	}
}

// settle makes durable what the recovery has found and changed, except for l.Replayed.
func (l *draft) settle(in *Input, snapshots snapshotUse) error {
	d := l.dir
	if in.Mode == InPlace && in.Served.Relaxed {
		if err := l.writeAgain(in.Served.Durable); err != nil {
			return err
		}
	}
	if l.repaired || l.DirUnsynced || len(snapshots.outside) > 0 {
		if err := l.syncReplayed(); err != nil {
			return err
		}
	}
	if err := l.pruneSnapshots(snapshots); err != nil || l.clean {
		return err
	}
	for _, g := range l.Segments {
		if l.Replayed != nil && g == l.Active() {
			continue
		}
		if l.unsynced && g.EndOffset > l.RecoveryPoint || l.repaired || g.zerosCut {
			if err := d.syncAndReadBack(g); err != nil {
				return err
			}
		}
	}
	// It rises only when the log has written the indexes and epochs of the scanned part.
	l.RecoveryPoint = min(l.RecoveryPoint, l.EndOffset)
	for _, name := range snapshots.outside {
		if err := d.fs.Remove(name); err != nil {
			return err
		}
	}
	// A killed process may have rolled without syncing the name, which is all that holds the log end.
	justRolled := l.Active().SizeBytes == 0 && l.EndOffset > 0
	// The journal names only files whose names are durable. But the killed process may have just
	// replaced a file that says where the log starts.
	namesCanWait := l.Replayed != nil && l.RecordedStart == 0 && !d.plan.Tiered
	if l.unsynced && !namesCanWait || justRolled || l.DirUnsynced || len(snapshots.outside) > 0 {
		if err := d.fs.SyncDir(d.path); err != nil {
			return err
		}
		l.DirUnsynced = false
	}
	return nil
}

func (d *directory) syncAndReadBack(g *Segment) error {
	f, err := d.open(g)
	if err != nil {
		return err
	}
	if err := f.Datasync(); err != nil || g.expected == nil {
		return err
	}
	if err := g.close(); err != nil { // the name may get another file
		return err
	}
	return vfs.EnsureOnDisk(d.fs, d.logger, g.path(layout.LogSuffix), *g.expected)
}

// writeAgain writes the records from an offset on over themselves, so that their pages are dirty
// for the next sync. On some kernels that is not enough, which the read back finds out.
func (l *draft) writeAgain(from int64) error {
	b := make([]byte, limits.RecoveryChunkBytes)
	for _, g := range l.Segments {
		if g.EndOffset <= from || g.SizeBytes == 0 {
			continue
		}
		at := int64(0)
		if g.BaseOffset < from {
			var err error
			if at, err = l.positionBefore(g, from); err != nil {
				return err
			}
		}
		f, err := l.dir.open(g)
		if err != nil {
			return err
		}
		for at < g.SizeBytes {
			n := min(int64(len(b)), g.SizeBytes-at)
			if _, err := f.ReadAt(b[:n], at); err != nil {
				return err
			}
			if _, err := f.WriteAt(b[:n], at); err != nil {
				return err
			}
			at += n
		}
	}
	return nil
}

// pruneSnapshots removes the producer snapshots of earlier clean stops. It keeps those at the base
// offsets of segments, the newest, and the one that the replay began with.
func (l *draft) pruneSnapshots(snapshots snapshotUse) error {
	all := l.dir.plan.Snapshots
	for i, at := range all {
		_, ofSegment := slices.BinarySearchFunc(l.Segments, at, func(g *Segment, at int64) int {
			return cmp.Compare(g.BaseOffset, at)
		})
		name := l.dir.file(at, layout.SnapshotSuffix)
		if ofSegment || i == len(all)-1 || at == snapshots.used || slices.Contains(snapshots.outside, name) {
			continue
		}
		if err := l.dir.fs.Remove(name); err != nil {
			return err
		}
	}
	return nil
}
