//go:build linux

package filestore

import (
	"context"

	"kaas/meta"
)

// DeleteUnchanged implements meta.ResourceStore.
func (s *Store) DeleteUnchanged(ctx context.Context, object meta.Object) error {
	write := deletion(keyOf(object), object.Meta().UID)
	write.version, write.toTrash = object.Meta().ResourceVersion, true
	_, err := s.one(ctx, write)
	return err
}
