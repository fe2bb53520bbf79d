//go:build linux

package filestore

import (
	"context"

	"kaas/meta"
)

var _ meta.ConditionalDeleter = (*Store)(nil)

// DeleteUnchanged implements meta.ConditionalDeleter.
func (s *Store) DeleteUnchanged(ctx context.Context, object meta.Object) error {
	write := s.deletion(keyOf(object), object.Meta().UID)
	write.version = object.Meta().ResourceVersion
	_, err := s.one(ctx, write)
	return err
}
