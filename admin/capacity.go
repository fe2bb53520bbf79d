package admin

import (
	"context"
	"maps"

	"kaas/codec"
	"kaas/meta"
	"kaas/meta/capacity"
)

// This file has the writes that claim memory first. Deletions never do.

// withMemory calls write if there is memory for the resource that it leaves.
func withMemory[T meta.Object](
	a *Admin, demand capacity.Demand, priority capacity.Priority, write func() (meta.Object, error),
) (stored T, err error) {
	claim, err := a.Capacity.Claim(demand, priority)
	if err != nil {
		return stored, err
	}
	defer func() { claim.End(err == nil) }()
	return asResource[T](write())
}

func (a *Admin) createConfig(ctx context.Context, resource *meta.KafkaConfig) (*meta.KafkaConfig, error) {
	result := a.createConfigs(ctx, []*meta.KafkaConfig{resource})[0]
	return asResource[*meta.KafkaConfig](result.Object, result.Err)
}

// createConfigs writes those resources for which there is memory, as one batch.
func (a *Admin) createConfigs(ctx context.Context, resources []*meta.KafkaConfig) []meta.WriteResult {
	results := make([]meta.WriteResult, len(resources))
	var objects []meta.Object
	var positions []int
	for i, resource := range resources {
		claim, err := a.Capacity.Claim(capacity.Of(resource), capacity.Ordinary)
		if err != nil {
			results[i].Err = err
			continue
		}
		defer func() { claim.End(results[i].Object != nil && results[i].Err == nil) }()
		objects, positions = append(objects, resource), append(positions, i)
	}
	for i, result := range a.Resources.CreateAll(ctx, objects) {
		results[positions[i]] = result
	}
	return results
}

// growUser is changeUser for a change that may need memory.
func (a *Admin) growUser(
	r *codec.Request, user string, priorityOf func(*meta.KafkaUser) capacity.Priority, change userChange,
) (stored *meta.KafkaUser, err error) {
	var claim *capacity.Claim
	defer func() { claim.End(stored != nil && err == nil) }()
	return a.changeUser(r, user, func(resource *meta.KafkaUser) (bool, error) {
		claim.End(false) // of an attempt that met a conflict
		before, priority := capacity.Of(resource), priorityOf(resource)
		rewriteBytes := capacity.RewriteBytes(resource)
		changed, err := change(resource)
		after := capacity.Of(resource)
		if err != nil || !changed || !after.Exceeds(before) {
			return changed, err
		}
		if err := a.Capacity.CheckRewrite(rewriteBytes, capacity.RewriteBytes(resource), priority); err != nil {
			return false, err
		}
		claim, err = a.Capacity.Claim(after, priority)
		return true, err
	})
}

func ordinary(*meta.KafkaUser) capacity.Priority { return capacity.Ordinary }
func urgent(*meta.KafkaUser) capacity.Priority   { return capacity.Urgent }

func urgentIfStored(user *meta.KafkaUser) capacity.Priority {
	if user.Metadata.UID == "" {
		return capacity.Ordinary
	}
	return capacity.Urgent
}

// demandAfter returns what a topic needs after a merge patch of its spec.
func demandAfter(topic *meta.KafkaTopic, spec map[string]any) (capacity.Demand, capacity.Priority) {
	if partitions, grows := spec["partitions"].(int32); grows {
		return capacity.OfTopic(topic, partitions), capacity.Ordinary
	}
	patch, _ := spec["config"].(map[string]any)
	next := *topic
	next.Spec.Config = patchedConfig(topic.Spec.Config, patch)
	return capacity.Of(&next), capacity.Urgent
}

func patchedConfig(config, patch map[string]any) map[string]any {
	next := make(map[string]any, len(config)+len(patch))
	maps.Copy(next, config)
	for key, value := range patch {
		if next[key] = value; value == nil {
			delete(next, key)
		}
	}
	return next
}

// tryGrowth claims the memory of more partitions for a request that only validates, which must
// not depend on the store.
func (a *Admin) tryGrowth(name string, count int32) (*capacity.Claim, error) {
	var overrides map[string]string
	if topic := a.Images.Load().Topic(name); topic != nil {
		overrides = topic.Config
	}
	demand := capacity.OfTopic(a.newTopicResource(name, count, overrides), count)
	return a.Capacity.Claim(demand, capacity.Ordinary)
}

// claimTopics refuses the new topics that do not fit. Call end when the request is done.
func (a *Admin) claimTopics(topics []*newTopic) (end func()) {
	claims := make([]*capacity.Claim, len(topics))
	for i, topic := range topics {
		if topic.failure == nil {
			var err error
			demand := capacity.OfTopic(a.resourceOf(topic), topic.partitions)
			claims[i], err = a.Capacity.Claim(demand, capacity.Ordinary)
			topic.failure = a.asFailure(err)
		}
	}
	return func() {
		for i, topic := range topics {
			claims[i].End(topic.pending != nil && topic.pending.failure == nil)
		}
	}
}
