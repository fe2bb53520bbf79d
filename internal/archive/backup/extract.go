package backup

import (
	"context"
	"errors"

	"kaas/internal/archive/bucket"
	"kaas/internal/base/vfs"
)

// Extract writes a part of a backup into a new log directory that only the caller uses. choose turns the
// backup's cut into that part. All of it is downloaded, and the bucket is left as it is.
func Extract(ctx context.Context, o Options, dir string, choose func(*bucket.Cut) (*bucket.Cut, error)) (_ Summary, err error) {
	o.setDefaults()
	o.LogDirs, o.RestoreOptions = []string{dir}, RestoreOptions{At: o.At, Copy: true}
	r := &restorer{Options: o, meter: newMeter(o)}
	if r.from, err = openStored(ctx, o); err != nil {
		return Summary{}, err
	}
	defer func() { err = errors.Join(err, r.from.close()) }()
	if r.from.Cut, err = choose(r.from.Cut); err != nil {
		return Summary{}, err
	}
	if err := vfs.MakeDir(o.fs, dir); err != nil {
		return Summary{}, err
	}
	if _, err := r.checkEmpty(); err != nil {
		return Summary{}, err
	}
	return r.write(ctx, bucket.CutID{})
}
