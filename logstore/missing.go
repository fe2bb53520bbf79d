package logstore

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
)

// Losses is what recoveries found to be lost since the store was opened.
type Losses struct {
	MissingPartitions int64 // partition directories that were gone
	Gaps              int64 // ranges of offsets that were missing from a log
	SetAsideBytes     int64 // bytes that were moved to *.damaged files
}

// Losses sums up all log directories.
func (s *Store) Losses() (sum Losses) {
	for _, d := range s.dirs {
		sum.MissingPartitions += d.Losses.MissingPartitions.Load()
		sum.Gaps += d.Losses.Gaps.Load()
		sum.SetAsideBytes += d.Losses.SetAsideBytes.Load()
	}
	return sum
}

func (p *Partition) listed() volume.Listed {
	start := p.Progress.StartToRecord(p.LogStartOffset())
	return volume.Listed{TopicID: p.TopicID, LogStart: start, EndOffset: p.DurableOffset()}
}

// enlist records in the inventory that p lies in its log directory. A failure only costs evidence
// until the next checkpoint.
func (p *Partition) enlist() {
	d := p.logDir()
	d.checkpointMu.Lock()
	defer d.checkpointMu.Unlock()
	if err := d.Enlist(p.Key(), p.listed()); err != nil {
		p.store.logger.Warn("cannot add a partition to the list of partitions; retrying at the next checkpoint", "dir", p.Path(), "error", err)
	}
}

// delist records durably that partitions are deleted or set aside, so that nobody misses them. Call it when
// they are out of the map and before their directories are renamed.
func (s *Store) delist(keys ...checkpoint.Key) {
	for _, d := range s.dirs {
		var listed []checkpoint.Key
		for _, key := range keys {
			if _, ok := d.Listed(key); ok {
				listed = append(listed, key)
			}
		}
		if len(listed) == 0 {
			continue
		}
		d.checkpointMu.Lock()
		err := d.Delist(listed...)
		d.checkpointMu.Unlock()
		if err == nil {
			err = d.SyncInventory()
		}
		if err != nil { // later lines in the same blocks could be lost too
			d.checkpointMu.Lock()
			err = d.WriteInventory(d.Inventory())
			d.checkpointMu.Unlock()
		}
		if err != nil {
			s.logger.Warn("cannot remove a partition from the list of partitions; retrying at the next checkpoint",
				"dir", d.path, "topic", listed[0].Topic, "partition", listed[0].Partition, "partitions", len(listed), "error", err)
		}
	}
}

// failIfDirectoryIsGone takes a partition offline whose directory was removed while it was written to. Its open
// files would go on taking records that no start finds again.
func failIfDirectoryIsGone(l *partition.Log) bool {
	if l.DurableOffset() == l.Progress.RecoveryPoint.Load() || l.Err() != nil {
		return false
	}
	edit := l.BeginEditAnyway() // a move or a deletion renames the directory under it
	_, err := l.Env.FS.Stat(l.Path())
	edit.End()
	if !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	l.Fail(fmt.Errorf("its directory is missing; put it back, or stop the broker and run kaas doctor --repair --from BACKUP; a restart continues without its records: %w", err))
	return true
}

// writeInventory replaces the inventory of d. Partitions that are missing or cannot be recovered keep
// their lines. Caller: checkpointMu.
//
// +checklocks:d.checkpointMu
func (s *Store) writeInventory(d *logDir, here []*Partition) error {
	entries := map[checkpoint.Key]volume.Listed{}
	for key, l := range d.Inventory() {
		if s.Get(key.Topic, key.Partition) == nil {
			entries[key] = l
		}
	}
	for _, p := range here {
		entries[p.Key()] = p.listed()
	}
	return d.WriteInventory(entries)
}

// enlistLogStarts appends the log starts that have moved. It is for a full disk, where retention goes on
// without a checkpoint and a line mostly still fits into the file's last block. Otherwise the next start
// would report the deleted segments as missing. Caller: checkpointMu.
//
// +checklocks:d.checkpointMu
func (s *Store) enlistLogStarts(d *logDir, here []*Partition) error {
	for _, p := range here {
		key := p.Key()
		if l, listed := d.Listed(key); listed && l.LogStart < p.listed().LogStart {
			if err := d.Enlist(key, p.listed()); err != nil {
				return err
			}
		}
	}
	return nil
}

// noteMissing adds what the commit journal knows of listed partitions that have no directory, before
// the journal is removed: how far they got, and their records.
func (s *Store) noteMissing(d *logDir, st *volume.State, present map[checkpoint.Key]bool) error {
	for key, l := range st.Listed {
		if !present[key] && l.TopicID == [16]byte{} {
			s.known.RememberAccepted()
		}
	}
	for key, l := range st.Listed {
		if present[key] || st.Journal == nil {
			continue
		}
		missing := volume.MissingPartition{FS: s.fs, Logger: s.logger, LogDir: d.path, Key: key, Listed: l}
		bytes, err := missing.KeepJournaled(st.Journal, func(reached volume.Listed) error {
			entries := d.Inventory()
			entries[key] = reached
			return d.WriteInventory(entries)
		})
		if err != nil {
			return err
		}
		d.Losses.SetAsideBytes.Add(bytes)
	}
	return nil
}

// createLog makes the directory of a partition that no log directory lists. One that was given up may
// have had it, and nothing says how far it got there.
func (s *Store) createLog(d *logDir, p *Partition) error {
	if !s.known.MayBeLost(p.Key(), p.TopicID) {
		return d.opener.Create(&p.Log)
	}
	formatted, err := s.fs.Stat(filepath.Join(s.known.Home(), checkpoint.MetaName))
	if err != nil {
		return err
	}
	return d.opener.Recreate(&p.Log, volume.Listed{}, recovery.AssumedEnd(s.nowMs()-formatted.ModifiedMs))
}

// recreateMissing creates a partition again that a log directory lists and no longer holds. Its log is
// empty and starts after the last offset that is known to have been acknowledged. It returns nil for a
// partition that is new. Caller: exclusive.
func (s *Store) recreateMissing(key checkpoint.Key, topicID [16]byte, c Config) (*Partition, error) {
	var d *logDir
	var was volume.Listed
	for _, candidate := range s.dirs {
		l, listed := candidate.Listed(key)
		same := l.TopicID == topicID || l.TopicID == [16]byte{} && !s.known.IsNew(key, topicID)
		if listed && same && (d == nil || l.EndOffset > was.EndOffset) {
			d, was = candidate, l
		}
	}
	if d == nil {
		s.delist(key) // an earlier topic of the name
		return nil, nil
	}
	p := s.newPartition(d, key, filepath.Join(d.path, layout.PartitionDir(key.Topic, key.Partition)))
	p.TopicID = topicID
	p.SetConfig(c)
	if err := d.opener.Recreate(&p.Log, was, 0); err != nil {
		return nil, p.Wrap(partition.StorageError(err))
	}
	s.mu.Lock()
	s.publish(key, p)
	s.mu.Unlock()
	p.enlist()
	d.Losses.MissingPartitions.Add(1)
	what, remedy := "its records are lost, and it continues empty after their offsets", recovery.LostStartAdvice
	if p.LogStartOffset() < was.EndOffset {
		what, remedy = "it continues after its last offset, and its records stay in the bucket", "stop all brokers and run kaas doctor --repair --from s3://BUCKET/PREFIX (or azblob://CONTAINER/PREFIX)"
	}
	s.logger.Error("the directory of a partition is missing: "+what, "dir", p.Path(), "topic", key.Topic, "partition", key.Partition, "endOffset", was.EndOffset, "remedy", remedy)
	return p, nil
}
