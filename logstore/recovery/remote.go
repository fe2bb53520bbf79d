package recovery

import (
	"cmp"
	"errors"
	"slices"

	"kaas/internal/base/remotelog"
	"kaas/internal/base/vfs"
	"kaas/logstore/index"
)

// loadRemote reads the remote segments. If their list is lost, the local part of the log is served all the same.
func (t *Task) loadRemote() (err error) {
	if !t.plan.Tiered {
		return nil
	}
	t.log.Remote, err = t.plan.ReadRemote()
	if errors.Is(err, ErrRemoteLost) {
		t.log.RemoteLost = err
		t.Logger.Error("records before the first local segment cannot be read", "dir", t.Dir, "reason", err, "remedy", RemoteAdvice)
	} else if err != nil {
		return err
	} else if t.log.Remote == nil {
		return remotelog.Remove(t.FS, t.Dir)
	}
	if err = remotelog.Guard(t.FS, t.Dir); vfs.IsFull(err) {
		t.Logger.Warn("the guard of the remote segments is missing and was not written; retrying at the next eviction", "dir", t.Dir, "error", err)
		return nil
	}
	return err
}

// loadRemoteEpochs begins lost leader epochs with those of the remote segments.
func (t *Task) loadRemoteEpochs() (err error) {
	if t.epochLost && t.plan.Tiered {
		_, t.log.Epochs, err = t.plan.RemoteState()
		t.log.Epochs.TruncateStart(t.log.LogStart)
		t.log.Epochs.Dirty = true
	}
	return err
}

// continueRemote lets a replay without a snapshot begin with the producer state at the end of the remote segments.
func (t *Task) continueRemote() error {
	if t.used >= 0 {
		return nil
	}
	states, _, err := t.plan.RemoteState()
	if states != nil {
		t.useProducers(states)
	}
	return err
}

// keepRemoteBegins takes the transactions that began in a remote segment from the intact index of a segment. A
// replay that had no producer state to begin with has missed their first records, which would become readable.
func (t *Task) keepRemoteBegins(replayed, indexed []index.AbortedTxn) []index.AbortedTxn {
	for _, a := range indexed {
		if !t.plan.Tiered || a.ProducerID < 0 || a.FirstOffset >= t.log.Segments[0].BaseOffset || a.LastOffset >= t.log.EndOffset {
			continue
		}
		if i, found := slices.BinarySearchFunc(replayed, a, func(a, b index.AbortedTxn) int { return cmp.Compare(a.LastOffset, b.LastOffset) }); found {
			replayed[i] = a
		} else {
			replayed = slices.Insert(replayed, i, a)
		}
	}
	return replayed
}
