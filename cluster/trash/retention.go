package trash

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// retentionName is the file that tells `kaas trash list` the broker's topic.trash.retention.ms. The command may
// not have been given all of the broker's settings.
const retentionName = "retention-ms"

// PublishRetention writes the broker's topic.trash.retention.ms, unless this Keeper has done so.
func (k *Keeper) PublishRetention() error {
	if k.retentionPublished {
		return nil
	}
	d := k.Dir
	err := vfs.MakeDir(d.FS, d.Path)
	if err == nil {
		err = vfs.WriteFileAtomic(d.FS, filepath.Join(d.Path, retentionName), d.Path, []byte(strconv.FormatInt(k.RetentionMs, 10)+"\n"))
	}
	k.retentionPublished = err == nil
	return err
}

// RetentionMs returns what the broker has published last.
func (d Dir) RetentionMs() (int64, error) {
	path := filepath.Join(d.Path, retentionName)
	text, err := vfs.ReadFile(d.FS, path, limits.StoreFileBytes)
	if err != nil {
		return 0, err
	}
	retentionMs, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s has %.40q, not a number of milliseconds; the broker's next start writes it again", path, text)
	}
	return retentionMs, nil
}
