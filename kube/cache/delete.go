package cache

import (
	"context"
	"fmt"

	"kaas/internal/limits"
	"kaas/meta"
)

// liveStore is the upstream store with tombstones for the topics that it deletes.
type liveStore struct {
	meta.ResourceStore
	cache *Cache
}

// Live returns the store for admin requests. It reads from the upstream store, and its Delete is the
// only instruction to destroy a topic's records. DeleteUnchanged writes no tombstone, so a topic that
// is deleted that way goes to the trash.
func (c *Cache) Live() meta.ResourceStore { return c.liveStore }

func (s liveStore) Delete(ctx context.Context, kind meta.Kind, name, uid string) error {
	return s.DeleteAll(ctx, []meta.Deletion{{Kind: kind, Name: name, UID: uid}})[0]
}

// DeleteAll writes a tombstone only after the API server has confirmed the deletion. Until then the
// topic's events wait. So a refusal, a timeout or a crash leaves no tombstone, and a resource that is
// gone all the same sends its topic to the trash.
func (s liveStore) DeleteAll(ctx context.Context, deletions []meta.Deletion) []error {
	topics := s.cache.beginDeletions(deletions)
	errs := s.ResourceStore.DeleteAll(ctx, deletions)
	if ids := s.cache.endDeletions(topics, errs); len(ids) > 0 {
		// The request's deadline must not decide between a deletion and the trash.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limits.TrashCoordinatorWait)
		defer cancel()
		s.cache.options.Volume.Deleted(ctx, ids)
	}
	return errs
}

// beginDeletions returns the cached topic of each deletion, or nil where there is none.
func (c *Cache) beginDeletions(deletions []meta.Deletion) []*meta.KafkaTopic {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	topics := make([]*meta.KafkaTopic, len(deletions))
	for i, deletion := range deletions {
		resource := c.topics.resources[deletion.Name]
		if deletion.Kind != meta.KindTopic || resource == nil || deletion.Version != "" {
			continue
		}
		name := resource.ClaimedName()
		if meta.IsInternalTopicName(name) {
			continue // its resource is created again
		}
		if topic := c.cached(name); topic != nil && topic.Metadata.Name == deletion.Name && (deletion.UID == "" || deletion.UID == topic.Metadata.UID) {
			topics[i] = topic
			c.topics.deleting[name]++
		}
	}
	return topics
}

// endDeletions returns the ids that have got a tombstone.
func (c *Cache) endDeletions(topics []*meta.KafkaTopic, errs []error) (ids []meta.UUID) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	var names []string
	var deleted []*meta.KafkaTopic
	d := &decisions{}
	for i, topic := range topics {
		if topic == nil {
			continue
		}
		name := topic.Status.TopicName
		names = append(names, name)
		if c.topics.deleting[name]--; c.topics.deleting[name] == 0 {
			delete(c.topics.deleting, name)
		}
		if cached := c.cached(name); errs[i] == nil && cached != nil && cached.Status.TopicID == topic.Status.TopicID {
			deleted, ids = append(deleted, cached), append(ids, cached.Status.TopicID)
			c.depart(d, cached, causeDeleted)
		}
	}
	if err := c.file.flush(); err != nil && len(deleted) > 0 {
		c.logger.Error("deleted topics are treated as removed and go to the trash", "topics", len(deleted), "error", fmt.Errorf("write tombstones to %s: %w", c.file.path(), err))
		d.changes, ids = nil, nil
		for _, topic := range deleted {
			// The topic stays until the watch shows that its resource is gone.
			delete(c.topics.departed, topic.Status.TopicID)
			c.file.set(departureKey(topic.Status.TopicID), entry{})
			c.file.set(topicKey(topic.Status.TopicName), entry{object: topic})
		}
	}
	c.publishDecisions(d)
	c.reconcile(names, causeRemoved)
	return ids
}
