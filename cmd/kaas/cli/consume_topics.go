package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// findTopics checks the topics and their partitions, and adds those of the pattern.
func (c *consumer) findTopics(ctx context.Context) error {
	if err := c.followPattern(ctx); err != nil {
		return err
	}
	if c.Topics = distinct(c.Topics); len(c.Topics) == 0 {
		return fmt.Errorf("no topic's whole name matches --topic-pattern %s; see kaas topics list, and give an internal topic by its name", c.TopicPattern)
	}
	details, err := c.session.topics(ctx, c.Topics...)
	for i := 0; i < len(c.Topics) && err == nil; i++ {
		err = checkPartitions(c.Topics[i], c.Partitions, len(details[c.Topics[i]].Partitions))
	}
	return err
}

// AwaitTopic asks for a topic as Java's clients do: until the broker or somebody else has created
// it, or ctx ends.
func (s *Session) AwaitTopic(ctx context.Context, name string) error {
	_, err := s.topic(ctx, name)
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	for first := true; !s.autoCreate(ctx, name); first = false {
		if !pause(ctx) {
			return err
		}
		if first {
			s.notice("waiting for topic %s, which does not exist", name)
		}
	}
	return nil
}

// followPattern adds the topics that match, and drops those that matched and are deleted.
func (c *consumer) followPattern(ctx context.Context) error {
	if c.pattern == nil {
		return nil
	}
	names, err := c.session.TopicNames(ctx)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !c.pattern.MatchString(name) })
	kept := slices.DeleteFunc(slices.Clone(c.Topics), func(name string) bool {
		_, exists := slices.BinarySearch(names, name)
		gone := c.client != nil && !exists && c.pattern.MatchString(name)
		if gone {
			c.forget(name)
		}
		return gone
	})
	c.Topics = distinct(append(kept, names...))
	return nil
}

func (c *consumer) forget(topic string) {
	c.session.notice("topic %s is gone", topic)
	c.client.PurgeTopicsFromConsuming(topic)
	c.mu.Lock()
	defer c.mu.Unlock()
	for at := range c.positions {
		if at.topic == topic {
			c.order.finish(at)
			delete(c.positions, at)
			delete(c.ends, at)
		}
	}
}

// nameOf leaves out the topic if there is only one.
func (c *consumer) nameOf(at topicPartition) string {
	if len(c.Topics) == 1 {
		return fmt.Sprint("partition ", at.partition)
	}
	return fmt.Sprintf("partition %d of %s", at.partition, at.topic)
}
