package volume

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// Move is one that a stop interrupted before its end: it goes on when it is begun again.
type Move struct {
	Key checkpoint.Key
	To  *Dir
}

// SettleMoves brings to an end what moves a stop interrupted: of two directories of one partition the one with the mark is
// the newer one. A copy that is not complete is unfinished; it is removed if its source is there. complete: no directory is
// missing, so a mark without an older directory means nothing any more.
func SettleMoves(dirs []*Dir, complete bool) (unfinished []Move, remove []string, err error) {
	at := map[string][]*Dir{}
	sources := map[string]bool{} // by futureStem: the name of a copy may shorten the topic
	futures := map[*Dir][]string{}
	for _, d := range dirs {
		entries, err := d.fs.List(d.Path)
		if err != nil {
			return nil, nil, err
		}
		for _, e := range entries {
			if topic, partition, ok := layout.ParsePartitionDir(e.Name); ok && e.Dir {
				at[e.Name] = append(at[e.Name], d)
				sources[futureStem(layout.AsideDir(topic, partition, [16]byte{}, layout.FutureDirSuffix))] = true
			} else if e.Dir && layout.IsAsideDir(e.Name, layout.FutureDirSuffix) {
				futures[d] = append(futures[d], e.Name)
			}
		}
	}
	for d, names := range futures {
		for _, name := range names {
			switch {
			case sources[futureStem(name)]:
				remove = append(remove, filepath.Join(d.Path, name))
				if topic, partition, ok := layout.ParseFutureDir(name); ok {
					unfinished = append(unfinished, Move{checkpoint.Key{Topic: topic, Partition: partition}, d})
				}
			case complete: // otherwise the source may come back
				kept := strings.TrimSuffix(name, layout.FutureDirSuffix) + layout.KeptDirSuffix
				if err := d.rename(name, kept); err != nil {
					return nil, nil, err
				}
				d.logger.Error("the partition of an unfinished move is missing: what was copied is set aside", "setAside", filepath.Join(d.Path, kept))
			}
		}
	}
	for name, in := range at {
		if len(in) == 1 && !complete {
			continue // the older one may be in a directory that comes back
		}
		if err := settleMove(name, in); err != nil {
			return nil, nil, err
		}
	}
	return unfinished, remove, nil
}

func futureStem(name string) string { return name[:strings.LastIndexByte(name, '.')] }

func (d *Dir) rename(from, to string) error {
	if err := d.fs.Rename(filepath.Join(d.Path, from), filepath.Join(d.Path, to)); err != nil {
		return err
	}
	return d.fs.SyncDir(d.Path)
}

func settleMove(name string, dirs []*Dir) error {
	for _, d := range dirs {
		moved := filepath.Join(d.Path, name)
		mark := filepath.Join(moved, layout.MovedName)
		if _, err := d.fs.Stat(mark); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		topic, partition, _ := layout.ParsePartitionDir(name)
		for _, older := range dirs {
			if older == d {
				continue
			}
			source := filepath.Join(older.Path, name)
			if !sameTopic(d.fs, moved, source) {
				continue // the store sets aside the one whose topic is gone
			}
			// The source was served, and took records, if the directory of the copy was missing at a start.
			sourceEnd, sourceErr := recovery.FindEndOffset(d.fs, source)
			movedEnd, movedErr := recovery.FindEndOffset(d.fs, moved)
			if sourceErr != nil || movedErr != nil {
				d.logger.Error("the two directories of an interrupted move cannot be compared: both stay", "dir", moved, "source", source, "error", errors.Join(sourceErr, movedErr))
				return nil
			}
			if sourceEnd > movedEnd {
				kept := layout.AsideDir(topic, partition, checkpoint.RandomUUID(), layout.KeptDirSuffix)
				d.logger.Error("the copy of an interrupted move has fewer records than its source: the source is served", "dir", source, "setAside", filepath.Join(d.Path, kept))
				return d.rename(name, kept)
			}
			if err := d.fs.SyncDir(d.Path); err != nil { // a killed process may have renamed the copy and no more
				return err
			}
			aside := layout.AsideDir(topic, partition, checkpoint.RandomUUID(), layout.DeleteDirSuffix)
			if err := older.rename(name, aside); err != nil {
				return err
			}
			d.logger.Info("finished an interrupted partition move", "dir", moved, "removed", filepath.Join(older.Path, aside))
		}
		return d.fs.Remove(mark)
	}
	return nil
}

// sameTopic is false when an id cannot be read: then nothing is removed.
func sameTopic(fsys vfs.FS, a, b string) bool {
	first, firstErr := checkpoint.ReadPartitionMetadata(fsys, a)
	second, secondErr := checkpoint.ReadPartitionMetadata(fsys, b)
	return firstErr == nil && secondErr == nil && first == second
}
