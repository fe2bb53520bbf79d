package trash

import (
	"path/filepath"
	"strconv"
	"strings"

	"kaas/internal/base/limits"
	"kaas/internal/base/vfs"
)

// retentionName is the file that tells `kaas trash list` the broker's topic.trash.retention.ms. The command may
// not have been given all of the broker's settings.
const retentionName = "retention-ms"

// PublishRetention writes the broker's topic.trash.retention.ms.
func (b *Bin) PublishRetention(retentionMs int64) error { return b.dir.PublishRetention(retentionMs) }

// PublishRetention writes the broker's topic.trash.retention.ms.
func (d Dir) PublishRetention(retentionMs int64) error {
	if err := vfs.MakeDir(d.FS, d.Path); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(d.FS, filepath.Join(d.Path, retentionName), d.Path, []byte(strconv.FormatInt(retentionMs, 10)+"\n"))
}

// RetentionMs returns what the broker has published last.
func (d Dir) RetentionMs() (int64, error) {
	text, err := vfs.ReadFile(d.FS, filepath.Join(d.Path, retentionName), limits.StoreFileBytes)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
}
