package volume

import (
	"errors"
	"io/fs"
	"path/filepath"

	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

// FindJournalLoss is journal.FindLoss for a log directory. After a clean stop nothing is lost. The
// mark may be there all the same, if that stop was by an earlier release on a volume without locks.
func FindJournalLoss(fsys vfs.FS, dir string, c *journal.Contents) (*journal.Loss, error) {
	loss, err := journal.FindLoss(fsys, dir, c)
	if loss == nil || err != nil {
		return nil, err
	}
	_, err = fsys.Stat(filepath.Join(dir, layout.CleanShutdownName))
	if errors.Is(err, fs.ErrNotExist) {
		return loss, nil
	}
	return nil, err
}

// UnmarkJournal removes the mark of a journal that is gone. Without one it writes nothing.
func (d *Dir) UnmarkJournal() error {
	if marked, err := journal.Marked(d.fs, d.Path); !marked || err != nil {
		return err
	}
	return journal.Unmark(d.fs, d.Path)
}
