package group

import (
	"maps"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/coord/group/grouplog"
	"kaas/coord/share"
	"kaas/meta"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareTopics lists the initialized partitions of a share group. Any other group has none.
func (m *Machine) ShareTopics(t *coord.Turn, id string, done func([]kmsg.AssignmentTopicPartition, error)) {
	initialized := assignor.Partitions{}
	if s, ok := lookup[*shareGroup](m, id); ok {
		for topicID, topic := range s.topics {
			if len(topic.Initialized) > 0 {
				initialized[topicID] = topic.Initialized
			}
		}
	}
	topics := describeAssignment(initialized, m.image()).TopicPartitions
	t.Reply(func(err error) { done(topics, err) })
}

// findEmptyShare is findShare for requests that change the group's offsets.
func (m *Machine) findEmptyShare(id string, create bool) (*shareGroup, *refusal) {
	if id == "" {
		return nil, refuse(codeInvalidGroupID, "a group id is missing")
	}
	s, err := m.findShare(id, create)
	if err == nil && s.occupied() {
		err = refuse(codeNonEmptyGroup, "group "+id+" is not empty; stop its members first")
	}
	return s, err
}

// wireError is the code and message of an error that may be nil.
func wireError(err *kerr.Error) (int16, *string) {
	if err == nil {
		return 0, nil
	}
	return err.Code, &explained(err).Description
}

// AlterShareOffsets sets start offsets of a share group without members, and makes the group if there is
// none. The handler has authorized the topics.
func (m *Machine) AlterShareOffsets(t *coord.Turn, req *kmsg.AlterShareGroupOffsetsRequest, done func(*kmsg.AlterShareGroupOffsetsResponse)) {
	failure := func(code int16) *kmsg.AlterShareGroupOffsetsResponse {
		return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: code}
	}
	failed := func(code int16) { done(failure(code)) }
	refused := func(err *refusal) {
		done(&kmsg.AlterShareGroupOffsetsResponse{ErrorCode: err.code, ErrorMessage: &err.message})
	}
	retry := func(t *coord.Turn) { m.AlterShareOffsets(t, req, done) }
	if m.postpone(req.GroupID, stateRequest{retry, failed}) {
		return
	}
	s, err := m.findEmptyShare(req.GroupID, true)
	if err != nil {
		refused(err)
		return
	}
	image := m.image()
	r, calls, answers := alterCalls(req, image)
	if m.resumeDeletion(t, s, calls, retry, failed) {
		return
	}
	if len(calls) > 0 {
		if err := m.admitCalls(s, calls); err != nil {
			refused(err)
			return
		}
		if err := m.recordInitializing(t, s, image, calls); err != nil {
			refused(err)
			return
		}
		s, _ = lookup[*shareGroup](m, s.id) // no longer the stand-in
	}
	m.changeState(t, s, calls, func(t *coord.Turn) {
		for answer, i := range answers {
			answer.ErrorCode, answer.ErrorMessage = wireError(calls[i].err)
		}
		if err := m.recordInitialized(t, s, calls); err != nil {
			refused(err)
			return
		}
		reply(t, done, r, failure)
	}, failed)
}

// alterCalls returns the response with the errors that the request itself has, the calls for the other
// partitions, and for each of their answers the index of its call. Of repeated partitions the last counts.
func alterCalls(req *kmsg.AlterShareGroupOffsetsRequest, image *meta.Image) (
	r *kmsg.AlterShareGroupOffsetsResponse, calls []stateCall, answers map[*kmsg.AlterShareGroupOffsetsResponseTopicPartition]int,
) {
	r = &kmsg.AlterShareGroupOffsetsResponse{Topics: make([]kmsg.AlterShareGroupOffsetsResponseTopic, len(req.Topics))}
	answers = map[*kmsg.AlterShareGroupOffsetsResponseTopicPartition]int{}
	indexes := map[topicPartition]int{}
	for i, asked := range req.Topics {
		answered, count := &r.Topics[i], 0
		answered.Topic, answered.Partitions = asked.Topic, make([]kmsg.AlterShareGroupOffsetsResponseTopicPartition, len(asked.Partitions))
		if topic := image.Topic(asked.Topic); topic != nil {
			answered.TopicID, count = topic.ID, len(topic.Partitions)
		}
		for j, p := range asked.Partitions {
			answer := &answered.Partitions[j]
			switch answer.Partition = p.Partition; {
			case count == 0 || int(p.Partition) >= count:
				answer.ErrorCode, answer.ErrorMessage = wireError(kerr.UnknownTopicOrPartition)
			case p.Partition < 0 || p.StartOffset < share.NoOffset:
				answer.ErrorCode, answer.ErrorMessage = codeInvalidRequest, kmsg.StringPtr("the partition is negative, or the start offset is below -1")
			default:
				key := topicPartition{asked.Topic, p.Partition}
				if _, repeated := indexes[key]; !repeated {
					indexes[key], calls = len(calls), append(calls, stateCall{})
				}
				// Initialize with NoOffset would keep the state.
				offset := p.StartOffset
				if offset == share.FromZero {
					offset-- // as invalid for a client as all offsets below it
				}
				calls[indexes[key]] = stateCall{topic: answered.TopicID, partition: p.Partition, delete: p.StartOffset == share.NoOffset, initialize: true, startOffset: offset}
				answers[answer] = indexes[key]
			}
		}
	}
	return r, calls, answers
}

// DeleteShareOffsets deletes the state of whole topics in a share group without members. The handler has
// authorized the topics.
func (m *Machine) DeleteShareOffsets(t *coord.Turn, req *kmsg.DeleteShareGroupOffsetsRequest, done func(*kmsg.DeleteShareGroupOffsetsResponse)) {
	failure := func(code int16) *kmsg.DeleteShareGroupOffsetsResponse {
		return &kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: code}
	}
	failed := func(code int16) { done(failure(code)) }
	if m.postpone(req.GroupID, stateRequest{func(t *coord.Turn) { m.DeleteShareOffsets(t, req, done) }, failed}) {
		return
	}
	s, err := m.findEmptyShare(req.GroupID, false)
	if err != nil {
		done(&kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: err.code, ErrorMessage: &err.message})
		return
	}
	if !s.hadTopics { // Kafka lists no topic then
		reply(t, done, &kmsg.DeleteShareGroupOffsetsResponse{}, failure)
		return
	}
	r := &kmsg.DeleteShareGroupOffsetsResponse{Topics: make([]kmsg.DeleteShareGroupOffsetsResponseTopic, len(req.Topics))}
	chosen, image := grouplog.ShareTopics{}, m.image()
	for i, asked := range req.Topics {
		answer := &r.Topics[i]
		answer.Topic = asked.Topic
		if topic := image.Topic(asked.Topic); topic == nil {
			answer.ErrorCode, answer.ErrorMessage = wireError(kerr.UnknownTopicOrPartition)
		} else if known, ok := s.topics[topic.ID]; !ok {
			answer.ErrorCode, answer.ErrorMessage = kerr.UnknownTopicOrPartition.Code, kmsg.StringPtr("the group has no offsets for this topic")
		} else {
			answer.TopicID, chosen[topic.ID] = topic.ID, known
		}
	}
	m.deleteShareState(t, s, chosen, func(t *coord.Turn, failures map[assignor.TopicID]*kerr.Error) {
		for i := range r.Topics {
			if answer := &r.Topics[i]; answer.ErrorCode == 0 {
				answer.ErrorCode, answer.ErrorMessage = wireError(failures[answer.TopicID])
			}
		}
		reply(t, done, r, failure)
	}, failed)
}

// deleteShareGroup deletes the state of a group without members, and then the group.
func (m *Machine) deleteShareGroup(t *coord.Turn, s *shareGroup, done func(code int16)) {
	if m.postpone(s.id, stateRequest{func(t *coord.Turn) { m.DeleteGroup(t, s.id, done) }, done}) {
		return
	}
	m.deleteShareState(t, s, s.topics, func(t *coord.Turn, failures map[assignor.TopicID]*kerr.Error) {
		switch {
		case len(failures) > 0:
			done(firstCode(failures))
		case s.occupied(): // a member has joined meanwhile
			done(codeNonEmptyGroup)
		default:
			m.removeGroup(t, s.group, done)
		}
	}, done)
}

// deleteShareState deletes the state of some of the group's topics. A topic that fails stays Deleting
// until its next deletion or use.
func (m *Machine) deleteShareState(t *coord.Turn, s *shareGroup, chosen grouplog.ShareTopics, finish func(*coord.Turn, map[assignor.TopicID]*kerr.Error), failed func(code int16)) {
	if len(chosen) == 0 {
		finish(t, nil)
		return
	}
	var calls []stateCall
	topics, count := maps.Clone(s.topics), partitionCount(m.image())
	for _, id := range chosen.Sorted() {
		// An interrupted deletion may have left state in any partition. The image may lag behind the lists.
		partitions := grouplog.Union(chosen[id].Initializing, chosen[id].Initialized)
		for p := range count(id) {
			partitions = append(partitions, p)
		}
		for _, p := range grouplog.Union(partitions, nil) {
			calls = append(calls, stateCall{topic: id, partition: p, delete: true})
		}
		topics[id] = grouplog.ShareTopic{Name: chosen[id].Name, Deleting: true}
	}
	if err := m.recordTopics(t, s, topics); err != nil {
		failed(err.code)
		return
	}
	m.changeState(t, s, calls, func(t *coord.Turn) {
		failures := topicErrors(calls)
		left := maps.Clone(s.topics)
		maps.DeleteFunc(left, func(id assignor.TopicID, _ grouplog.ShareTopic) bool {
			_, deleted := chosen[id]
			return deleted && failures[id] == nil
		})
		if err := m.recordTopics(t, s, left); err != nil {
			failed(err.code)
			return
		}
		finish(t, failures)
	}, failed)
}
