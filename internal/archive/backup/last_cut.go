package backup

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"kaas/internal/archive/bucket"
	"kaas/internal/archive/objstore"
	"kaas/internal/base/limits"
	"kaas/internal/base/vfs"
)

// lastCutName has the age of the backup for a start whose bucket does not answer. It is written after a commit.
// The files in cutsName are written before one, and would make the backup look fresher than it is.
const lastCutName = "last-cut"

func encodeLastCut(s objstore.Store, ms int64) []byte {
	return fmt.Appendf(encodeCutTime(ms), "%s\n", s)
}

func writeLastCut(p bucket.Place, s objstore.Store, at time.Time) error {
	return p.Volume.WriteSynced(filepath.Join(p.Dir, lastCutName), vfs.Create, encodeLastCut(s, max(at.UnixMilli(), 0)))
}

// readLastCut returns the zero time for a file that is missing, damaged, of another URL or from the future.
func readLastCut(p bucket.Place, s objstore.Store) time.Time {
	var ms int64
	content, err := p.Volume.ReadFile(filepath.Join(p.Dir, lastCutName), 2*limits.BucketNameBytes)
	if err == nil {
		_, err = fmt.Sscanf(string(content), "%d", &ms)
	}
	if err != nil || ms <= 0 || ms > time.Now().UnixMilli() || !strings.HasPrefix(string(content), string(encodeLastCut(s, ms))) {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}
