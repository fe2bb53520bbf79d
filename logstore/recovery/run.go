package recovery

import (
	"errors"
	"fmt"
	"path/filepath"

	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// Run recovers a partition's directory. The Stats are valid also after an error.
func Run(in Input) (*Result, Stats, error) {
	d := &directory{fs: in.FS, logger: in.Logger, path: in.Dir}
	l := &draft{Result: &Result{Dir: in.Dir}, dir: d}
	err := errors.Join(run(&in, l), l.closeSegments())
	if d.kept != nil {
		err = errors.Join(err, d.kept.Close())
	}
	if err != nil {
		return nil, d.stats, err
	}
	return l.Result, d.stats, nil
}

func run(in *Input, l *draft) error {
	d := l.dir
	if err := begin(in, l); err != nil {
		return err
	}
	onDisk := findOnDisk(in, d.plan)
	if err := l.applyJournals(in.Served.Unwritten); err != nil {
		return err
	}
	if err := findSegments(in, l, onDisk); err != nil {
		return err
	}
	if err := l.checkUnwritten(); err != nil {
		return err
	}
	l.completeFromPlan()
	if err := l.loadRemote(); err != nil {
		return err
	}
	r := replayer{in: in, dir: d, log: l}
	if err := r.replay(); err != nil {
		return err
	}
	if err := d.mendAborted(l.Segments); err != nil {
		return err
	}
	if err := l.placeGap(in.NowMs); err != nil {
		return err
	}
	if err := l.settle(in, r.snapshots); err != nil || d.kept == nil {
		return err
	}
	return d.kept.Remove() // before anything is appended, or compacted
}

// begin identifies the log, finishes its compactions and makes the first plan.
func begin(in *Input, l *draft) (err error) {
	d := l.dir
	l.TopicID, err = checkpoint.ReadPartitionMetadata(d.fs, d.path)
	if errors.Is(err, checkpoint.ErrDamaged) {
		d.logger.Warn("topic id is unreadable; the partition takes the id of the next topic that opens it",
			"dir", d.path, "reason", err)
	} else if err != nil {
		return err
	}
	id := Identify(l.TopicID, in.Known.TopicID)
	if in.Mode == InPlace && !Describes(in.Known.TopicID, id) {
		return fmt.Errorf("%s belongs to topic id %s now, it was %s",
			d.path, checkpoint.UUIDString(id), checkpoint.UUIDString(in.Known.TopicID))
	}
	known := in.Known.For(id)
	known.Key.Topic, known.Key.Partition, _ = layout.ParsePartitionDir(filepath.Base(d.path))
	if d.plan, err = ReadPlan(d.fs, d.path, known); err != nil {
		return err
	}
	changed, err := d.finishSwaps()
	if err == nil && changed {
		d.plan, err = ReadPlan(d.fs, d.path, known)
	}
	if err != nil {
		return err
	}
	for _, name := range d.plan.Foreign {
		d.logger.Warn("ignoring a file that does not belong to the log", "path", name)
	}
	if in.Mode == OnArrival && d.plan.HandoverStop != nil {
		d.plan.Stop = ParseStopMark(d.plan.HandoverStop)
	}
	l.RecoveryPoint = d.plan.Point
	return d.plan.Usable(d.logger)
}

// findSegments finds the segments and the end of the log. Each repair changes the files durably,
// and the search then starts over with a new plan, as it would after a crash at that moment.
func findSegments(in *Input, l *draft, onDisk onDisk) error {
	s := scanner{in: in, dir: l.dir, log: l, onDisk: onDisk}
	c := lossCheck{in: in, dir: l.dir, log: l}
	for {
		changed, err := s.findEnd()
		if err == nil && !changed {
			changed, err = c.run()
		}
		if err == nil && !changed {
			changed, err = l.dir.removeOrphans()
		}
		if err != nil || !changed {
			return err
		}
		if err := l.startOver(); err != nil {
			return err
		}
	}
}
