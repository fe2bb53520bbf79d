package logstore

import (
	"kaas/internal/base/contain"
	"kaas/internal/storage/commit"
	"kaas/logstore/groupcommit"
)

// syncFiles syncs the files up to the log end. It is a commit of the partition, and what lets the journal forget it.
// On a full volume it may leave out the active segment. Caller: no lock.
func (p *Partition) syncFiles() {
	defer contain.Fatal()
	p.endCommit(p.end.Sync())
}

// syncAll is syncFiles that fails unless the files then have all that was appended before.
func (p *Partition) syncAll() error {
	end, openCount := p.end.Offset(), p.OpenCount()
	p.syncFiles()
	if err := p.Err(); err != nil || p.end.Synced() >= end {
		return err
	}
	if p.OpenCount() != openCount {
		return p.wrap(errReopened)
	}
	return p.wrap(errNotInFiles)
}

// endCommit announces the result of a commit. Caller: no lock.
func (p *Partition) endCommit(result commit.Result) {
	if result.Err != nil {
		// The kernel may have dropped the dirty pages and reports the error once: a second fdatasync would succeed
		// without having written them. Only a recovery from disk tells what is left.
		p.fail(result.Err)
	}
	p.announce(result.Waiters, result.Moved)
}

// announce tells who waited for a commit. Caller: no lock.
func (p *Partition) announce(waiters *Waiter, moved bool) {
	groupcommit.Complete(waiters, nil)
	if l := p.store.options.Listener; l != nil && moved {
		l.Advanced(p)
	}
}

// WhenCommitted calls w.Done once, when every offset below w.Offset is committed by the flush policy or the partition
// failed; possibly before it returns. Set w.OpenCount before acknowledging records; see OpenCount.
func (p *Partition) WhenCommitted(w *Waiter) {
	defer contain.Fatal()
	if !p.lockNoWait() {
		p.addWaiterLater(w)
		return
	}
	p.markLocked()
	p.addWaiterAndUnlock(w)
}

// +checklocksrelease:p.mu
func (p *Partition) addWaiterAndUnlock(w *Waiter) {
	var err error
	if f := p.failure.Load(); f != nil {
		err = *f
	} else if w.OpenCount != 0 && w.OpenCount != p.OpenCount() {
		err = p.wrap(errReopened)
	} else if p.end.Await(w) {
		p.mu.Unlock()
		return
	}
	p.mu.Unlock()
	w.Done(w, err)
}
