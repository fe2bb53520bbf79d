package partition

import "kaas/internal/contain"

// LeaderEpoch is the newest epoch that the log knows, and 0 for a new log. In a mirrored log it is
// the serving epoch.
func (l *Log) LeaderEpoch() int32 { return l.leaderEpoch.Load() }

// Epochs is a log's table of leader epochs.
type Epochs struct{ log *Log }

// Epochs returns that table.
func (l *Log) Epochs() Epochs { return Epochs{l} }

// EndOffset answers OffsetForLeaderEpoch with the largest epoch up to the given one and its
// end, or with the epoch itself and the start of the first one. It returns -1, -1 for -1 and for an
// epoch of the future. It never waits for the volume.
func (e Epochs) EndOffset(epoch int32) (epochFound int32, endOffset int64) {
	l := e.log
	if !l.lockNoWait() {
		epochs := l.epochsCopy.Load().Clone()
		epochs.TruncateStart(l.LogStartOffset())
		return l.Mirror().endOfEpoch(epochs, epoch, l.LeaderEpoch(), l.LogEndOffset())
	}
	l.markLocked()
	defer l.mu.Unlock()
	return l.Mirror().endOfEpoch(&l.epochs, epoch, l.LeaderEpoch(), l.LogEndOffset())
}

// Raise lets an epoch above LeaderEpoch begin at the log end. Appends in older ones are
// refused from then on. A crash forgets an epoch without records, so raise it again after a start.
func (e Epochs) Raise(epoch int32) {
	defer contain.Fatal()
	l := e.log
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

// BeginServing enters LeaderEpoch into the table of a copy that is being promoted.
func (e Epochs) BeginServing() {
	l := e.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noteEpoch(l.leaderEpoch.Load())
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
