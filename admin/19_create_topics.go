package admin

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/codec"
	"kaas/internal/limits"
	"kaas/kube/rules"
	"kaas/meta"
)

// CreateTopics, key 19, v0 to v7.
//
// Each topic becomes a KafkaTopic resource; the reply waits, at most the
// request's timeout, until this broker serves all of them. When the wait ends
// first, the topic is reported as created with the zero id.
//
//	v0     no error message, no validate_only, no throttle time
//	v1     validate_only, error messages
//	v2     throttle time
//	v4     -1 partitions and replicas are the defaults (KIP-464); kaas takes them
//	       in older versions, too, as Kafka's controller does
//	v5     flexible; counts and configs in the reply (KIP-525)
//	v7     topic id in the reply (KIP-516)
//
// Order of checks and their messages: Kafka's ControllerApis.createTopics and
// ReplicationControlManager.createTopic.
func (a *Admin) createTopicsAPI() codec.API {
	return codec.API{
		Key: 19, Name: "CreateTopics", MinVersion: 0, MaxVersion: 7, Class: codec.Pool,
		Handle: codec.Decoded(a.createTopics), Refuse: refusing(refuseCreateTopics),
		Note: "each topic becomes a KafkaTopic resource; the response waits until the topic is served",
	}
}

func refuseCreateTopics(request *kmsg.CreateTopicsRequest, response *kmsg.CreateTopicsResponse, errorCode int16, throttleMs int32) {
	response.ThrottleMillis = throttleMs
	for i := range request.Topics {
		topic := newTopicResult(request.Topics[i].Topic)
		topic.ErrorCode = errorCode
		response.Topics = append(response.Topics, topic)
	}
}

// newTopic is one topic of a request on its way through the checks.
type newTopic struct {
	request     *kmsg.CreateTopicsRequestTopic
	partitions  int32
	replication int16
	overrides   map[string]string
	// Kafka finds nullConfig after the faults of the name, and badCounts after those of the configs.
	nullConfig, badCounts *failure

	failure *failure
	edit    *change.Edit
}

func (a *Admin) createTopics(r *codec.Request, request *kmsg.CreateTopicsRequest) {
	ctx, cancel := a.deadline(r, request.TimeoutMillis)
	defer cancel()
	topics := a.readNewTopics(r, request)
	var edits []*change.Edit
	for _, topic := range topics {
		if topic.failure == nil {
			topic.edit = a.creationOf(r, topic)
			edits = append(edits, topic.edit)
		}
	}
	mutations := newMutationQuota(r, createTopicsStrictVersion)
	a.writer.Write(r, change.Options{
		Source: rules.Request, DryRun: request.ValidateOnly, TimeoutMs: request.TimeoutMillis, Wait: ctx, Charge: mutations.charge,
	}, edits...)
	for _, topic := range topics {
		switch {
		case topic.edit == nil:
		case errors.Is(topic.edit.Err, meta.ErrAlreadyExists):
			topic.failure = kafkaRefusal(&rules.Refusal{Rule: rules.TopicExists, Name: topic.request.Topic})
		default:
			topic.failure = a.asFailure(topic.edit.Err)
		}
	}
	a.placement().placeManually(ctx, r, request.TimeoutMillis, manualTopics(topics))
	response := request.ResponseKind().(*kmsg.CreateTopicsResponse)
	response.Topics = make([]kmsg.CreateTopicsResponseTopic, 0, len(topics))
	for _, topic := range topics {
		response.Topics = append(response.Topics, a.createdTopic(r, topic))
	}
	response.ThrottleMillis = mutations.throttleMs()
	r.Respond(response)
}

func (a *Admin) creationOf(r *codec.Request, topic *newTopic) *change.Edit {
	return &change.Edit{
		Kind: meta.KindTopic, Name: topic.request.Topic, Lookup: change.New, Replicas: int32(topic.replication),
		Apply: func(meta.Object) (meta.Object, error) {
			resource := a.writer.NewTopic(topic.request.Topic, topic.partitions, topic.overrides)
			a.askForTopicID(r.Session.Principal, resource)
			return resource, nil
		},
		Check: func(_ rules.Change, refusal *rules.Refusal) error {
			switch {
			case refusal == nil || refusal.Rule > rules.InvalidConfig:
				return cmp.Or(topic.nullConfig, topic.badCounts).orNil()
			case refusal.Rule == rules.InvalidConfig:
				return topic.nullConfig.orNil()
			}
			return nil
		},
	}
}

// manualTopics returns the manual assignments of the topics that were created.
func manualTopics(topics []*newTopic) (placements []manualPlacement) {
	for _, topic := range topics {
		if topic.failure != nil || !topic.edit.Written || len(topic.request.ReplicaAssignment) == 0 {
			continue
		}
		m := manualPlacement{topic: topic.request.Topic, leaders: map[int32]int32{}, failure: &topic.failure}
		for _, assignment := range topic.request.ReplicaAssignment {
			m.leaders[assignment.Partition] = assignment.Replicas[0]
		}
		placements = append(placements, m)
	}
	return placements
}

// readNewTopics returns one entry per name, with the faults that only this request can have.
func (a *Admin) readNewTopics(r *codec.Request, request *kmsg.CreateTopicsRequest) []*newTopic {
	seen := make(map[string]*newTopic, len(request.Topics))
	topics := make([]*newTopic, 0, len(request.Topics))
	for i := range request.Topics {
		topic := &request.Topics[i]
		if first := seen[topic.Topic]; first != nil {
			first.failure = fail(kerr.InvalidRequest, "Duplicate topic name.")
			continue
		}
		seen[topic.Topic] = &newTopic{request: topic}
		topics = append(topics, seen[topic.Topic])
	}
	all := a.visible(r, auth.OperationCreate, auth.ResourceCluster, auth.ClusterName)
	image := a.Images.Load()
	var sum int64
	for _, topic := range topics {
		if topic.failure == nil && !all && !a.allowed(r, auth.OperationCreate, auth.ResourceTopic, topic.request.Topic) {
			topic.failure = fail(kerr.TopicAuthorizationFailed, "Authorization failed.")
		}
		if topic.failure != nil {
			continue
		}
		topic.readConfigs()
		if topic.badCounts = a.decideCounts(image, topic); topic.badCounts == nil && image.Topic(topic.request.Topic) == nil {
			sum += int64(max(topic.partitions, 0))
		}
	}
	for _, topic := range topics {
		if sum > limits.PartitionsPerRequest && topic.badCounts == nil && topic.partitions > 0 {
			topic.badCounts = fail(kerr.PolicyViolation,
				"Excessively large number of partitions per request: %d, at most %d.", sum, limits.PartitionsPerRequest)
		}
	}
	return topics
}

func (t *newTopic) readConfigs() {
	t.overrides = make(map[string]string, len(t.request.Configs))
	for _, entry := range t.request.Configs {
		if entry.Value == nil {
			t.nullConfig = fail(kerr.InvalidConfig, "Null value not supported for topic configs: %s", entry.Name)
			return
		}
		t.overrides[meta.DottedConfigKey(entry.Name)] = *entry.Value
	}
}

func (a *Admin) decideCounts(image *meta.Image, topic *newTopic) *failure {
	request := topic.request
	if len(request.ReplicaAssignment) > 0 {
		if request.ReplicationFactor != -1 {
			return fail(kerr.InvalidRequest, "A manual partition assignment was specified, but replication factor was not set to -1.")
		}
		if request.NumPartitions != -1 {
			return fail(kerr.InvalidRequest, "A manual partition assignment was specified, but numPartitions was not set to -1.")
		}
		return checkAssignment(image, topic)
	}
	topic.partitions, topic.replication = request.NumPartitions, request.ReplicationFactor
	if topic.replication == -1 {
		topic.replication = int16(a.Config.DefaultReplicationFactor)
	}
	if topic.partitions == -1 {
		topic.partitions = a.Config.NumPartitions
	}
	if topic.replication <= 0 {
		return fail(kerr.InvalidReplicationFactor, "Replication factor must be larger than 0, or -1 to use the default value.")
	}
	return nil
}

// checkAssignment validates a manual assignment as
// ReplicationControlManager.createTopic and validateManualPartitionAssignment
// do. kaas keeps one copy on the volume, so only the first replica of each
// partition has an effect.
func checkAssignment(image *meta.Image, topic *newTopic) *failure {
	replication := -1
	seen := make(map[int32]bool)
	for _, assignment := range topic.request.ReplicaAssignment {
		if seen[assignment.Partition] {
			return fail(kerr.InvalidReplicaAssignment, "Found multiple manual partition assignments for partition %d", assignment.Partition)
		}
		seen[assignment.Partition] = true
		if failure := checkReplicas(image, assignment.Replicas, replication); failure != nil {
			return failure
		}
		replication = len(assignment.Replicas)
	}
	for partition := range int32(len(seen)) {
		if !seen[partition] {
			return fail(kerr.InvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence")
		}
	}
	topic.partitions, topic.replication = int32(len(seen)), int16(replication)
	return nil
}

// checkReplicas validates the replicas of one partition; replication -1 takes
// any number of them.
func checkReplicas(image *meta.Image, replicas []int32, replication int) *failure {
	if len(replicas) == 0 {
		return fail(kerr.InvalidReplicaAssignment, "The manual partition assignment includes an empty replica list.")
	}
	sorted := slices.Sorted(slices.Values(replicas))
	for i, broker := range sorted {
		if !slices.ContainsFunc(image.Brokers, func(b meta.BrokerInfo) bool { return b.ID == broker }) {
			return fail(kerr.InvalidReplicaAssignment, "The manual partition assignment includes broker %d, but no such broker is registered.", broker)
		}
		if i > 0 && sorted[i-1] == broker {
			return fail(kerr.InvalidReplicaAssignment, "The manual partition assignment includes the broker %d more than once.", broker)
		}
	}
	if replication >= 0 && len(replicas) != replication {
		return fail(kerr.InvalidReplicaAssignment, "The manual partition assignment includes a partition with %d replica(s), but this is not consistent with previous partitions, which have %d replica(s).", len(replicas), replication)
	}
	return nil
}

func newTopicResult(name string) kmsg.CreateTopicsResponseTopic {
	result := kmsg.NewCreateTopicsResponseTopic()
	result.Topic = name
	result.NumPartitions, result.ReplicationFactor = -1, -1
	result.Configs = []kmsg.CreateTopicsResponseTopicConfig{} // null is "not known" to some clients
	return result
}

// createdTopic is the reply for one topic.
func (a *Admin) createdTopic(r *codec.Request, topic *newTopic) kmsg.CreateTopicsResponseTopic {
	result := newTopicResult(topic.request.Topic)
	if problem := topic.failure; problem != nil {
		result.ErrorCode, result.ErrorMessage = problem.code.Code, &problem.message
		return result
	}
	served := a.Images.Load().Topic(topic.request.Topic)
	if topic.edit.Written && served != nil && len(served.Partitions) >= int(topic.partitions) {
		result.TopicID = served.ID
	}
	if r.Version < 5 {
		return result
	}
	if !a.visible(r, auth.OperationDescribeConfigs, auth.ResourceTopic, topic.request.Topic) {
		result.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
		return result
	}
	result.NumPartitions, result.ReplicationFactor = topic.partitions, topic.replication
	for _, entry := range a.Config.DescribeTopicAsWritten(maps.Clone(topic.overrides)) {
		value := kmsg.NewCreateTopicsResponseTopicConfig()
		value.Name, value.ReadOnly, value.IsSensitive = entry.Key.Name, entry.ReadOnly, entry.Key.Sensitive()
		value.Source = int8(entry.Source)
		if !entry.Null && !value.IsSensitive {
			value.Value = valueOrNull(entry.Value)
		}
		result.Configs = append(result.Configs, value)
	}
	return result
}
