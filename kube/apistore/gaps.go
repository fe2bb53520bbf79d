package apistore

import (
	"context"
	"errors"

	"kaas/meta"
)

// EndWatchesAtGaps makes watches end instead of getting the difference after an outage. Each Deleted
// event is then one that the API server has sent. Call it before the first List or Watch.
func (s *Store) EndWatchesAtGaps() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endWatchesAtGaps = true
}

// Predates reports whether the API server's state is older than a version of an object that it once
// had. That happens only when etcd was replaced or restored.
func (s *Store) Predates(object meta.Object) bool {
	c := s.startedCache(object.ResourceKind())
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	state := c.sourceOf(object.Meta().Namespace)
	return state != nil && state.version != 0 && state.version < parseVersion(object.Meta().ResourceVersion)
}

// Survivor returns the present state of an object that the store once had, whatever its label is now,
// or nil if it was deleted. One in a namespace that is not watched cannot be read, and counts as unchanged.
func (s *Store) Survivor(ctx context.Context, last meta.Object) (meta.Object, error) {
	at, err := s.scope.locate(last.ResourceKind(), last.Meta().Name)
	if err != nil {
		return last, nil // its name was valid, so the namespace is the reason
	}
	found, err := s.do(ctx, at, s.api.Get().AbsPath(at.path()))
	if errors.Is(err, meta.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	now := found.object.Meta()
	awaitsFinalizer := !found.ours && !found.refused && s.scope.selects(at.kind, now.Labels)
	if now.UID != last.Meta().UID || awaitsFinalizer {
		return nil, nil
	}
	return found.object, nil
}
