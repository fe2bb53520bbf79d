package backup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/limits"
	"kaas/internal/objstore"
	"kaas/internal/vfs"
)

// kaas backup and a running archiver of the same volume would take the claim from each other in turn. So the
// command keeps rewriting a file, and the archiver waits while that changes. Only progress depends on it.

const busyName = "busy"

var errBusy = bucket.Classify(errors.New("kaas backup is writing to the bucket, and the continuous backup waits for it"), bucket.ErrDeposed)

// markBusy writes the file until stop is called.
func markBusy(ctx context.Context, p bucket.Place, s objstore.Store) (stop func() error, err error) {
	name := filepath.Join(p.Dir, busyName)
	write := func() error {
		return p.Volume.WriteSynced(name, vfs.Create, fmt.Appendf(nil, "%s\n%020d\n", s, time.Now().UnixNano()))
	}
	if err = p.Volume.MakeDir(p.Dir); err == nil {
		err = write()
	}
	if err != nil {
		return nil, fmt.Errorf("a backup into a bucket records its place on the volume; run it as the broker's user, with the volume writable: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	var writing sync.WaitGroup
	writing.Go(func() {
		for pause(ctx, archiveBusyInterval) == nil {
			_ = write() // the archiver then claims the bucket, which the command reports
		}
	})
	return func() error {
		cancel()
		writing.Wait()
		return p.Volume.Remove(name)
	}, nil
}

// busyWatch goes by changes of the file, because the command may run on a machine with another clock.
type busyWatch struct {
	content string
	since   time.Time
}

func (w *busyWatch) check(p bucket.Place, s objstore.Store, timeout time.Duration) error {
	name := filepath.Join(p.Dir, busyName)
	content, err := p.Volume.ReadFile(name, 2*limits.BucketNameBytes)
	if err != nil || !strings.HasPrefix(string(content), s.String()+"\n") {
		return ignoreAbsent(err)
	}
	if string(content) != w.content {
		w.content, w.since = string(content), time.Now()
	}
	if time.Since(w.since) < timeout {
		return errBusy
	}
	return p.Volume.Remove(name) // the command was killed
}
