package partition

// idleCheckSegments of a log are looked at while its appends wait, which takes 20 µs.
const idleCheckSegments = 256

// CloseIdle closes the files of sealed segments that were not read since the last call. With force
// it closes those that nobody is reading, until the store has few enough files open.
//
// It skips a log that is being edited or whose append is blocked, since they may wait for a disk.
//
// +checklocksignore: it does not know TryLock.
func (f Files) CloseIdle(force bool) {
	l := f.log
	if len(l.Segments().All) < 2 || !l.editMu.TryLock() {
		return
	}
	edit := Edit{l}
	defer edit.End()
	for at, more := 0, true; more && !(force && l.Env.Segments.Cache.Enough()); at += idleCheckSegments {
		more = edit.closeIdleFrom(at, force)
		l.Env.Segments.Cache.CloseObsolete()
	}
}

func (e Edit) closeIdleFrom(at int, force bool) (more bool) {
	l := e.log
	if !l.lockUnlessBlocked() {
		return false
	}
	l.markLocked()
	defer l.mu.Unlock()
	all := l.Segments().All
	to := min(at+idleCheckSegments, len(all)-1)
	if at >= to {
		return false
	}
	if all[to-1].Unsynced { // with flush.messages above 1, nothing else may ever sync it
		l.Env.Committer.Enqueue(&l.commits.Task)
	}
	l.segments.closeIdle(at, to, force)
	return to < len(all)-1
}
