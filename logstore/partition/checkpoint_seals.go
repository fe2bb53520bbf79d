package partition

import (
	"errors"
	"slices"

	"kaas/internal/contain"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/segment"
)

// WriteSeals durably writes the index files and the snapshots of the segments that are sealed now.
func WriteSeals(l *Log) error {
	defer contain.Fatal()
	c := l.BeginCheckpoint()
	defer c.End()
	return WriteSealsIn(c)
}

// WriteSealsIn is WriteSeals for a caller that has begun a checkpoint. If the log has failed, it
// returns nil and leaves the rest to the recovery.
func WriteSealsIn(c Checkpoint) error {
	if err := c.WriteMissingAborted(); err != nil {
		return err
	}
	err := c.WriteSeals(func(seal Seal, held bool) error {
		if !held { // the snapshot still tells of the producers of a deleted segment
			return writeSnapshot(c, seal, nil)
		}
		defer c.NoteNames(seal.Segment)
		return writeSeal(c, seal)
	})
	if err != nil {
		return err
	}
	return c.RemoveReplacedSnapshots()
}

func writeSeal(c Checkpoint, seal Seal) error {
	g := seal.Segment
	if err := c.SyncSealed(g); err != nil {
		return err
	}
	if err := g.Txns.WriteCopy(); err != nil {
		return err
	}
	if err := writeSnapshot(c, seal, g); err != nil {
		return err
	}
	if err := g.Index.WriteSealed(); err != nil {
		return err
	}
	g.Txns.AllowEviction()
	return nil
}

// writeSnapshot writes the snapshot of a seal, if it has one. held is its segment, or nil.
func writeSnapshot(c Checkpoint, seal Seal, held *segment.Segment) error {
	l := c.Log()
	if seal.Snapshot == nil {
		return nil
	}
	if l.Env.Fence != nil { // a takeover trusts all that is below the snapshot
		if held != nil {
			if err := held.Index.WriteSealed(); err != nil {
				return err
			}
		}
		if err := writeEpochs(c); err != nil {
			return err
		}
	}
	name := snapshotName(l, seal.End)
	return vfs.WriteFileAtomic(l.Dir().Commits.ChoreFS(), name, l.Path(), c.Encode(seal.Snapshot))
}

func snapshotName(l *Log, offset int64) string {
	return layout.SegmentFile(l.Path(), offset, layout.SnapshotSuffix)
}

// WriteStateBefore makes durable what a recovery could otherwise learn only from the segments below
// end: the snapshots up to there, and the leader epochs.
func WriteStateBefore(l *Log, end int64) error {
	c := l.BeginCheckpoint()
	defer c.End()
	if _, unwritten := l.Files().Unwritten(); len(unwritten) > 0 && unwritten[0].BaseOffset < end {
		if err := WriteSealsIn(c); err != nil {
			return err
		}
	}
	if err := l.Err(); err != nil {
		return err
	}
	return writeEpochs(c)
}

func hasStaleIndex(g *segment.Segment) bool { return g.Index.StaleFiles() }

// RewriteIndexes writes the files of the indexes that readers have rebuilt in memory.
func RewriteIndexes(l *Log) error {
	if !slices.ContainsFunc(l.Segments().All, hasStaleIndex) {
		return nil
	}
	x := l.BeginExclusive() // no other segment gets the file names meanwhile
	defer x.End()
	var errs []error
	for _, g := range l.Segments().All {
		if l.Err() == nil && hasStaleIndex(g) && g.Acquire() {
			errs = append(errs, g.Index.RewriteFiles())
			g.Release()
		}
	}
	return errors.Join(errs...)
}
