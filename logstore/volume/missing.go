package volume

import (
	"fmt"
	"log/slog"
	"math"
	"path/filepath"

	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

// MissingPartition is a partition whose directory is gone from a log directory.
type MissingPartition struct {
	FS     vfs.FS
	Logger *slog.Logger
	LogDir string
	Key    checkpoint.Key
	Listed Listed
}

// KeepJournaled saves what a commit journal knows of the partition, before that is removed. Its
// records go to a -kept directory, and enlist must durably note how far they got.
func (m MissingPartition) KeepJournaled(c *journal.Contents, enlist func(Listed) error) (bytes int64, err error) {
	key, l := m.Key, m.Listed
	journaled := c.Of(key.Topic, key.Partition, l.TopicID)
	records, err := journaled.Records(l.EndOffset, math.MaxInt64)
	if err != nil || len(records) == 0 {
		return 0, err
	}
	l.EndOffset = journaled.EndOffset()
	dir := filepath.Join(m.LogDir, layout.AsideDir(key.Topic, key.Partition, l.TopicID, layout.KeptDirSuffix))
	name := layout.DamagedFile(dir, batch.View(records).BaseOffset(), l.EndOffset, crc32c.Sum(records))
	if err = vfs.MakeDir(m.FS, dir); err == nil {
		err = vfs.WriteFileAtomic(m.FS, name, dir, records)
	}
	if err == nil {
		err = enlist(l)
	}
	if err != nil {
		return 0, fmt.Errorf("the directory of %s-%d is missing, and its records in the commit journal "+
			"cannot be set aside: %w", key.Topic, key.Partition, err)
	}
	m.Logger.Error("records of the commit journal have no partition directory to go into: set aside and not served",
		"topic", key.Topic, "partition", key.Partition, "bytes", len(records), "setAside", name)
	return int64(len(records)), nil
}
