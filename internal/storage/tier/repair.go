package tier

import (
	"kaas/internal/base/contain"
	"kaas/internal/base/remotelog"
	"kaas/internal/storage/locallog"
	"kaas/internal/storage/remote"
)

// Rebuild replaces a lost kaas-remote by a file that was made from a committed manifest.
func Rebuild(l *locallog.Log, file *remotelog.File) error {
	defer contain.Fatal()
	edit := l.BeginEditAnyway()
	defer edit.End()
	all := l.Segments().All // before Err, so that it is not empty
	if err := l.Err(); err != nil || l.Remote().Lost() == nil {
		return err
	}
	file = file.From(l.Start())
	start, err := remote.CheckRebuilt(file, l.TopicID, all[0].BaseOffset)
	if err != nil {
		return l.Wrap(err)
	}
	if err := remotelog.Write(l.Env.FS, l.Path(), file); err != nil {
		return l.Wrap(locallog.StorageError(err))
	}
	edit.AdvanceStart(start)
	edit.SetRemote(remote.NewList(file, nil))
	l.Logger().Info("list of remote segments rebuilt from the bucket",
		"segments", len(file.Segments), "logStartOffset", start)
	return nil
}

// Relocate points the remote segments to the objects that a committed manifest has for them.
func Relocate(l *locallog.Log, archived []remotelog.Segment) error {
	defer contain.Fatal()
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
		return l.Wrap(locallog.StorageError(err))
	}
	edit.SetRemote(remote.NewList(file, nil))
	l.Logger().Info("remote segments are read from their newer objects", "segments", moved)
	return nil
}
