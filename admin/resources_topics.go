package admin

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/internal/clock"
	"kaas/meta"
	"kaas/meta/config"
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

func (w *resourceWriter) judgeTopic(c *resourceChange) *failure {
	before, _ := c.before.(*meta.KafkaTopic)
	if c.Prune {
		return w.judgePrune(c, before)
	}
	after := c.after.(*meta.KafkaTopic)
	if before != nil && after.KafkaName() != before.ClaimedName() {
		return fail(kerr.InvalidRequest, "the resource stands for topic %s, and a topic cannot be renamed", before.ClaimedName())
	}
	if err := after.Spec.Storage.Validate(); err != nil {
		return fail(kerr.InvalidRequest, "%s", err)
	}
	if _, err := after.ConfigOverrides(); err != nil {
		return fail(kerr.InvalidConfig, "%s", err)
	}
	var volumes []string
	if before != nil {
		volumes = before.Spec.Storage.Volumes
	}
	if w.RemoteStore && !slices.Equal(volumes, after.Spec.Storage.Volumes) { // as for AlterReplicaLogDirs
		if refusal := w.require(clusterRight(auth.OperationAlter)); refusal != nil {
			return refusal
		}
	}
	switch {
	case before == nil:
		return w.judgeCreation(c, after)
	case standsFor(before, before.ClaimedName()):
		return w.judgeEdit(c, before, after)
	case c.unchanged: // the operator may not have seen it yet
		return w.checkAgainst(before, after)
	}
	// The resource has no topic yet, so this edit may be what creates one.
	if refusal := w.require(topicRight(auth.OperationAlterConfigs, before.ClaimedName())); refusal != nil {
		return refusal
	}
	return w.judgeCreation(c, after)
}

func (w *resourceWriter) judgeCreation(c *resourceChange, after *meta.KafkaTopic) *failure {
	name := after.KafkaName()
	if !w.visible(w.request, auth.OperationCreate, auth.ResourceCluster, auth.ClusterName) {
		if refusal := w.require(topicRight(auth.OperationCreate, name)); refusal != nil {
			return refusal
		}
	}
	if refusal := w.checkClaim(c); refusal != nil {
		return refusal
	}
	if c.before == nil {
		if refusal := w.judgeReturn(c, after); refusal != nil {
			return refusal
		}
	}
	topic, image := &newTopic{request: w.creationRequest(c, after), returning: c.trashed != nil}, w.Images.Load()
	if refusal := w.checkNewTopic(image, topic, w.names, false); refusal != nil {
		return refusal
	}
	if w.boundPartitions(image, []*newTopic{topic}, int64(topic.partitions)); topic.failure != nil {
		return topic.failure
	}
	if meta.IsInternalTopicName(name) {
		after.Metadata.Labels[meta.InternalLabel] = "true"
	}
	decided := after.Copy()
	decided.Spec.Partitions = &topic.partitions
	if refusal := w.vetCreation(w.request, w.call.DryRun, decided, int32(topic.replication)); refusal != nil {
		return refusal
	}
	if refusal := w.addPartitions(c, topic.partitions, topic.partitions); refusal != nil {
		return refusal
	}
	w.names.take(name)
	return nil
}

// creationRequest is what CreateTopics would get for a manifest.
func (w *resourceWriter) creationRequest(c *resourceChange, topic *meta.KafkaTopic) *kmsg.CreateTopicsRequestTopic {
	request := &kmsg.CreateTopicsRequestTopic{Topic: topic.KafkaName(), NumPartitions: -1, ReplicationFactor: -1}
	if c.trashed != nil {
		request.NumPartitions = c.trashed.Status.PartitionCount
	}
	if count := topic.Spec.Partitions; count != nil { // -1 is no default in a manifest
		request.NumPartitions = max(*count, 0)
	}
	if count := topic.Spec.Replicas; count != nil && *count > 0 && *count <= math.MaxInt16 {
		request.ReplicationFactor = int16(*count)
	}
	for key, value := range valuesOf(topic) {
		request.Configs = append(request.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	return request
}

// addPartitions counts more partitions against the limit of a broker.
func (w *resourceWriter) addPartitions(c *resourceChange, count, more int32) *failure {
	if refusal := checkBrokerPartitions(w.partitions + int64(more)); refusal != nil {
		return refusal
	}
	c.partitions, c.mutated = count, more
	w.partitions += int64(more)
	return nil
}

// judgeReturn finds the topic that a creation brings back from the trash, if there is one.
func (w *resourceWriter) judgeReturn(c *resourceChange, after *meta.KafkaTopic) *failure {
	name := after.KafkaName()
	var trashed *meta.KafkaTopic
	if c.follows != nil && standsFor(c.follows.before.(*meta.KafkaTopic), name) { // this call prunes it
		trashed = c.follows.before.(*meta.KafkaTopic)
	} else {
		var refusal *failure
		if trashed, refusal = w.awaitTrash(w.trashWait, name); trashed == nil {
			return refusal
		}
	}
	if owner := setOf(trashed); owner == "" || owner != w.call.Set {
		return fail(kerr.TopicAlreadyExists, "topic %s is in the trash, and this set has not created it; "+
			"run kaas trash restore to get its records back, or kaas trash purge to start empty", name)
	}
	after.Spec.Config = withKept(after.Spec.Config, trashed.Spec.Config, isMirrorKey)
	if refusal := cmp.Or(w.require(rightsToSee(trashed)...), w.checkAgainst(trashed, after)); refusal != nil {
		return refusal
	}
	// Another retention may delete the records that come back.
	if !maps.Equal(trashed.Status.Config, valuesOf(after)) {
		if refusal := w.judgeTopicConfig(trashed, after); refusal != nil {
			return refusal
		}
	}
	c.trashed = trashed
	return nil
}

// awaitTrash is Trash.Returning once no topic of the name is on its way. A new topic must not
// take the name before that, or the old one would no longer come back.
func (w *resourceWriter) awaitTrash(ctx context.Context, name string) (topic *meta.KafkaTopic, _ *failure) {
	arrived := func() bool {
		arriving := w.Images.Load().Topic(name) != nil
		if !arriving && w.Trash != nil {
			topic, arriving = w.Trash.Returning(name)
		}
		return !arriving
	}
	for !arrived() {
		if ctx.Err() != nil {
			if err := w.CheckCreation(name, false); err != nil { // data that a start found unclaimed stays so
				return nil, fail(kerr.TopicAlreadyExists, "%s", err)
			}
			return nil, fail(kerr.RequestTimedOut, "topic %s has no resource, and is not in the trash yet; "+
				"try again, and look at the broker's log if it stays", name)
		}
		w.pool.Park(func() { clock.Sleep(ctx, trashPoll) })
	}
	return topic, nil
}

// askForRecords gives a new resource the id of its topic in the trash.
func (w *resourceWriter) askForRecords(ctx context.Context, c *resourceChange) *failure {
	topic, last := c.after.(*meta.KafkaTopic), &c.trashed.Status
	trashed, refusal := w.awaitTrash(ctx, last.TopicName)
	if refusal != nil {
		return refusal
	}
	if trashed == nil || trashed.Status.TopicID != last.TopicID || !w.Trash.Reserve(last.TopicName, last.TopicID) {
		return fail(kerr.TopicAlreadyExists, "topic %s is being purged from the trash, or its partitions are not on disk; "+
			"see kaas trash list", last.TopicName)
	}
	if w.RemoteStore { // only the operator writes the status there
		topic.Metadata.Annotations[meta.TopicIDAnnotation] = last.TopicID.String()
		if topic.Spec.Partitions == nil && c.partitions != w.Config.NumPartitions {
			topic.Spec.Partitions = &c.partitions
		}
		return nil
	}
	// Without topicName it is not served until the reconciler has put the new retention in force.
	topic.Status = meta.KafkaTopicStatus{TopicID: last.TopicID, PartitionCount: last.PartitionCount, Config: last.Config}
	return nil
}

// checkAgainst refuses a spec that the topic in force cannot follow.
func (w *resourceWriter) checkAgainst(before, after *meta.KafkaTopic) *failure {
	if err := config.CheckTopic(w.Config, after.KafkaName(), before.Status.Config, valuesOf(after)); err != nil {
		return fail(kerr.InvalidConfig, "%s", err)
	}
	if count := after.Spec.Partitions; count != nil && *count < before.Status.PartitionCount {
		return fail(kerr.InvalidPartitions, "spec.partitions is %d, but the topic has %d and partitions cannot be removed",
			*count, before.Status.PartitionCount)
	}
	return nil
}

// judgeEdit also compares with the status, because an edit that repairs a refused spec puts all of
// that spec in force.
func (w *resourceWriter) judgeEdit(c *resourceChange, before, after *meta.KafkaTopic) *failure {
	if refusal := w.checkAgainst(before, after); refusal != nil || c.unchanged {
		return refusal
	}
	name, have := before.ClaimedName(), before.Status.PartitionCount
	count := *cmp.Or(after.Spec.Partitions, &have)
	rest := after.Copy()
	if count > have {
		rest.Spec.Partitions = before.Spec.Partitions
		if refusal := w.require(topicRight(auth.OperationAlter, name)); refusal != nil {
			return refusal
		}
		if refusal := w.checkGrowth(w.request, &kmsg.CreatePartitionsRequestTopic{Topic: name, Count: count}, false, new(int64)); refusal != nil {
			return refusal
		}
	}
	if !sameContent(before, rest) || !maps.Equal(before.Status.Config, valuesOf(after)) {
		if refusal := w.judgeTopicConfig(before, after); refusal != nil {
			return refusal
		}
	}
	return w.addPartitions(c, count, count-have)
}

func (w *resourceWriter) judgeTopicConfig(before, after *meta.KafkaTopic) *failure {
	name, want := before.ClaimedName(), valuesOf(after)
	if refusal := w.require(topicRight(auth.OperationAlterConfigs, name)); refusal != nil {
		return refusal
	}
	change := valueChange(before.Status.Config, want)
	if len(change) == 0 {
		return nil
	}
	return w.vetConfigs(w.request, w.call.DryRun, &before.Metadata, name, "", change, want)
}

func (w *resourceWriter) judgePrune(c *resourceChange, topic *meta.KafkaTopic) *failure {
	name := topic.ClaimedName()
	if refusal := w.require(topicRight(auth.OperationDelete, name)); refusal != nil {
		return refusal
	}
	switch {
	case !w.Config.DeleteTopicEnable:
		return fail(kerr.TopicDeletionDisabled, "delete.topic.enable is false")
	case meta.IsInternalTopicName(name):
		return fail(kerr.InvalidRequest, "the internal topic %s cannot be pruned", name)
	case !standsFor(topic, name):
		return nil // it has no records
	}
	find := func(string) (*meta.KafkaTopic, error) { return topic, nil }
	if refusal := w.vetDeletion(w.request, w.call.DryRun, name, find); refusal != nil {
		return refusal
	}
	var policies Policies
	if w.RemoteStore { // each broker asks the policy again, without a principal
		policies = w.Policies
	}
	if err := VetRemoval(w.Config, policies, topic); err != nil {
		return fail(kerr.PolicyViolation, "the topic would stay without its resource: %s", err)
	}
	c.mutated = topic.Status.PartitionCount
	return nil
}
