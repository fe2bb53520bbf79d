package checkpoint

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"

	"kaas/internal/vfs"
)

const (
	// BackupName is the file that marks a directory of kaas backup.
	BackupName = "kaas-backup"
	// UnfinishedRestore begins meta.properties while a restore runs. Its checksum is wrong, so older
	// releases refuse the directory too.
	UnfinishedRestore = "# crc32c 00000000\n# kaas restore has not finished. Run it again.\n"
)

// ErrNeedsRestore says that a directory is a backup or an unfinished restore, and must not be changed.
var ErrNeedsRestore = errors.New("not a log directory")

// CheckRestored returns ErrNeedsRestore if it applies. meta is the content of meta.properties, if any.
func CheckRestored(fsys vfs.FS, dir string, meta []byte) error {
	if bytes.HasPrefix(meta, []byte(UnfinishedRestore)) {
		return fmt.Errorf("%s is %w yet: a restore into it is unfinished; run kaas restore again", dir, ErrNeedsRestore)
	}
	if len(meta) == 0 {
		if e, err := fsys.Stat(filepath.Join(dir, BackupName)); err == nil && !e.Dir {
			return fmt.Errorf("%s is a backup and %w; use kaas restore to write it into an empty one", dir, ErrNeedsRestore)
		}
	}
	return nil
}
