package apistore

import (
	"context"
	"errors"
	"maps"

	"kaas/meta"
)

// ListSeen is List, and also returns the namespaces whose objects the list may lack, with the reasons.
// If a reason is meta.ErrForbidden, the list has nothing of that namespace. Otherwise it lacks only
// objects that have not been accepted (backlog.go).
//
// A watch never reports such an object as deleted. It ends instead, as it does when the namespaces change.
func (s *Store) ListSeen(ctx context.Context, kind meta.Kind) (_ []meta.Object, unseen map[string]error, revision string, _ error) {
	c, err := s.currentCache(ctx, kind)
	if err != nil {
		return nil, nil, "", err
	}
	objects, unseen, number := c.snapshot()
	for i, object := range objects {
		objects[i] = object.Clone()
	}
	return objects, unseen, formatRevision(number), nil
}

// forbid drops the objects of a namespace that may no longer be read. A process that starts now
// would not have them either.
func (c *kindCache) forbid(namespace string, reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !errors.Is(c.unseen[namespace], meta.ErrForbidden) {
		for name, object := range c.objects {
			if object.Meta().Namespace == namespace {
				c.remove(name, 0)
			}
		}
		c.endWatches()
	}
	c.unseen[namespace] = reason
	c.notify()
}

// replaceUnseen takes in the namespaces that a source's list has found crowded. It reports whether
// the cache lacked or lacks anything of that source.
//
// +checklocks:c.mu
func (c *kindCache) replaceUnseen(source string, crowded map[string]bool) (partial bool) {
	before := maps.Clone(c.unseen)
	maps.DeleteFunc(c.unseen, func(namespace string, _ error) bool { return source == allNamespaces || source == namespace })
	partial = len(c.unseen) < len(before) || len(crowded) > 0
	for namespace := range crowded {
		c.unseen[namespace] = errCrowded
	}
	if !maps.EqualFunc(before, c.unseen, errors.Is) {
		c.endWatches()
	}
	return partial
}

// endWatches makes all watchers list again, also those that have had every change.
//
// +checklocks:c.mu
func (c *kindCache) endWatches() { c.history = history{revision: c.history.revision + 1} }

// isAwaited reports whether a List waits for a source, and fails with it. Nobody waits for a team's
// namespace that is forbidden, or that is being listed again because it is crowded.
//
// +checklocks:c.mu
func (c *kindCache) isAwaited(namespace string) bool {
	reason := c.unseen[namespace]
	if errors.Is(reason, errCrowded) {
		return namespace == c.rule.ownNamespace || c.sources[namespace].err != nil
	}
	return reason == nil
}
