package backup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"time"

	"kaas/internal/objstore"
	"kaas/internal/vfs"
)

const (
	// backupCopiers is how many partitions are copied at once, so that their syncs overlap.
	backupCopiers = 8
	// backupPasses bounds the copying passes before the cut, which end early once a pass has copied
	// less than backupSmallPassBytes. The cut keeps every segment open that is not copied yet.
	backupPasses         = 4
	backupSmallPassBytes = 64 << 20
	// backupRetryTime is how long files may be missing or unreadable before a backup fails. It covers
	// a move or a compaction on a slow volume. backupRetryPause separates the attempts.
	backupRetryTime  = 15 * time.Second
	backupRetryPause = 20 * time.Millisecond
)

// Options configure Take, Restore and Verify.
type Options struct {
	Dir     string         // of the backup
	Bucket  objstore.Store // takes the place of Dir
	LogDirs []string       // log.dirs
	// BytesPerSecond limits the copying; 0 means no limit.
	BytesPerSecond int64
	// Progress gets lines of progress and warnings.
	Progress io.Writer
	// Full makes Take copy everything again.
	Full bool
	// TakePrefix makes this volume the bucket's writer although another copy of it is. It implies Full.
	TakePrefix bool
	// Release lets the bucket's writer delete the segments that are reserved for other copies.
	Release bool
	// NodeID is the node.id that Restore writes. A standalone broker's own id takes its place
	// unless ForceNodeID is set.
	NodeID      int32
	ForceNodeID bool
	RestoreOptions

	fs        vfs.FS // for writing; tests inject faults
	retryTime time.Duration
}

// Summary describes a backup.
type Summary struct {
	Number                 int64
	Began                  time.Time
	ClusterID              string
	NodeID                 int32 // that Restore has written
	Partitions             int
	SizeBytes, CopiedBytes int64
	Stale                  int // partitions that are older than the rest
	Damaged                int // segments that Restore has written with faults
}

func (o *Options) setDefaults() {
	o.fs, o.retryTime = cmp.Or(o.fs, vfs.OS), cmp.Or(o.retryTime, backupRetryTime)
	o.Progress = cmp.Or(o.Progress, io.Discard)
}

// checkApart refuses a backup directory inside a log directory, and the other way round.
func (o *Options) checkApart() error {
	inside := func(a, b string) bool {
		relative, err := filepath.Rel(resolve(a), resolve(b))
		return err == nil && filepath.IsLocal(relative)
	}
	for _, dir := range o.LogDirs {
		if inside(dir, o.Dir) || inside(o.Dir, dir) {
			return fmt.Errorf("the backup directory %s and the log directory %s must not contain each other", o.Dir, dir)
		}
	}
	return nil
}

// resolve makes a path absolute and follows the symbolic links in the part of it that exists.
func resolve(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		path = full
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolve(parent), filepath.Base(path))
	}
	return path
}

// Take brings the backup in o.Dir or o.Bucket up to date. After an error, it has all that it had before.
func Take(ctx context.Context, o Options) (Summary, error) {
	o.setDefaults()
	logger := slog.New(slog.NewTextHandler(o.Progress, &slog.HandlerOptions{Level: slog.LevelWarn}))
	if o.Bucket != nil {
		return takeIntoBucket(ctx, o, logger)
	}
	return takeIntoDirectory(ctx, o, logger)
}
