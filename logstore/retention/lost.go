package retention

import (
	"kaas/logstore/checkpoint"
	"kaas/logstore/partition"
)

// The file kaas-lost lists the offsets that a log has lost, so that a mirror keeps its copy of them.
// A recovery adds to it, and DeleteRecords tells the mirror through it what is no longer wanted.

// Lost reads what the log has lost.
func Lost(l *partition.Log) (checkpoint.Lost, error) {
	edit, err := l.BeginEdit()
	if err != nil {
		return checkpoint.Lost{}, err
	}
	defer edit.End()
	return readLost(edit)
}

func readLost(edit partition.Edit) (checkpoint.Lost, error) {
	l := edit.Log()
	lost, err := checkpoint.ReadLost(l.Env.FS, l.Path(), l.LogStartOffset())
	if err != nil {
		return lost, l.Wrap(partition.StorageError(err))
	}
	if r := l.Progress.UnrecordedLoss.Load(); r != nil {
		lost.Add(*r)
	}
	return lost, nil
}

// RecordLoss adds the loss to kaas-lost for which the log's recovery found no space.
func RecordLoss(l *partition.Log) {
	r := l.Progress.UnrecordedLoss.Load()
	if r == nil {
		return
	}
	edit, offline := l.BeginEdit()
	if offline != nil { // it stays in memory for the next check
		return
	}
	defer edit.End()
	if err := checkpoint.NoteLost(l.Env.FS, l.Path(), r.From, r.To); err != nil {
		l.Env.Logger.Warn("a loss is not recorded yet; retrying", "dir", l.Path(), "error", err)
		return
	}
	l.Progress.UnrecordedLoss.Store(nil)
}

// deleteLost lets a DeleteRecords reach the lost records that a mirror has kept, also if the log
// start is beyond them already.
func deleteLost(l *partition.Log, before int64) error {
	edit, err := l.BeginEdit()
	if err != nil {
		return err
	}
	defer edit.End()
	lost, err := readLost(edit)
	if err != nil {
		return err
	}
	if wanted := lost.Wanted(l.LogStartOffset()); len(wanted) == 0 || before <= wanted[0].From {
		return nil
	}
	lost.DeletedTo = before
	if err := lost.Write(l.Env.FS, l.Path()); err != nil {
		return l.Wrap(partition.StorageError(err))
	}
	if err := l.Env.Fence.Confirm(); err != nil {
		return l.Wrap(err)
	}
	return nil
}
