package kubestore

import "kaas/meta"

// EndWatchesAtGaps makes watches end instead of getting the difference after an outage. Each Deleted
// event is then a deletion that the API server has reported. Call it before the first List or Watch.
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
