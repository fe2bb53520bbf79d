package reopen

import (
	"errors"
	"fmt"
	"io/fs"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/producer"
	"kaas/logstore/recovery"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
	"kaas/logstore/volume"
)

// Create durably makes the directory of a new log: first what is in it, then its name. A crash
// leaves no directory, or one without a topic id, which the store gives to the next that asks.
func (o *Opener) Create(l *partition.Log) error {
	fsys := o.Env.FS
	first := segment.NewActive(o.Env.Segments, l.Path(), 0, o.Env.NowMs())
	err := fsys.Mkdir(l.Path())
	if err == nil {
		err = o.createFiles(l, first)
	}
	if err == nil {
		err = o.Dir.Sync()
	}
	if errors.Is(err, fs.ErrExist) {
		return err
	}
	if err != nil {
		return errors.Join(err, fsys.RemoveAll(l.Path())) // nothing was served from it
	}
	return adopt(l, &partition.State{
		Dir:      o.Dir,
		Found:    &recovery.Result{Dir: l.Path(), Producers: producer.New(), CleanedTo: -1},
		Segments: []*segment.Segment{first},
		Writer:   segment.NewWriter(first, 0),
	})
}

func (o *Opener) createFiles(l *partition.Log, first *segment.Segment) error {
	defer o.Dir.Pin(l.Path())()
	f, err := o.Env.FS.OpenFile(first.Path(layout.LogSuffix), vfs.Create)
	if err != nil {
		return err
	}
	// It is opened again at its first use, so that an idle partition holds no descriptor.
	if err := f.Close(); err != nil {
		return err
	}
	return checkpoint.WritePartitionMetadata(o.Env.FS, l.Path(), l.TopicID)
}

// Recreate replaces a directory that the log directory lists and no longer holds. The new log is
// empty, ends at the last offset that is known to have been acknowledged, and goes on behind a gap.
//
// unknownEnd is 0, or the offset that an unlisted log is assumed to have reached.
func (o *Opener) Recreate(l *partition.Log, was volume.Listed, unknownEnd int64) error {
	if err := o.NoteLost(l, l.TopicID, was.LogStart, was.EndOffset); err != nil {
		return err
	}
	err := o.Env.FS.Mkdir(l.Path())
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s was not a directory at the start; restore it and restart, or remove it",
			l.Path())
	}
	if err != nil {
		return err
	}
	if err := o.openEmpty(l, was, unknownEnd); err != nil {
		return errors.Join(err, o.Env.FS.RemoveAll(l.Path())) // nothing was served from it
	}
	return nil
}

func (o *Opener) openEmpty(l *partition.Log, was volume.Listed, unknownEnd int64) error {
	fsys, dir := o.Env.FS, l.Path()
	if was.EndOffset > 0 && l.Config().MirrorFollowing { // without the file it would pass for a local log
		stopped := checkpoint.Mirror{
			Phase:   checkpoint.MirrorFollowing,
			Stopped: "the volume here has lost the copy's directory; " + checkpoint.StoppedCopyAdvice,
		}
		if err := stopped.Write(fsys, dir); err != nil {
			return err
		}
	}
	known := recovery.Known{LogStart: was.EndOffset, CleanedTo: -1}
	if l.Config().RemoteStorage { // a later start would delete its records from the bucket
		if err := remotelog.Guard(fsys, dir); err != nil {
			return err
		}
		known.LogStart = was.LogStart
	}
	// From 0, because the notes of earlier losses have gone with the directory.
	if err := checkpoint.NoteLost(fsys, dir, 0, known.LogStart); err != nil {
		return err
	}
	if err := recovery.NoteGap(fsys, dir, l.Topic); err != nil {
		return err
	}
	if unknownEnd > 0 {
		if err := recovery.StartGapAbove(fsys, dir, unknownEnd); err != nil {
			return err
		}
	}
	first := layout.SegmentFile(dir, was.EndOffset, layout.LogSuffix)
	if err := vfs.WriteFileAtomic(fsys, first, dir, nil); err != nil {
		return err
	}
	if err := checkpoint.WritePartitionMetadata(fsys, dir, l.TopicID); err != nil {
		return err
	}
	if err := o.Dir.Sync(); err != nil {
		return err
	}
	_, _, err := o.Open(l, recovery.AtStart, known)
	return err
}
