package cache

import (
	"fmt"
	"time"

	"kaas/internal/limits"
	"kaas/meta"
)

const (
	// lostResourceWait is how long a topic whose resource Kubernetes has lost waits for its manifest. Then
	// the broker creates the resource, which before that could be in the way of a restore.
	lostResourceWait = 10 * time.Minute
	// lostTeardownAge is how long the deletion of a namespace or CRD may take, from its first topic on, so that
	// none of its topics expires from the trash.
	lostTeardownAge = time.Hour
	// lostConfigAge is how long before the loss of all topic resources a KafkaBrokerConfig may have been
	// deleted and still counts as lost with them.
	lostConfigAge = 24 * time.Hour
)

// This file tells a loss of resources from their deletion. A topic that is deleted and declared again
// starts empty, whereas the next resource of a lost topic gets its records.
//
// The resources of the internal topics are the witnesses. Every cluster has them and nobody's
// manifests do, so they outlast any deletion of topics, but not etcd, the namespace or the CRD.

// hasResource reports whether the upstream store has the very resource that the cache has.
func (t *topicState) hasResource(cached *meta.KafkaTopic) bool {
	resource := t.resources[cached.Metadata.Name]
	return resource != nil && resource.Metadata.UID == cached.Metadata.UID
}

// +checklocks:c.writeMu
func (c *Cache) witnessesAreGone() (gone bool) {
	for _, name := range []string{meta.ConsumerOffsetsTopic, meta.TransactionStateTopic} {
		if cached := c.cached(name); cached != nil {
			if gone = !c.topics.hasResource(cached); !gone {
				return false
			}
		}
	}
	return gone
}

// wentBack reports signs that the upstream store has returned to a time before this state of a topic.
// +checklocks:c.writeMu
func (c *Cache) wentBack(cached *meta.KafkaTopic) bool {
	if c.options.Predates != nil && c.options.Predates(cached) {
		return true
	}
	now := c.topics.resources[cached.Metadata.Name]
	return now != nil && isOlder(now.Meta(), cached.Meta())
}

// noteLosses runs after each list, before the decisions. If the list is that of a rebuilt or restored
// Kubernetes, it marks the topics whose resources it lacks, so that they stay.
// +checklocks:c.writeMu
func (c *Cache) noteLosses() {
	lost := c.witnessesAreGone()
	if lost {
		c.countDeparturesAsLost()
	}
	var orphans []*meta.KafkaTopic
	for k, e := range c.file.entries {
		topic, ok := e.object.(*meta.KafkaTopic)
		if !ok || k.Gone || e.cause == causeLost {
			continue
		}
		lost = lost || c.wentBack(topic)
		if !c.topics.hasResource(topic) {
			orphans = append(orphans, topic)
		}
	}
	if !lost {
		return
	}
	if c.topics.lostAt = c.options.Clock(); len(orphans) == 0 {
		return
	}
	for _, topic := range orphans {
		c.file.set(topicKey(topic.Status.TopicName), entry{topic, causeLost, c.options.Clock()})
	}
	c.logger.Warn("Kubernetes was rebuilt or restored and lacks the resources of topics; their records are kept for the next resources of the same names", "topics", len(orphans))
}

// awaitManifest keeps a lost topic without a resource. One that a Kafka client made has no manifest.
// +checklocks:c.writeMu
func (c *Cache) awaitManifest(cached *meta.KafkaTopic, since time.Time) (string, *request) {
	held := fmt.Sprintf("it is served although Kubernetes has lost its resource; apply its manifest, or the broker creates the resource after %v", lostResourceWait)
	if c.options.Clock().Sub(since) >= lostResourceWait {
		return held, recreateRequest(cached)
	}
	c.topics.retry[cached.Status.TopicName] = true
	return held, nil
}

// creationFailed notices that the namespace or the CRD is being deleted. The watch reports that as one
// deletion after the other.
func (c *Cache) creationFailed() {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if c.topics.tornDown || !c.witnessesAreGone() || len(c.topics.claims[meta.ConsumerOffsetsTopic])+len(c.topics.claims[meta.TransactionStateTopic]) > 0 {
		return
	}
	c.topics.tornDown = true
	c.countDeparturesAsLost()
}

// undecidedRemovals returns a test for the departures that may yet turn out to be the beginning of a loss:
// the API server cannot be asked, or deletions still follow each other.
// +checklocks:c.writeMu
func (c *Cache) undecidedRemovals() func(entry) bool {
	c.mu.Lock()
	blind := !c.views[meta.KindTopic].listed || c.views[meta.KindTopic].listError != nil
	c.mu.Unlock()
	now, ongoing := c.options.Clock(), false
	for id := range c.topics.departed {
		e := c.file.entries[departureKey(id)]
		ongoing = ongoing || e.cause == causeRemoved && now.Sub(e.at) < limits.ResourceCacheDepartureAge
	}
	return func(e entry) bool {
		return e.cause == causeRemoved && (blind || ongoing && now.Sub(e.at) < lostTeardownAge)
	}
}

// countDeparturesAsLost takes the latest deletions for the beginning of a loss.
// +checklocks:c.writeMu
func (c *Cache) countDeparturesAsLost() {
	var topics, configs decisions
	for k, e := range c.file.entries {
		switch {
		case !k.Gone || e.cause != causeRemoved:
		case k.Kind == meta.KindTopic:
			c.stage(&topics, k, entry{e.object, causeEmptyList, e.at})
		case c.options.Clock().Sub(e.at) < lostConfigAge:
			c.stage(&configs, k, entry{e.object, causeMissing, e.at})
		}
	}
	_ = c.flush() // logged and retried
	c.publishDecisions(&topics)
	if len(configs.changes) > 0 {
		c.publish(meta.KindBrokerConfig, configs.changes)
		c.options.DefaultsChanged()
	}
}

// lostTopics returns the lost topics that are in the trash or on their way there, by Kafka name.
// +checklocks:c.writeMu
func (c *Cache) lostTopics() map[string]topicData {
	lost, latest, volume := map[string]topicData{}, map[string]entry{}, c.options.Volume
	for id := range c.topics.departed {
		if e, name := c.file.entries[departureKey(id)], c.topics.owners[id]; !e.at.Before(latest[name].at) {
			latest[name] = e
		}
	}
	for name, e := range latest {
		if e.cause != causeEmptyList {
			continue
		}
		topic := e.object.(*meta.KafkaTopic)
		id := topic.Status.TopicID
		if trashed := volume.Trashed(id); trashed != nil && trashed.Metadata.UID == topic.Metadata.UID || volume.HasData(name, id) && !volume.Removed(name, id) {
			lost[name] = dataOf(topic)
		}
	}
	if c.options.LostTopics != nil {
		for name, topic := range c.options.LostTopics() {
			lost[name] = dataOf(topic)
		}
	}
	return lost
}

// asksForTrashed reports whether a resource asks for an entry of the trash other than this one.
func (c *Cache) asksForTrashed(claim *meta.KafkaTopic, except meta.UUID) bool {
	id, err := meta.ParseUUID(claim.Metadata.Annotations[meta.TopicIDAnnotation])
	return err == nil && id != except && c.options.Volume.Trashed(id) != nil
}
