package tier

import (
	"kaas/internal/contain"
	"kaas/logstore/partition"
	"kaas/logstore/remote"
	"kaas/logstore/remotelog"
)

// RemoteLost says why the records before the first local segment cannot be read until RebuildRemote
// is called. It is nil if there are none, or if they can.
func (e *Evictor) RemoteLost() error { return e.log.Remote().Lost() }

// RebuildRemote replaces a lost kaas-remote by a file that was made from a committed manifest. That
// must cover the log from its own start, or the log's if that is higher, to the first local segment.
func (e *Evictor) RebuildRemote(file *remotelog.File) error {
	defer contain.Fatal()
	l := e.log
	edit := l.BeginEditAnyway()
	defer edit.End()
	all := l.Segments().All // before Err, so that it is not empty
	if err := l.Err(); err != nil || l.Remote().Lost() == nil {
		return err
	}
	file = file.From(l.LogStartOffset())
	start, err := remote.CheckRebuilt(file, l.TopicID, all[0].BaseOffset)
	if err != nil {
		return l.Wrap(err)
	}
	if err := remotelog.Write(l.Env.FS, l.Path(), file); err != nil {
		return l.Wrap(partition.StorageError(err))
	}
	edit.AdvanceStart(start)
	edit.SetRemote(remote.NewList(file, nil))
	l.Logger().Info("list of remote segments rebuilt from the bucket",
		"segments", len(file.Segments), "logStartOffset", start)
	return nil
}

// Relocate points the remote segments to the objects that a committed manifest has for them. A
// segment may have been uploaded again while it was evicted, and its earlier object is deleted in
// time. Call SetArchived with the same manifest first, so that no later eviction records that one.
func (e *Evictor) Relocate(archived []remotelog.Segment) error {
	defer contain.Fatal()
	l := e.log
	edit, err := l.BeginEdit()
	if err != nil {
		return err
	}
	defer edit.End()
	if l.Remote() == nil {
		return nil
	}
	file, moved := l.Remote().Relocated(archived)
	if moved == 0 {
		return nil
	}
	if err := remotelog.Write(l.Env.FS, l.Path(), file); err != nil {
		return l.Wrap(partition.StorageError(err))
	}
	edit.SetRemote(remote.NewList(file, nil))
	l.Logger().Info("remote segments are read from their newer objects", "segments", moved)
	return nil
}
