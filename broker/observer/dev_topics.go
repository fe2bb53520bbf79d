package observer

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"kaas/meta"
	"kaas/meta/capacity"
	"kaas/meta/config"
	"kaas/meta/watch"
)

// Without a resource store, as in dev mode, the observer makes up a resource for each topic and keeps
// it in memory.

var errStopped = errors.New("the broker is stopping")

// EnsureTopic implements meta.TopicCreator for a broker without a resource store.
func (o *Observer) EnsureTopic(ctx context.Context, name string, partitions int32, overrides map[string]string) error {
	if o.Resources != nil {
		panic("BUG: the observer makes topics in dev mode only; otherwise they are resources")
	}
	if err := meta.ValidateTopicName(name); err != nil {
		return fmt.Errorf("%w: %w", meta.ErrInvalid, err)
	}
	if _, err := config.ParseTopic(o.Config, overrides); err != nil {
		return fmt.Errorf("%w: %w", meta.ErrInvalid, err)
	}
	if partitions == -1 {
		partitions = o.Config.NumPartitions
	}
	resource := readyResource(name, partitions, overrides)
	return o.call(ctx, func(context.Context) error {
		if o.Catalog.Topic(name) != nil {
			return nil
		}
		if !capacity.Fits(o.ResourceMemory, capacity.Of(resource)) {
			o.ResourceMemory.CountRefusal()
			return capacity.Refusal()
		}
		c := o.beginChange()
		c.set(resource)
		c.publish()
		return errors.Join(c.openErrs...)
	})
}

// readyResource returns the resource of a new topic, as a reconciler would leave it.
func readyResource(name string, partitions int32, overrides map[string]string) *meta.KafkaTopic {
	resource := meta.NewKafkaTopic(name)
	resource.Spec.Config = make(map[string]any, len(overrides))
	for key, value := range overrides {
		resource.Spec.Config[key] = value
	}
	resource.Status = meta.KafkaTopicStatus{
		TopicID:        meta.NewUUID(),
		TopicName:      name,
		PartitionCount: partitions,
		Config:         maps.Clone(overrides),
		Conditions:     []meta.Condition{{Type: meta.ConditionReady, Status: "True"}},
	}
	return resource
}

// DropTopic deletes a topic that EnsureTopic has made. It returns meta.ErrNotFound if there is none.
func (o *Observer) DropTopic(ctx context.Context, name string) error {
	if o.Resources != nil {
		panic("BUG: topics are dropped from memory in dev mode only; otherwise their resource is deleted")
	}
	return o.call(ctx, func(context.Context) error {
		if o.Catalog.Topic(name) == nil {
			return fmt.Errorf("topic %s: %w", name, meta.ErrNotFound)
		}
		c := o.beginChange()
		c.remove(o.wanted[meta.TopicResourceName(name)])
		c.publish()
		return errors.Join(c.openErrs...)
	})
}

// call runs work on the observer's goroutine and waits for its result.
func (o *Observer) call(ctx context.Context, work func(context.Context) error) error {
	result := make(chan error, 1)
	err := o.loop.Submit(ctx, func(ctx context.Context) { result <- work(ctx) })
	if errors.Is(err, watch.ErrStopped) {
		return errStopped
	}
	if err != nil {
		return err
	}
	select {
	case err := <-result: // the loop runs whatever it has taken
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
