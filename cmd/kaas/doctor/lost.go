package doctor

import (
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
)

// This file takes offsets that are back out of kaas-lost, so that a standby no longer reports them.

// forgetLostInPartition is for the offsets that a backup has supplied.
func (c *partitionCheck) forgetLostInPartition(fsys vfs.FS, report *Report) error {
	for _, r := range report.Restored {
		if r.Partition != c.path {
			continue
		}
		if err := checkpoint.ForgetLost(fsys, c.path, r.FirstOffset, r.LastOffset+1); err != nil {
			return err
		}
	}
	return nil
}

// forgetPutBack is for a segment that has got the intact batches of a .damaged file.
func (c *partitionCheck) forgetPutBack(fsys vfs.FS, g *segmentCheck) error {
	if g.source == "" {
		return nil
	}
	from := g.Base
	for _, h := range g.holes {
		if err := checkpoint.ForgetLost(fsys, c.path, from, h.from); err != nil {
			return err
		}
		from = h.to
	}
	return checkpoint.ForgetLost(fsys, c.path, from, g.Next)
}
