//go:build linux

package filestore

import (
	"context"

	"kaas/meta"
)

// UpdateWithStatus is Update and UpdateStatus as one write. Neither a watcher nor the start after a crash
// finds the new spec with the old status.
func (s *Store) UpdateWithStatus(ctx context.Context, object meta.Object) (meta.Object, error) {
	write := statusUpdate(object)
	if write.op != writeFailed {
		write.op, write.object = writeChange, object
	}
	return s.one(ctx, write)
}
