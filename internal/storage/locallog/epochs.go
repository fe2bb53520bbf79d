package locallog

import "kaas/internal/base/contain"

// LeaderEpoch is the newest epoch that the log knows, and 0 for a new log. In a mirrored log it is
// the serving epoch.
func (l *Log) LeaderEpoch() int32 { return l.leaderEpoch.Load() }

// EndOffsetForEpoch answers OffsetForLeaderEpoch with the largest epoch up to the given one and its
// end, or with the epoch itself and the start of the first one. It returns -1, -1 for -1 and for an
// epoch of the future. It never waits for the volume.
func (l *Log) EndOffsetForEpoch(epoch int32) (epochFound int32, endOffset int64) {
	if !l.lockNoWait() {
		epochs := l.epochsCopy.Load().Clone()
		epochs.TruncateStart(l.LogStartOffset())
		return l.Mirror().endOfEpoch(epochs, epoch, l.LeaderEpoch(), l.LogEndOffset())
	}
	l.markLocked()
	defer l.mu.Unlock()
	return l.Mirror().endOfEpoch(&l.epochs, epoch, l.LeaderEpoch(), l.LogEndOffset())
}

// RaiseLeaderEpoch lets an epoch above LeaderEpoch begin at the log end. Appends in older ones are
// refused from then on. A crash forgets an epoch without records, so raise it again after a start.
func (l *Log) RaiseLeaderEpoch(epoch int32) {
	defer contain.Fatal()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case epoch <= l.leaderEpoch.Load():
	case l.Mirror().Following(): // its table has only copied epochs
		l.leaderEpoch.Store(epoch)
	default:
		l.noteEpoch(epoch)
	}
}

// noteEpoch lets a leader epoch begin at the log end, unless the table has it.
//
// +checklocks:l.mu
func (l *Log) noteEpoch(epoch int32) {
	if epoch > l.epochs.Latest() {
		l.epochs.Assign(epoch, l.LogEndOffset())
		l.leaderEpoch.Store(max(epoch, l.leaderEpoch.Load())) // a copied epoch is below the serving one
		l.epochsCopy.Store(l.epochs.Clone())
	}
	l.epochNoted = epoch + 1
}
