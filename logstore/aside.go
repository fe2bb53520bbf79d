package logstore

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"kaas/internal/contain"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// SetAside closes one partition of this topic id and renames its directory to *-stray. Ensure brings it back.
// A directory with another topic id is not touched.
func (s *Store) SetAside(topic string, topicID [16]byte, partition int32) error {
	defer contain.Fatal()
	key := checkpoint.Key{Topic: topic, Partition: partition}
	done, err := s.exclusive(key)
	if err != nil {
		return err
	}
	defer done()
	s.known.Forget(key)
	if p := s.Get(topic, partition); p != nil && p.TopicID == topicID {
		_, err = s.setStray(p)
	}
	return err
}

// AsidePath returns a directory that was set aside for the first partition of a topic of this name, or "".
func (s *Store) AsidePath(topic string) string {
	return s.strays.First(s.fs, checkpoint.Key{Topic: topic})
}

// Locate returns the log directories that hold the first partitions of this topic id, open or set aside.
func (s *Store) Locate(topic string, topicID [16]byte, partitions int32) (dirs []string, err error) {
	for partition := range partitions {
		found, err := s.locate(checkpoint.Key{Topic: topic, Partition: partition}, topicID)
		if err != nil {
			return nil, err
		}
		dirs = append(dirs, found...)
	}
	slices.Sort(dirs)
	return slices.Compact(dirs), nil
}

// Absent returns those of the first partitions of this topic id that are neither open nor set aside.
func (s *Store) Absent(topic string, topicID [16]byte, partitions int32) (absent []int32, err error) {
	for partition := range partitions {
		dirs, err := s.locate(checkpoint.Key{Topic: topic, Partition: partition}, topicID)
		if err != nil {
			return nil, err
		}
		if len(dirs) == 0 {
			absent = append(absent, partition)
		}
	}
	return absent, nil
}

func (s *Store) locate(key checkpoint.Key, topicID [16]byte) (dirs []string, err error) {
	done, err := s.exclusive(key) // while it is renamed, a partition is neither open nor set aside
	if err != nil {
		return nil, err
	}
	defer done()
	if p := s.Get(key.Topic, key.Partition); p != nil && p.TopicID == topicID {
		dirs = append(dirs, p.Dir().Path)
	}
	found, err := s.strays.Find(s.fs, key, topicID)
	for _, stray := range found {
		dirs = append(dirs, stray.Dir.Path)
	}
	return dirs, err
}

// Purge deletes one partition of this topic id, open or set aside. A directory with another topic id is not
// touched. The space is freed in the background, as after Delete.
func (s *Store) Purge(topic string, topicID [16]byte, partition int32) error {
	defer contain.Fatal()
	key := checkpoint.Key{Topic: topic, Partition: partition}
	done, err := s.exclusive(key)
	if err != nil {
		return err
	}
	defer done()
	s.notePurged(topicID)
	if p := s.Get(topic, partition); p != nil && p.TopicID == topicID {
		if err := s.remove(p)[0]; err != nil {
			return err
		}
	}
	found, err := s.strays.Find(s.fs, key, topicID)
	for _, stray := range found {
		// The rename comes first, so that a crash cannot leave half a partition that Ensure would bring back.
		deleted := filepath.Join(stray.Dir.Path, layout.AsideDir(topic, partition, checkpoint.RandomUUID(), layout.DeleteDirSuffix))
		if renameErr := s.fs.Rename(stray.Path, deleted); renameErr != nil {
			err = errors.Join(err, renameErr)
			continue
		}
		s.strays.Remove(stray)
		err = errors.Join(err, stray.Dir.Sync())
		s.janitor.Remove(deleted)
	}
	if s.Shared() { // the other brokers take a success to mean that the id is free
		err = errors.Join(err, s.finishDeletions(func(p *Partition) bool { return p.TopicID == topicID && p.ID == partition }))
	}
	if err != nil {
		return fmt.Errorf("%s-%d: %w: %w", topic, partition, ErrStorage, err)
	}
	return nil
}

// TrashDir returns the directory for the entries of the trash, and its file system.
func (s *Store) TrashDir() (vfs.FS, string) {
	return s.fs, filepath.Join(s.known.Home(), layout.TrashName)
}

// RescanAside finds the *-stray directories that another process has put into the home log directory.
func (s *Store) RescanAside() error {
	for _, d := range s.dirs {
		if filepath.Clean(d.path) != filepath.Clean(s.known.Home()) {
			continue
		}
		entries, err := s.fs.List(d.path)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if e.Dir {
				s.strays.Add(d.Dir, e.Name)
			}
		}
	}
	return nil
}
