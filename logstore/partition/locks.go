package partition

import (
	"fmt"
	"time"
)

// Background work for all volumes tries a log's append lock lockTries times, lockPause apart, and
// then skips the log.
const (
	lockTries = 4
	lockPause = 100 * time.Microsecond
)

// lockNoWait takes the append lock unless its holder may be waiting for the volume.
//
// Most holders are done within a microsecond, and waiting for them is much cheaper than leaving the
// work to another goroutine. Blocking appends and edits hold volumeMu too, so a caller with its
// read lock cannot get behind one. The remaining holders only seldom use the volume, such as for the
// first read of an index. That is accepted with one volume, and with several it never waits.
//
// +checklocksignore: whether it returns with the lock depends on its result.
func (l *Log) lockNoWait() bool {
	if l.mu.TryLock() {
		return true
	}
	if l.Env.Segments.SeveralVolumes() || !l.volumeMu.TryRLock() {
		return false
	}
	l.mu.Lock()
	l.volumeMu.RUnlock()
	return true
}

// lockUnlessBlocked is lockNoWait that tries for a moment.
func (l *Log) lockUnlessBlocked() bool {
	for range lockTries {
		if l.lockNoWait() {
			return true
		}
		time.Sleep(lockPause)
	}
	return false
}

// lockOrStalled takes the append lock for a request that occupies a worker. It returns ErrStalled
// when the lock, or the appends of the log directory, have not moved for the volume's patience.
func (l *Log) lockOrStalled() error {
	d := l.Dir()
	for beganMs := l.Env.UpMs(); !l.lockUnlessBlocked(); {
		if d.BlockingAppends() > 0 {
			beganMs = min(beganMs, d.progressMs.Load())
		}
		if l.Env.UpMs()-beganMs >= d.patience().Milliseconds() {
			return fmt.Errorf("%w: a write to %s does not return; is its volume frozen?",
				ErrStalled, d.Path)
		}
	}
	return nil
}

// markLocked tells checklocks that one of the above has succeeded. It compiles to nothing.
//
// +checklocksacquire:l.mu
// +checklocksignore: the caller has taken the lock.
func (l *Log) markLocked() {}
