package assignment

import (
	"errors"
	"math/rand/v2"
	"time"

	"kaas/internal/vfs"
)

const (
	// assignmentPoll is how often a broker without a proxy reads the head of the log. It bounds how
	// long brokers disagree about leaders.
	assignmentPoll = 50 * time.Millisecond
	// assignmentHurriedPoll replaces it while a broker waits for a partition.
	assignmentHurriedPoll = 3 * time.Millisecond
	// assignmentListInterval is how often a broker lists the log for entries that its head lacks.
	assignmentListInterval = time.Second
	// assignmentQuietPoll and assignmentQuietList apply while all brokers announce their appends.
	// They find those of tools, and those whose announcement was lost.
	assignmentQuietPoll = time.Second
	assignmentQuietList = 30 * time.Second
	// assignmentPruneDelay is how long old entries stay for the sake of a dead broker.
	assignmentPruneDelay = 2 * time.Minute
)

// pollInterval returns the time from the last poll to the next.
func (l *FileLog) pollInterval() time.Duration {
	switch {
	case l.hearsFromAll():
		return assignmentQuietPoll
	case l.hurried.Load() > 0:
		return assignmentHurriedPoll
	}
	return assignmentPoll
}

func (l *FileLog) listingIsDue() bool {
	if l.hearsFromAll() && !l.files.reserveIsShort {
		return time.Since(l.listed) >= assignmentQuietList
	}
	return time.Since(l.listed) >= assignmentListInterval
}

func (l *FileLog) poll(thorough bool) {
	f := &l.files
	f.unshared = l.hearsFromAll()
	var err error
	if thorough {
		l.listed = time.Now()
		err = f.closeHead() // in case somebody has removed the file
	}
	err = errors.Join(err, f.catchUp(thorough))
	l.polled = time.Now()
	l.publishState()
	if err != nil {
		l.warnings.Warn(f.logger, "cannot read the assignment log; this broker's metadata may be out of date", "error", err)
		return
	}
	l.server.answerWatches(proxyWatchWait)
	if l.server.recallDue {
		l.server.recallDue = false
		f.recall()
	}
	// Brokers that refill at the same time rename onto the same names, which stalls CephFS.
	if thorough && (f.reserveIsShort || l.isProxy(f.state)) {
		if err := f.refill(); err != nil {
			f.logger.Debug("cannot refill the reserve of the assignment log", "error", err)
		}
	}
}

// recall changes the directory and its head, which makes the server take back what other clients
// have cached of them. It is done while those clients are alive, so that no later append has to.
func (f *files) recall() {
	if f.volume.Local {
		return
	}
	f.writeHead()
	name := f.path(temporaryName(f.last.number+1, rand.Uint64()))
	err := f.volume.WriteSynced(name, vfs.Create|vfs.Exclusive, nil)
	err = errors.Join(err, f.volume.Remove(name), f.volume.FS.SyncDir(f.dir))
	if err != nil {
		f.logger.Debug("other nodes may keep the assignment log in their caches", "error", err)
	}
}

// pruneIfDue removes old entries after this broker has written a snapshot. That waits while a dead
// broker is listed: its node may have read them, and their removal would hang until it is evicted.
func (l *FileLog) pruneIfDue() {
	f := &l.files
	if l.pruneDue.IsZero() || l.client.active {
		return
	}
	for _, incarnation := range f.state.Incarnations {
		mayHang := incarnation.Phase == Dead && l.peers != nil && !f.volume.Local
		if mayHang && time.Since(l.pruneDue) < assignmentPruneDelay {
			return
		}
	}
	l.pruneDue = time.Time{}
	if err := f.prune(); err != nil {
		l.warnings.Warn(f.logger, "cannot remove old entries of the assignment log", "error", err)
	}
}
