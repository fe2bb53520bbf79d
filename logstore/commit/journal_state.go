package commit

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"kaas/internal/vfs"
	"kaas/logstore/journal"
)

// JournalState is the state of a pipeline's journal. Unless it is Ready, logs sync their own files.
type JournalState uint8

const (
	// JournalMissing means that the next commit has a journal made.
	JournalMissing JournalState = iota
	// JournalReady means that rounds write to it.
	JournalReady
	// JournalFailed means that a write failed or its files were removed. It is replaced once no log needs it.
	JournalFailed
	// JournalOff means that the volume gets no journal, that a start has kept one, or that the store stops.
	JournalOff
)

const (
	// The pauses after a failure to create a journal, and to remove one.
	createRetry = 30 * time.Second
	removeRetry = time.Second
	// createdBytes is the size with which the halves are created. Their growth to firstHalfBytes is
	// the first measurement of the volume's bandwidth.
	createdBytes = 64 << 10
)

var errRemoved = errors.New("its files were removed while it was in use")

// leavesLogsIntact reports whether a failed write of the journal says nothing about the logs, which
// are then synced themselves. On a copy-on-write file system, overwriting the journal needs free
// space, while the logs got theirs when they were appended to.
func leavesLogsIntact(err error) bool {
	return errors.Is(err, errRemoved) || errors.Is(err, journal.ErrWitness) || vfs.IsFull(err)
}

// ready reports whether there is a journal, and otherwise starts the work that leads to one.
//
// +checklocks:v.turn
func (v *Pipeline) ready() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.state == JournalReady:
		return true
	case v.busy || v.Clock() < v.retryAt:
	case v.state == JournalMissing:
		v.startWorker(v.create)
	case v.state == JournalFailed:
		v.startWorker(v.retireInBackground)
	}
	v.space.state.Store(noJournal)
	return false
}

func (v *Pipeline) create() {
	j, err := v.createFiles()
	v.mu.Lock()
	if err != nil {
		v.retryAt = v.Clock() + createRetry
		v.mu.Unlock()
		v.Logger.Warn("no commit journal: each partition's files are synced", "dir", v.Dir, "error", err)
		return
	}
	v.state, v.journal, v.lastBlock = JournalReady, j, 0
	v.active = activeHalf{since: v.Clock(), dueBytes: j.Size(0)}
	v.mu.Unlock()
	v.checkSpace(0) // not earlier: a round that finds no journal turns buffering off
}

func (v *Pipeline) createFiles() (*journal.Journal, error) {
	size := min(firstHalfBytes, v.HalfBytes)
	fsys := v.FS
	if vfs.NetworkType(v.Dir) == "FUSE" {
		fsys = cachedFS{fsys}
	}
	j, err := journal.Create(fsys, v.Dir, min(size, createdBytes), rand.Uint64()|1)
	if err != nil {
		return nil, err
	}
	if err := j.Mark(); err != nil {
		return nil, errors.Join(err, j.Remove())
	}
	if size <= createdBytes {
		return j, nil
	}
	for half := range journal.Names {
		if err := v.growAtOnce(j, half, size-createdBytes); err != nil {
			return nil, errors.Join(err, j.Remove())
		}
	}
	return j, nil
}

// cachedFS opens files without O_DIRECT. FUSE cuts a write into pieces of 128 KiB, and a direct one
// waits for the server after each. From the client's cache, the sync sends a block as a whole.
type cachedFS struct{ vfs.FS }

func (c cachedFS) OpenFile(name string, flags vfs.Flag) (vfs.File, error) {
	return c.FS.OpenFile(name, flags&^vfs.Direct)
}

// CloseFailed closes the files of a journal that has failed, before a recovery reads them. Some
// volumes repeat the error to every descriptor until then.
func (v *Pipeline) CloseFailed() {
	v.takeTurn()
	defer v.turn.Unlock()
	v.mu.Lock()
	unused := v.state == JournalFailed && !v.busy
	v.mu.Unlock()
	if !unused {
		return
	}
	if err := v.journal.Close(); err != nil { // each block that counts was synced
		v.Logger.Debug("close of a failed commit journal", "dir", v.Dir, "error", err)
	}
}

// Retire removes a journal that has failed, and does nothing otherwise. No log of its last block
// may serve before that, because a start would write the block over what was appended since.
func (v *Pipeline) Retire() error { return v.retire(false) }

func (v *Pipeline) retire(byWorker bool) error {
	if v.Status().State == JournalFailed {
		for _, d := range v.needed(0, 1) {
			v.background.writeBackWhole(d.log)
		}
	}
	v.takeTurn()
	defer v.turn.Unlock()
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.state != JournalFailed:
		return nil
	case v.busy && !byWorker: // it may be writing to the files
		return errors.New("the commit journal failed and is still being written back")
	case !v.free(0) || !v.free(1):
		return errors.New("the commit journal failed, and a partition is not recovered from it yet")
	}
	if err := v.journal.Remove(); err != nil {
		return fmt.Errorf("the commit journal failed and can't be removed: %w", err)
	}
	if byWorker && !errors.Is(v.failure, errRemoved) {
		v.retryAt = v.Clock() + createRetry
	}
	v.state, v.journal, v.failure = JournalMissing, nil, nil
	v.Logger.Info("commit journal removed after its failure", "dir", v.Dir)
	return nil
}

// retireInBackground is for failures that took no log offline, so that no recovery calls Retire.
func (v *Pipeline) retireInBackground() {
	err := v.retire(true)
	if err == nil {
		return
	}
	v.Logger.Warn("commit journal not yet replaced", "dir", v.Dir, "error", err)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.retryAt = v.Clock() + removeRetry
}

// Hurry ends the pauses of background work for good, because the store stops.
func (v *Pipeline) Hurry() { v.stopping.Store(true) }

// Stop ends the background work and closes the journal. With remove, all logs are synced and the
// journal is removed. No commit may run any more.
func (v *Pipeline) Stop(remove bool) error {
	v.Hurry()
	v.workers.Wait()
	v.space.stop()
	v.Tails.Stop()
	if kept := v.keptJournal(); kept != nil {
		if remove && len(v.keptFor) > 0 {
			return kept.Remove()
		}
		return kept.Close()
	}
	v.mu.Lock()
	j, failure := v.journal, v.failure
	needed := v.state == JournalFailed && (!v.free(0) || !v.free(1))
	v.state, v.journal = JournalOff, nil
	v.mu.Unlock()
	switch {
	case j == nil:
		return nil
	case remove && needed:
		err := fmt.Errorf("the commit journal of %s failed, and holds records that are in no log; "+
			"the next start recovers them: %w", v.Dir, failure)
		return errors.Join(err, j.Close())
	case remove:
		return j.Remove()
	}
	return j.Close()
}
