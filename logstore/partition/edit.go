package partition

import (
	"errors"
	"slices"

	"kaas/internal/clock"
	"kaas/logstore/remote"
	"kaas/logstore/segment"
)

// Edit is the right to change a log's segment list and its start, and to rename or replace files in
// its directory. The directory keeps its name meanwhile.
//
// Appends go on, so the log may roll. It may also go offline or be closed at any time. The methods
// that change the local segments then return that error, and change nothing.
type Edit struct{ log *Log }

// Log is the log that is being edited.
func (e Edit) Log() *Log { return e.log }

// BeginEdit waits for the running edit. It fails if the log is offline or closed.
func (l *Log) BeginEdit() (Edit, error) {
	edit := l.BeginEditAnyway()
	if err := l.Err(); err != nil {
		edit.End()
		return Edit{}, err
	}
	return edit, nil
}

// BeginEditAnyway is BeginEdit that also accepts an offline or closed log. It serves callers that
// only need the names of the files to stay, too.
//
// +checklocksignore: the result stands for the lock.
func (l *Log) BeginEditAnyway() Edit {
	l.editMu.Lock()
	return Edit{l}
}

// End lets the next edit begin.
//
// +checklocksignore: e stands for the lock.
func (e Edit) End() { e.log.editMu.Unlock() }

// AdvanceStart moves the log start forward to an offset, in memory, and returns the log start.
// The segments below it stay until DropPrefix. It also works on an offline log, whose recovery
// begins at that start.
func (e Edit) AdvanceStart(offset int64) int64 {
	l := e.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.advanceStart(offset)
	return l.start.Load()
}

// +checklocks:l.mu
func (l *Log) advanceStart(offset int64) {
	start := max(offset, l.start.Load())
	l.start.Store(start)
	l.epochs.TruncateStart(start)
}

// DropPrefix takes the first n segments, which are sealed, out of the list. Pass them to Delete.
func (e Edit) DropPrefix(n int) (dropped []*segment.Segment, err error) {
	return e.Evict(n, e.log.Remote())
}

// Evict is DropPrefix for segments that stay readable, because list has them. It publishes that
// list first, so that a reader misses no segment.
func (e Edit) Evict(n int, list *remote.List) (dropped []*segment.Segment, err error) {
	l := e.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return nil, err
	}
	l.remote.Store(list)
	return l.segments.dropPrefix(n), nil
}

// SetRemote replaces the list of remote segments.
func (e Edit) SetRemote(list *remote.List) {
	l := e.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remote.Store(list)
	l.Env.Memory.countSegments(l)
}

// CanReplace returns nil if Replace will take these segments, unless the log fails meanwhile. They
// must be consecutive sealed segments of the list whose index files are written.
func (e Edit) CanReplace(group []*segment.Segment) error {
	l := e.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	all := l.Segments().All
	at := slices.Index(all, group[0])
	if at < 0 || at+len(group) >= len(all) || !slices.Equal(all[at:at+len(group)], group) {
		return errors.New("a segment was deleted during compaction")
	}
	for _, seal := range l.seals {
		if slices.Contains(group, seal.Segment) {
			return errors.New("a segment's indexes are not written yet")
		}
	}
	return nil
}

// Replace puts g in the place of segments that CanReplace has accepted. Pass them to ReleaseLater.
func (e Edit) Replace(group []*segment.Segment, g *segment.Segment) error {
	l := e.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	all := l.Segments().All
	at := slices.Index(all, group[0])
	l.segments.replace(at, at+len(group), g)
	l.end.Replaced(g.BaseOffset, all[at+len(group)].BaseOffset)
	return nil
}

// Delete renames the files of segments that have left the list to *.deleted. They are removed after
// file.delete.delay.ms, when the last reader has finished, or else by the next start.
func (e Edit) Delete(dropped []*segment.Segment) error {
	err := e.log.Env.Fence.Confirm() // after a failure, the file system refuses the renames
	return errors.Join(err, e.deleteFiles(dropped))
}

func (e Edit) deleteFiles(dropped []*segment.Segment) error {
	var errs []error
	for _, g := range dropped {
		errs = append(errs, g.MoveAside(), RemoveSnapshot(e.log, g.BaseOffset))
	}
	e.ReleaseLater(dropped)
	return errors.Join(errs...)
}

// ReleaseLater drops the list's references to segments that have left it, after
// file.delete.delay.ms.
func (e Edit) ReleaseLater(dropped []*segment.Segment) {
	env := e.log.Env
	env.Janitor.DeleteLater(clock.AddMillis(env.UpMs(), e.log.Config().FileDeleteDelayMs), dropped)
}

// Locked is an Edit that also keeps appends out. It is for a decision that the next append could
// make wrong, such as that the active segment has expired. Its holder may read the fields of
// segments that the append lock guards.
type Locked struct{ edit Edit }

// LockAppends waits for the running append. It fails if the log is offline or closed.
//
// +checklocksignore: the result stands for the locks.
func (e Edit) LockAppends() (Locked, error) {
	e.log.volumeMu.Lock()
	e.log.mu.Lock()
	locked := Locked{e}
	if err := e.log.Err(); err != nil {
		locked.Unlock()
		return Locked{}, err
	}
	return locked, nil
}

// Unlock lets appends go on.
//
// +checklocksignore: k stands for the locks.
func (k Locked) Unlock() {
	k.edit.log.mu.Unlock()
	k.edit.log.volumeMu.Unlock()
}

// Paused reports whether the log is about to be moved, released or set aside.
//
// +checklocksignore: k stands for the append lock.
func (k Locked) Paused() bool { return k.edit.log.paused }

// AdmitsRoll reports whether the memory for segments allows one more.
//
// +checklocksignore: k stands for the append lock.
func (k Locked) AdmitsRoll() bool { return k.edit.log.Env.Memory.admitRoll(k.edit.log, 0) }

// Roll seals the active segment, unless it is empty. After an error nothing has changed.
//
// +checklocksignore: k stands for the append lock.
func (k Locked) Roll(nowMs int64) error {
	l := k.edit.log
	if _, err := l.roll(l.LogEndOffset(), segment.Keep, nowMs); err != nil {
		return err
	}
	l.Env.Committer.Enqueue(&l.commits.Task) // makes the new file durable
	return nil
}

// DiscardActive deletes a log's only segment without writing what it has buffered. It is for a
// full volume, where a Roll would wait for the space that only this deletion can free.
//
// The old file is incomplete, so it must be durably gone before a record follows it, and before the
// journal forgets the rest of it. The append lock keeps appends and commits out until then. After a
// crash that leaves both files, the recovery completes the old one or removes the new one.
//
// +checklocksignore: k stands for the append lock.
func (k Locked) DiscardActive(nowMs int64) error {
	l := k.edit.log
	g, err := l.roll(l.LogEndOffset(), segment.Discard, nowMs)
	if err != nil {
		return err
	}
	// The placeholder cannot be acquired, so WriteSeals takes it for a deleted segment. It then writes
	// the producer snapshot, and no index files.
	seal := &l.seals[len(l.seals)-1]
	seal.Segment = &segment.Segment{BaseOffset: seal.Segment.BaseOffset}
	dropped := l.segments.dropPrefix(1)
	l.advanceStart(g.BaseOffset)
	err = errors.Join(k.edit.deleteFiles(dropped), l.Env.FS.SyncDir(l.Path()))
	if err != nil {
		l.end.FailSyncs(err)
	}
	l.Env.Committer.Enqueue(&l.commits.Task) // frees the journal, or takes the log offline
	return err
}
