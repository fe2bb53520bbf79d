package lifecycle

import (
	"context"
	"iter"
	"maps"

	"kaas/cluster/assignment"
	"kaas/cluster/trash"
)

// store implements trash.Store on one state of the log. It collects the decisions as edits, which apply
// only to the topics that have not changed since that state.
type store struct {
	*Manager
	state *assignment.State
	// inquiries is set for expiry.
	inquiries inquiries
	edits     []edit
}

// Items keeps the topics whose resources this broker's cache still, or again, has, and those whose
// resources are not known to be deleted.
func (s *store) Items() iter.Seq[trash.Item] {
	return func(yield func(trash.Item) bool) {
		for it := range trash.Assigned(maps.Values(s.state.Topics)) {
			t := s.state.Topics[it.ID]
			it.Keep = it.Keep || s.cachedResource(t) != nil || !s.inquiries.of(t).deleted
			if !yield(it) {
				return
			}
		}
	}
}

func (s *store) Requests() (requests []trash.Request, _ error) {
	for _, t := range s.index.Removed(s.state) {
		if t.Phase == assignment.Trashed && t.Removal.Request != "" {
			requests = append(requests, trash.Request{ID: t.ID, Action: trash.Action(t.Removal.Request)})
		}
	}
	return requests, nil
}

// Restore leaves the request to the controller, which alone writes resources.
func (s *store) Restore(ctx context.Context, it trash.Item, replace bool) error {
	if !s.isController(s.state) {
		return nil
	}
	return s.broker.RestoreResource(ctx, entryOf(s.state.Topics[it.ID]), replace)
}

// Purge works on any broker, so that a purge needs no API server.
func (s *store) Purge(it trash.Item, done func()) error {
	seen := s.state.Topics[it.ID]
	if s.reserved(seen) {
		return trash.ErrReserved
	}
	s.add(seen, done, func(c *assignment.Change, t *assignment.Topic) bool {
		return inTrash(t) && t.Removal.Keep == seen.Removal.Keep && s.markDeleted(c, t, nil)
	})
	return nil
}

func (s *store) Refuse(r trash.Request, reason error, done func()) error {
	s.add(s.state.Topics[r.ID], done, func(_ *assignment.Change, t *assignment.Topic) bool {
		t.Removal.Request, t.Removal.Refusal = "", reason.Error()
		return true
	})
	return nil
}

// add collects an edit that a newer request cancels.
func (s *store) add(seen *assignment.Topic, done func(), apply func(*assignment.Change, *assignment.Topic) bool) {
	e := editRemoval(seen, func(c *assignment.Change, t *assignment.Topic) bool {
		return t.Removal.Request == seen.Removal.Request && apply(c, t)
	})
	e.done = done
	s.edits = append(s.edits, e)
}
