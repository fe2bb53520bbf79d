package change

import (
	"context"
	"fmt"
	"time"

	"kaas/internal/clock"
	"kaas/kube/rules"
	"kaas/meta"
)

// Trash has the topics whose resources were pruned or removed.
type Trash interface {
	// Returning returns the last manifest of the topic that had this name last, or nil if that topic is
	// not in the trash. arriving says that one may be on its way there.
	Returning(name string) (topic *meta.KafkaTopic, arriving bool)
	// Reserve keeps a topic from being purged for a while. It returns false if that is too late.
	Reserve(name string, id meta.UUID) bool
}

// trashPoll spaces the looks at a topic that is on its way to the trash.
const trashPoll = 10 * time.Millisecond

// findTrashed finds the topic that a new manifest brings back from the trash, if there is one.
func (a *attempt) findTrashed(e *Edit) (err error) {
	topic := e.After.(*meta.KafkaTopic)
	if name := topic.KafkaName(); e.follows != nil && rules.StandsFor(e.follows.Before, name) { // this call prunes it
		e.Trashed = e.follows.Before.(*meta.KafkaTopic)
	} else {
		a.park(func() { e.Trashed, err = a.awaitTrash(a.trashWait, name) })
	}
	if e.Trashed != nil {
		rules.KeepMirrorKeys(topic, e.Trashed)
	}
	return err
}

// awaitTrash is Trash.Returning once no topic of the name is on its way. A new topic must not
// take the name before that, or the old one would no longer come back.
func (c *call) awaitTrash(ctx context.Context, name string) (topic *meta.KafkaTopic, _ error) {
	for trash := c.Backend.storage().Trash; ; {
		arriving := c.Images.Load().Topic(name) != nil
		if !arriving && trash != nil {
			topic, arriving = trash.Returning(name)
		}
		if !arriving {
			return topic, nil
		}
		if !clock.Sleep(ctx, trashPoll) {
			break
		}
	}
	if err := c.CheckCreation(name, false); err != nil { // data that a start found unclaimed stays so
		return nil, &rules.Refusal{Rule: rules.NameReserved, Cause: err}
	}
	return nil, fmt.Errorf("topic %s has no resource, and is not in the trash yet; "+
		"try again, and look at the broker's log if it stays: %w", name, ctx.Err())
}

// askForRecords gives a new resource the id of its topic in the trash.
func (c *call) askForRecords(ctx context.Context, e *Edit) (err error) {
	topic, last := e.After.(*meta.KafkaTopic), &e.Trashed.Status
	var trashed *meta.KafkaTopic
	if c.park(func() { trashed, err = c.awaitTrash(ctx, last.TopicName) }); err != nil {
		return err
	}
	if trashed == nil || trashed.Status.TopicID != last.TopicID || !c.Backend.storage().Trash.Reserve(last.TopicName, last.TopicID) {
		return &rules.Refusal{Rule: rules.NameReserved, Cause: fmt.Errorf(
			"topic %s is being purged from the trash, or its partitions are not on disk; see kaas trash list", last.TopicName)}
	}
	c.Backend.AskForID(topic, meta.KafkaTopicStatus{TopicID: last.TopicID, PartitionCount: last.PartitionCount, Config: last.Config})
	if topic.Spec.Partitions == nil && topic.Status.PartitionCount == 0 && e.Partitions != c.Config.NumPartitions {
		topic.Spec.Partitions = new(e.Partitions) // the operator would take its default
	}
	return nil
}
