package recovery

import (
	"cmp"
	"errors"
	"slices"

	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/remotelog"
)

// loadRemote reads the remote segments. If their list is lost, the local part of the log is served all the same.
func (l *draft) loadRemote() (err error) {
	if !l.dir.plan.Tiered {
		return nil
	}
	l.Remote, err = l.dir.plan.ReadRemote()
	if errors.Is(err, ErrRemoteLost) {
		l.RemoteLost = err
		l.dir.logger.Error("records before the first local segment cannot be read",
			"dir", l.dir.path, "reason", err, "remedy", remoteAdvice)
	} else if err != nil {
		return err
	} else if l.Remote == nil {
		return remotelog.Remove(l.dir.fs, l.dir.path)
	}
	if err = remotelog.Guard(l.dir.fs, l.dir.path); vfs.IsFull(err) {
		l.dir.logger.Warn("the guard of the remote segments is missing and was not written; retrying at the next eviction",
			"dir", l.dir.path, "error", err)
		return nil
	}
	return err
}

// loadRemoteEpochs begins lost leader epochs with those of the remote segments.
func (l *draft) loadRemoteEpochs() (err error) {
	if l.epochsLost && l.dir.plan.Tiered {
		_, l.Epochs, err = l.dir.plan.RemoteState()
		l.Epochs.TruncateStart(l.LogStart)
		l.Epochs.Dirty = true
	}
	return err
}

// continueRemote lets a replay without a snapshot begin with the producer state at the end of the remote segments.
func (r *replayer) continueRemote() error {
	if r.snapshots.used >= 0 {
		return nil
	}
	states, _, err := r.dir.plan.RemoteState()
	if states != nil {
		r.useProducers(states)
	}
	return err
}

// keepRemoteBegins takes the transactions that began in a remote segment from the intact index of a segment. A
// replay that had no producer state to begin with has missed their first records, which would become readable.
func (l *draft) keepRemoteBegins(replayed, indexed []index.AbortedTxn) []index.AbortedTxn {
	for _, a := range indexed {
		if !l.dir.plan.Tiered || a.ProducerID < 0 || a.FirstOffset >= l.Segments[0].BaseOffset || a.LastOffset >= l.EndOffset {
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
