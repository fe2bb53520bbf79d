package logstore

import (
	"fmt"

	"kaas/logstore/checkpoint"
)

// Lost returns what the log has lost, for a mirror that may have the only copy. It reads a file.
func (p *Partition) Lost() (checkpoint.Lost, error) {
	p.headMu.Lock() // a move or a deletion renames the directory under it
	defer p.headMu.Unlock()
	return p.readLost()
}

// +checklocks:p.headMu
func (p *Partition) readLost() (checkpoint.Lost, error) {
	if err := p.Err(); err != nil {
		return checkpoint.Lost{}, err
	}
	lost, err := checkpoint.ReadLost(p.store.fs, p.path(), p.logStart.Load())
	if err != nil {
		return lost, p.wrap(fmt.Errorf("%w: %w", ErrStorage, err))
	}
	if r := p.unnotedLoss.Load(); r != nil {
		lost.Add(*r)
	}
	return lost, nil
}

// startToRecord returns what checkpoints and handovers say for a log start. While kaas-lost lacks the
// loss that has led to it, they keep the earlier start, so that the next recovery finds the loss again.
func (p *Partition) startToRecord(start int64) int64 {
	if r := p.unnotedLoss.Load(); r != nil && start == r.To {
		return r.From
	}
	return start
}

// retryLostNote writes what the disk had no room for when the log was opened.
func (p *Partition) retryLostNote() {
	r := p.unnotedLoss.Load()
	if r == nil {
		return
	}
	p.headMu.Lock()
	defer p.headMu.Unlock()
	if p.Err() != nil {
		return
	}
	if err := checkpoint.NoteLost(p.store.fs, p.path(), r.From, r.To); err != nil {
		p.store.logger.Warn("a loss is not recorded yet; retrying", "dir", p.path(), "error", err)
		return
	}
	p.unnotedLoss.Store(nil)
}

// deleteLost lets a DeleteRecords reach the lost records that a mirror has kept, also if the log
// start is beyond them already.
func (p *Partition) deleteLost(before int64) error {
	p.headMu.Lock()
	defer p.headMu.Unlock()
	lost, err := p.readLost()
	if err != nil {
		return err
	}
	if wanted := lost.Wanted(p.logStart.Load()); len(wanted) == 0 || before <= wanted[0].From {
		return nil
	}
	lost.DeletedTo = before
	if err := lost.Write(p.store.fs, p.path()); err != nil {
		return p.wrap(fmt.Errorf("%w: %w", ErrStorage, err))
	}
	if err := p.store.fence.Confirm(); err != nil {
		return p.wrap(err)
	}
	return nil
}
