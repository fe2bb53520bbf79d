package volume

import (
	"path/filepath"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// A recovery without a recovery point takes a damaged batch for the end of its segment, and stops
// serving the intact batches behind it. This file finds the point of a partition that the log
// directory's checkpoints do not name.

// StateOfStray returns what a clean stop would have recorded of a directory that was set aside.
func (d *Dir) StateOfStray(key checkpoint.Key, dir string) (*State, error) {
	plan, err := recovery.ReadPlan(d.fs, dir, recovery.Known{Key: key, CleanedTo: -1})
	if err != nil {
		return nil, err
	}
	st := &State{RecoveryPoints: map[checkpoint.Key][]int64{key: {d.provePoint(plan)}}}
	// After a full disk, the numbers are those of an earlier time.
	if all := plan.Segments; plan.HandoverStop != nil && len(all) > 0 && plan.HandoverStop[1] == all[len(all)-1].Base {
		st.Ends = map[checkpoint.Key][]int64{key: plan.HandoverStop}
	}
	return st, nil
}

// NoteArrivals adds the recovery points of the partitions that were put into the log directory
// after its clean stop. One that cannot be read is left to its recovery, which reports that.
func (d *Dir) NoteArrivals(st *State, found []Partition) {
	if !st.Clean || st.RecoveryPoints == nil {
		return
	}
	for _, f := range found {
		if _, listed := st.Listed[f.Key]; listed || st.Ends[f.Key] != nil {
			continue
		}
		if plan, err := recovery.ReadPlan(d.fs, f.Path, recovery.Known{Key: f.Key, CleanedTo: -1}); err == nil {
			st.RecoveryPoints[f.Key] = []int64{d.provePoint(plan)}
		}
	}
}

// provePoint goes by the sums of the sealed segments, which are written after those were synced. It
// records the result for a crash before the next checkpoint.
func (d *Dir) provePoint(plan *recovery.Plan) int64 {
	point := plan.Point
	for _, g := range plan.Segments {
		if g.Next > point && !plan.HasSums(g.Base) {
			break
		}
		point = max(point, g.Next)
	}
	if point == plan.Point || plan.HandoverErr != nil {
		return point
	}
	h := recovery.Handover{
		Point: point, LogStart: plan.LogStart, CleanedTo: plan.CleanedTo,
		Acknowledged: plan.Acknowledged, LinkedBelow: plan.LinkedBelow,
	}
	name := filepath.Join(plan.Dir, layout.HandoverName)
	if err := vfs.WriteFileAtomic(d.fs, name, plan.Dir, h.Encode()); err != nil {
		d.logger.Warn("checkpoint not written; the next recovery reads more", "file", name, "error", err)
	}
	return point
}
