package partition

import (
	"errors"
	"fmt"

	"kaas/internal/vfs"
)

// FinalCheckpoint writes all that lets the next recovery read nothing of a log. The log must be synced, and
// take no more appends. The result is the log's line in the file of a clean stop.
func FinalCheckpoint(l *Log) (line []int64, err error) {
	if err := WriteSeals(l); err != nil { // first, because the recovery begins behind the snapshot
		return nil, err
	}
	if err := RecordStart(l, l.LogStartOffset()); err != nil {
		return nil, err
	}
	if l.Env.Fence != nil {
		if err := WriteInnerSnapshot(l); err != nil {
			return nil, err
		}
	}
	c := l.BeginCheckpoint()
	defer c.End()
	final, err := c.Final()
	if err != nil {
		return nil, err
	}
	if err := writeFinal(c, final); err != nil {
		return nil, err
	}
	g := final.Active
	producers, lastEpoch := c.Summary()
	line = []int64{final.End, g.BaseOffset, g.SizeBytes.Load(), int64(min(producers, 1))}
	line = append(line, g.Index.Sums().Numbers()...)
	return append(line, int64(lastEpoch)), nil
}

func writeFinal(c Checkpoint, final Final) error {
	l, g := c.Log(), final.Active
	if l.DurableOffset() < final.End {
		return fmt.Errorf("%w: offsets from %d on are not durable", ErrStorage, l.DurableOffset())
	}
	if l.Synced() < final.End {
		return ErrNotInFiles
	}
	if final.Snapshot != nil {
		if g.Txns.HasFile {
			if err := g.Txns.WriteCopy(); err != nil {
				return err
			}
		}
		name := snapshotName(l, final.End)
		if err := vfs.WriteFileAtomic(l.Env.FS, name, l.Path(), final.Snapshot); err != nil {
			return err
		}
		c.FinalWritten(final)
	}
	if l.Files().NeedsCheckpoint() {
		if _, err := advance(c); err != nil {
			return err
		}
	}
	// Final may have added an entry to the time index of a log that needed no checkpoint.
	if err := writeActiveIndex(c, g, g.Index.Writable()); err != nil {
		return err
	}
	return errors.Join(g.SyncEnd(true), c.SyncNames())
}
