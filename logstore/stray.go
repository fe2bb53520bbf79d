package logstore

import (
	"fmt"
	"path/filepath"

	"kaas/logstore/checkpoint"
	"kaas/logstore/commit"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
)

// setStray sets p aside with all that it needs to come back by itself: its files are synced and what the commit journal holds
// of it means nothing any more, so that a later start does not write it over what was done to the files since; and what
// the checkpoints say of it goes with it. An error before the rename leaves p as it is. Caller: exclusive.
func (s *Store) setStray(p *Partition) (aside string, err error) {
	s.mover.Cancel(&p.Log)
	p.Pause(true)
	if err = p.Files().SyncAll(); err == nil {
		err = p.logDir().Commits.Forget(commit.AllSegments, p.Commits())
	}
	if err == nil {
		err = partition.RecordStart(&p.Log, p.LogStartOffset())
	}
	if err != nil {
		p.Pause(false)
		return "", p.Wrap(fmt.Errorf("%w: it can't be set aside: %w", ErrStorage, err))
	}
	if err = writeHandover(&p.Log); err != nil {
		err = writeHandoverBounds(&p.Log)
	}
	if err != nil { // a full disk must not keep a topic out of the trash
		s.logger.Warn("cannot record the end of a partition that is set aside: damage to its last batch would pass for an unfinished write", "dir", p.Path(), "error", err)
	}
	asides, errs := s.setAside(layout.StrayDirSuffix, p)
	if aside, err = asides[0], errs[0]; err == nil {
		s.strays.Add(p.logDir().Dir, filepath.Base(aside))
	}
	return aside, err
}

// unstray brings back the directory of this topic id that was set aside; nil: there is none. The rename is the one step that
// counts: before it the directory is as it was, after it a start finds the partition at its place. Caller: exclusive.
func (s *Store) unstray(key checkpoint.Key, topicID [16]byte, c Config) (*Partition, error) {
	failed := func(err error) error {
		return fmt.Errorf("%s-%d: %w: its set-aside directory cannot be restored: %w", key.Topic, key.Partition, ErrStorage, err)
	}
	found, err := s.strays.Find(s.fs, key, topicID)
	switch {
	case err != nil:
		return nil, failed(err)
	case len(found) == 0:
		return nil, nil
	case len(found) > 1:
		return nil, failed(fmt.Errorf("%s and %s both hold this partition; move one away", found[0].Path, found[1].Path))
	}
	d := s.dirOf(found[0].Dir)
	s.mu.Lock()
	stale := d.stale[key]
	s.mu.Unlock()
	if stale { // what the checkpoint files say is about another log of the name
		if err := s.writeCheckpoints(d, nil); err != nil {
			return nil, failed(err)
		}
	}
	st, err := d.StateOfStray(key, found[0].Path)
	if err != nil {
		return nil, failed(err)
	}
	path := filepath.Join(d.path, layout.PartitionDir(key.Topic, key.Partition))
	if err := s.fs.Rename(found[0].Path, path); err != nil {
		return nil, failed(err)
	}
	s.strays.Remove(found[0])
	p := s.newPartition(d, key, path)
	p.SetConfig(c)
	err = d.Sync()
	if err == nil {
		_, _, err = d.opener.Open(&p.Log, recovery.AtStart, st.Known(key, d.UsedByKafka))
	}
	if err != nil { // tried again by retryBroken
		err = failed(err)
		s.mu.Lock()
		s.broken[key] = &brokenDir{err, d, path, st}
		s.mu.Unlock()
		return nil, err
	}
	s.mu.Lock()
	s.publish(key, p)
	s.mu.Unlock()
	p.enlist()
	s.logger.Info("a partition that was set aside is restored", "dir", path, "was", found[0].Path, "startOffset", p.LogStartOffset(), "endOffset", p.LogEndOffset())
	return p, nil
}

// settleDouble sets aside that of two directories of a partition that is of another topic id: its topic was deleted and made
// anew while the log directory was missing. Caller: exclusive.
func (s *Store) settleDouble(key checkpoint.Key, topicID [16]byte) error {
	s.mu.Lock()
	b, p := s.broken[key], s.Get(key.Topic, key.Partition)
	s.mu.Unlock()
	if b == nil || p == nil {
		return nil
	}
	id, err := checkpoint.ReadPartitionMetadata(s.fs, b.path)
	if err != nil || (id == topicID) == (p.TopicID == topicID) {
		return nil // retryBroken says what is wrong
	}
	other := p
	if p.TopicID == topicID {
		s.mu.Lock()
		s.publish(key, nil)
		s.mu.Unlock()
		s.openPartition(b.dir, key, b.path, b.st)
		other = s.Get(key.Topic, key.Partition)
	}
	if other != nil {
		s.logger.Warn("a partition is in two log directories: that of another topic id is set aside", "dir", other.Path(), "found", checkpoint.UUIDString(other.TopicID), "wanted", checkpoint.UUIDString(topicID))
		_, err = s.setStray(other)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.TopicID == topicID {
		s.publish(key, p)
	}
	if err != nil {
		s.broken[key] = &brokenDir{err, b.dir, b.path, b.st}
	}
	return err
}

// removeIfEmpty removes p if it is empty and a directory of the topic id was set aside. A crash
// during its creation has left p without an id. Caller: exclusive.
func (s *Store) removeIfEmpty(p *Partition, topicID [16]byte) (went bool, err error) {
	if p.LogEndOffset() > 0 {
		return false, nil
	}
	found, err := s.strays.Find(s.fs, p.Key(), topicID)
	if err != nil {
		return false, p.Wrap(fmt.Errorf("%w: %w", ErrStorage, err))
	}
	if len(found) == 0 {
		return false, nil
	}
	err = s.remove(p)[0]
	return err == nil, err
}

func (s *Store) dirOf(v *volume.Dir) *logDir {
	for _, d := range s.dirs {
		if d.Dir == v {
			return d
		}
	}
	panic("BUG: a directory of no log directory: " + v.Path)
}
