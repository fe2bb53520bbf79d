package admin

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/codec"
	"kaas/internal/limits"
	"kaas/kube/rules"
	"kaas/meta"
)

// CreatePartitions, key 37, v0 to v3.
//
// spec.partitions of the resource is raised; the reply waits, at most the
// request's timeout, until this broker serves the new partitions. Internal topics
// are refused with INVALID_REQUEST while the others of the request go on
// (KAFKA-20029), unless
// controller.unstable.allow.internal.coordinator.partition.increase is set.
//
//	v2     flexible
//	v3     as v2 (the error code for throttling is new)
//
// Checks: Kafka's ControllerApis.createPartitions and
// ReplicationControlManager.createPartitions.
func (a *Admin) createPartitionsAPI() codec.API {
	return codec.API{
		Key: 37, Name: "CreatePartitions", MinVersion: 0, MaxVersion: 3, Class: codec.Pool,
		Handle: codec.Decoded(a.createPartitions), Refuse: refusing(refuseCreatePartitions),
		Note: "raises spec.partitions; internal topics are refused",
	}
}

func refuseCreatePartitions(request *kmsg.CreatePartitionsRequest, response *kmsg.CreatePartitionsResponse, errorCode int16, throttleMs int32) {
	response.ThrottleMillis = throttleMs
	for i := range request.Topics {
		topic := kmsg.NewCreatePartitionsResponseTopic()
		topic.Topic, topic.ErrorCode = request.Topics[i].Topic, errorCode
		response.Topics = append(response.Topics, topic)
	}
}

// growth is a topic that is to get more partitions.
type growth struct {
	request *kmsg.CreatePartitionsRequestTopic
	failure *failure
	edit    *change.Edit
}

func (a *Admin) createPartitions(r *codec.Request, request *kmsg.CreatePartitionsRequest) {
	ctx, cancel := a.deadline(r, request.TimeoutMillis)
	defer cancel()
	times := make(map[string]int, len(request.Topics))
	for i := range request.Topics {
		times[request.Topics[i].Topic]++
	}
	var growths []*growth
	var edits []*change.Edit
	var added int64
	for i := range request.Topics {
		g := &growth{request: &request.Topics[i]}
		if times[g.request.Topic] == 0 {
			continue // it is answered once
		}
		if g.failure = a.checkGrowth(r, g.request, times[g.request.Topic] > 1, &added); g.failure == nil {
			g.edit = growthOf(g.request, request.ValidateOnly)
			edits = append(edits, g.edit)
		}
		growths, times[g.request.Topic] = append(growths, g), 0
	}
	mutations := newMutationQuota(r, createPartitionsStrictVersion)
	a.writer.Write(r, change.Options{
		Source: rules.Request, DryRun: request.ValidateOnly, TimeoutMs: request.TimeoutMillis, Wait: ctx, Charge: mutations.charge,
	}, edits...)
	for _, g := range growths {
		if g.edit != nil {
			g.failure = a.asFailure(g.edit.Err)
		}
	}
	a.placement().placeManually(ctx, r, request.TimeoutMillis, manualGrowth(growths))
	response := request.ResponseKind().(*kmsg.CreatePartitionsResponse)
	for _, g := range growths {
		result := kmsg.NewCreatePartitionsResponseTopic()
		result.Topic = g.request.Topic
		if g.failure != nil {
			result.ErrorCode = g.failure.code.Code
			if g.failure.message != "" {
				result.ErrorMessage = &g.failure.message
			}
		}
		response.Topics = append(response.Topics, result)
	}
	response.ThrottleMillis = mutations.throttleMs()
	r.Respond(response)
}

func growthOf(request *kmsg.CreatePartitionsRequestTopic, validateOnly bool) *change.Edit {
	edit := &change.Edit{Kind: meta.KindTopic, Name: request.Topic}
	if validateOnly {
		edit.Lookup = change.AsServed
	}
	edit.Apply = func(before meta.Object) (meta.Object, error) {
		topic := rules.As[*meta.KafkaTopic](before)
		switch {
		case topic == nil:
			return nil, &failure{code: kerr.UnknownTopicOrPartition}
		case request.Count == topic.Status.PartitionCount:
			return nil, fail(kerr.InvalidPartitions, "Topic already has %d partition(s).", request.Count)
		}
		topic = topic.Copy()
		topic.Spec.Partitions = new(request.Count)
		return topic, nil
	}
	return edit
}

// manualGrowth returns the manual assignments of the partitions that were added.
func manualGrowth(growths []*growth) (placements []manualPlacement) {
	for _, g := range growths {
		topic := g.request
		if g.failure != nil || !g.edit.Written || len(topic.Assignment) == 0 {
			continue
		}
		m := manualPlacement{topic: topic.Topic, leaders: map[int32]int32{}, failure: &g.failure}
		for i, assignment := range topic.Assignment {
			m.leaders[topic.Count-int32(len(topic.Assignment)-i)] = assignment.Replicas[0]
		}
		placements = append(placements, m)
	}
	return placements
}

// checkGrowth finds the faults that only this request can have.
func (a *Admin) checkGrowth(r *codec.Request, request *kmsg.CreatePartitionsRequestTopic, duplicate bool, added *int64) *failure {
	image, facts := a.Images.Load(), a.writer.Facts()
	topic, fixed := image.Topic(request.Topic), facts.FixedPartitions(request.Topic)
	switch {
	case duplicate:
		return fail(kerr.InvalidRequest, "Duplicate topic name.")
	case !a.allowed(r, auth.OperationAlter, auth.ResourceTopic, request.Topic):
		return &failure{code: kerr.TopicAuthorizationFailed} // as Kafka, without a text
	case fixed != nil: // whatever the count is
		return kafkaRefusal(fixed)
	case topic == nil:
		return &failure{code: kerr.UnknownTopicOrPartition}
	}
	more := int64(request.Count) - int64(len(topic.Partitions))
	switch {
	case more <= 0:
		return nil // the edit is refused
	case *added+more > limits.PartitionsPerRequest:
		return fail(kerr.PolicyViolation, "Excessively large number of additional partitions per request.")
	case request.Assignment != nil && int64(len(request.Assignment)) != more:
		return fail(kerr.InvalidReplicaAssignment, "Attempted to add %d additional partition(s), but only %d assignment(s) were specified.", more, len(request.Assignment))
	}
	for _, assignment := range request.Assignment {
		if failure := checkReplicas(image, assignment.Replicas, -1); failure != nil {
			return failure
		}
	}
	*added += more
	return nil
}
