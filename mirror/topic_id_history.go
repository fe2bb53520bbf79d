package mirror

import (
	"fmt"
	"time"

	"kaas/cluster/assignment"
	"kaas/cluster/lifecycle"
	"kaas/cluster/trash"
	"kaas/kube/filestore"
	"kaas/logstore"
	"kaas/meta"
)

// trashGrace covers the moment in which one broker has seen a resource go, and the broker that
// deleted it has not yet recorded that.
const trashGrace = 5 * time.Second

var errInTrash = fmt.Errorf("%w: the trash has a topic with it", errTopicIDTaken)

// StandaloneVolume is the Volume of a standalone broker.
type StandaloneVolume struct {
	Resources *filestore.Store
	Logs      *logstore.Store
	Trash     *trash.Bin
}

func (s StandaloneVolume) check(c *TopicIDClaim) (used bool, err error) {
	deleted := s.Resources.TopicDeleted(c.ID)
	used = deleted || s.Resources.TopicRemoved(c.ID)
	if s.Trash.Get(c.ID) != nil {
		return used, errInTrash
	}
	if used && !s.Logs.Known().Complete() {
		return used, fmt.Errorf("%w: a missing log directory may have records with it", errTopicIDTaken)
	}
	if id, open := s.Logs.TopicID(c.Topic); open && id == c.ID && deleted {
		return used, errBeingDeleted
	}
	dirs, err := s.Logs.Locate(c.Topic, c.ID, c.Partitions)
	if err != nil {
		return used, err
	}
	if len(dirs) > 0 {
		return used, fmt.Errorf("%w: %s has records with it", errTopicIDTaken, dirs[0])
	}
	return used, s.Logs.FinishDeletions(c.ID)
}

func (s StandaloneVolume) release(ids []meta.UUID) error { return s.Resources.ReleaseTopicIDs(ids) }

// SharedVolume is the Volume of cluster mode.
type SharedVolume struct{ Log assignment.Log }

func (s SharedVolume) check(c *TopicIDClaim) (used bool, err error) {
	t := s.Log.Current().Topics[c.ID]
	switch {
	case t == nil:
		return false, nil
	case t.Name != c.Topic:
		return true, fmt.Errorf("%w: it belongs to topic %s", errTopicIDTaken, t.Name)
	case t.Phase == assignment.Trashed && (t.Removal == nil || time.Since(t.Removal.At) > trashGrace):
		return true, errInTrash
	case !lifecycle.Destroyed(t):
		return true, errBeingDeleted
	}
	return true, nil
}

// release has nothing to do: a resource with the id of a tombstone starts the topic again, empty.
func (SharedVolume) release([]meta.UUID) error { return nil }
