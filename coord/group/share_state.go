package group

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"sync/atomic"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/coord/group/grouplog"
	"kaas/coord/share"
	"kaas/meta"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// shareGroupWaitingRequests may wait to alter or delete the offsets of one share group while another
	// such change is under way. More get COORDINATOR_LOAD_IN_PROGRESS, which clients retry.
	shareGroupWaitingRequests = 16
	// shareInitializeBackoffMs passes after a failed initialization of share partitions, so that the
	// heartbeats of a large group do not each try again.
	shareInitializeBackoffMs = 1_000
)

// A share group and the state of its partitions are in different logs, so a change has three steps:
//
//  1. The group records its intent: Initializing or Deleting.
//  2. After that commit, the share coordinator is called.
//  3. The group records the result. Only Initialized partitions are assigned.
//
// Whatever a crash interrupts, the group therefore knows of all state that may exist. A group has one
// change under way at a time, so that an initialization cannot overtake a deletion.

// stateCall is one call of the share coordinator, and then its result.
type stateCall struct {
	topic     assignor.TopicID
	partition int32
	// With both delete and initialize, the state is deleted first.
	delete, initialize bool
	startOffset        int64
	err                *kerr.Error
}

// stateChange is a change that is under way.
type stateChange struct {
	timeout coord.Timer
	failed  func(code int16)
	waiting []stateRequest
}

// stateRequest is a request that waits for a stateChange.
type stateRequest struct {
	retry  func(*coord.Turn)
	failed func(code int16)
}

// postpone reports whether the request must wait for a change of the group's state, and then queues it.
func (m *Machine) postpone(groupID string, request stateRequest) bool {
	change := m.stateChanges[groupID]
	switch {
	case change == nil:
		return false
	case len(change.waiting) >= shareGroupWaitingRequests:
		request.failed(ErrorCode(coord.ErrOverloaded))
	default:
		change.waiting = append(change.waiting, request)
	}
	return true
}

// changeState is step 2. It then calls either finish, in a later turn and with the errors in calls, or failed.
func (m *Machine) changeState(t *coord.Turn, s *shareGroup, calls []stateCall, finish func(*coord.Turn), failed func(code int16)) {
	if len(calls) == 0 {
		finish(t)
		return
	}
	id, epoch, config := s.id, s.epoch, &m.config.Share
	change := &stateChange{failed: failed}
	m.stateChanges[id] = change
	callsBytes := int64(len(calls)) * stateCallBytes
	m.usage.memory.Add(callsBytes, callsBytes)
	end := func(t *coord.Turn, finish func(*coord.Turn)) {
		t.Cancel(&change.timeout)
		delete(m.stateChanges, id)
		m.usage.memory.Add(-callsBytes, -callsBytes)
		finish(t)
		for _, request := range change.waiting {
			request.retry(t)
		}
	}
	change.timeout.Fire = func(t *coord.Turn) {
		end(t, func(*coord.Turn) { failed(kerr.CoordinatorNotAvailable.Code) })
	}
	t.Schedule(&change.timeout, t.NowMs+int64(config.StateTimeoutMs))
	t.Reply(func(err error) {
		if err != nil || m.stateChanges[id] != change {
			return // Unloaded or the timeout answers
		}
		callStore(config.State(), id, epoch, calls, func() {
			config.Post(id, func(now *Machine, t *coord.Turn) {
				if now.stateChanges[id] == change { // the shard may have been loaded again
					end(t, finish)
				}
			})
		})
	})
}

// callStore makes the calls. done runs on any goroutine when all have their results.
func callStore(store share.Store, groupID string, stateEpoch int32, calls []stateCall, done func()) {
	var left atomic.Int64
	left.Store(int64(len(calls)))
	for i := range calls {
		call := &calls[i]
		key := share.Key{Group: groupID, TopicID: call.topic, Partition: call.partition}
		returned := func(err *kerr.Error) {
			if call.err = err; left.Add(-1) == 0 {
				done()
			}
		}
		initialize := func(err *kerr.Error) {
			if err == nil && call.initialize {
				store.Initialize(key, stateEpoch, call.startOffset, returned)
			} else {
				returned(err)
			}
		}
		if call.delete {
			store.Delete(key, initialize)
		} else {
			initialize(nil)
		}
	}
}

// failStateChanges answers the requests that wait for the share coordinator.
func (m *Machine) failStateChanges(code int16) {
	for _, id := range slices.Sorted(maps.Keys(m.stateChanges)) {
		m.stateChanges[id].failed(code)
		for _, request := range m.stateChanges[id].waiting {
			request.failed(code)
		}
	}
	m.stateChanges = nil
}

// explained describes an error of the share coordinator. That reports a lack of memory with a code
// whose usual description is about the members of a consumer group.
func explained(err *kerr.Error) *kerr.Error {
	if err != kerr.GroupMaxSizeReached {
		return err
	}
	return &kerr.Error{Message: err.Message, Code: err.Code, Description: MemoryAdvice()}
}

// topicErrors is the first error of each topic that has one.
func topicErrors(calls []stateCall) map[assignor.TopicID]*kerr.Error {
	failures := map[assignor.TopicID]*kerr.Error{}
	for _, call := range calls {
		if call.err != nil {
			failures[call.topic] = cmp.Or(failures[call.topic], call.err)
		}
	}
	return failures
}

func callsByTopic(calls []stateCall) assignor.Partitions {
	all := assignor.Partitions{}
	for _, call := range calls {
		all[call.topic] = append(all[call.topic], call.partition)
	}
	return all
}

// initializeShare starts the initialization of the subscribed partitions that may have no state.
func (m *Machine) initializeShare(t *coord.Turn, s *shareGroup, image *meta.Image) *refusal {
	if s.stateChecked || t.NowMs < s.initializeAtMs || m.stateChanges[s.id] != nil {
		return nil
	}
	calls := s.uninitialized(image)
	if len(calls) == 0 {
		s.stateChecked = true
		return nil
	}
	s.initializeAtMs = t.NowMs + shareInitializeBackoffMs
	failed := func(code int16) {
		m.logger.Warn("share partitions were not initialized; a later heartbeat tries again",
			"group", s.id, "error", explained(kerr.TypedErrorForCode(code)))
	}
	if m.resumeDeletion(t, s, calls, func(*coord.Turn) { s.initializeAtMs = 0 }, failed) {
		return nil
	}
	if m.admitCalls(s, calls) != nil {
		return nil // the members keep the partitions that they have
	}
	if err := m.recordInitializing(t, s, image, calls); err != nil {
		return err
	}
	m.changeState(t, s, calls, func(t *coord.Turn) {
		for i := range calls {
			if calls[i].err == kerr.FencedStateEpoch {
				calls[i].err = nil // it has newer state than the group knows of, as after a restore
			}
		}
		// A topic counts as a whole. Otherwise the next attempt would take the rest for added partitions.
		failures := topicErrors(calls)
		for i := range calls {
			if calls[i].err = failures[calls[i].topic]; calls[i].err == nil {
				delete(s.unverified, calls[i].topic)
			}
		}
		if m.recordInitialized(t, s, calls) == nil && len(failures) == 0 {
			s.initializeAtMs = 0
		} else if len(failures) > 0 {
			failed(firstCode(failures))
		}
	}, failed)
	return nil
}

// admitCalls asks before share partitions are initialized. Their coordinators admit the state itself.
func (m *Machine) admitCalls(s *shareGroup, calls []stateCall) *refusal {
	demand := coord.NewMember
	for _, call := range calls {
		if !contains(s.topics[call.topic].Initialized, call.partition) {
			demand = coord.MoreState
		}
	}
	return m.admitBytes(s.id, demand, int64(len(calls))*stateCallBytes)
}

func firstCode(failures map[assignor.TopicID]*kerr.Error) int16 {
	return failures[slices.MinFunc(slices.Collect(maps.Keys(failures)), assignor.CompareTopics)].Code
}

func contains(sorted []int32, partition int32) bool {
	_, ok := slices.BinarySearch(sorted, partition)
	return ok
}

// uninitialized returns the calls for the subscribed partitions that may have no state. They keep any
// state that exists: the group forgets a topic in the trash, and an earlier attempt may arrive late.
func (s *shareGroup) uninitialized(image *meta.Image) (calls []stateCall) {
	for _, id := range topicIDs(image, slices.Collect(maps.Keys(s.names))) {
		known := s.topics[id]
		for p := range partitionCount(image)(id) {
			call := stateCall{topic: id, partition: p, initialize: true, startOffset: share.NoOffset}
			switch initialized, tried := contains(known.Initialized, p), contains(known.Initializing, p); {
			case initialized && !tried && !s.unverified[id]:
				continue
			case !initialized && len(known.Initialized) > 0:
				// A partition that is added to a topic is read from its start, whatever share.auto.offset.reset says.
				call.startOffset = share.FromZero
			}
			calls = append(calls, call)
		}
	}
	return calls
}

// resumeDeletion reports whether a topic of the calls has an interrupted deletion. It then completes that
// first, because the new state must not inherit from the old.
func (m *Machine) resumeDeletion(t *coord.Turn, s *shareGroup, calls []stateCall, finish func(*coord.Turn), failed func(code int16)) bool {
	deleting := grouplog.ShareTopics{}
	for _, call := range calls {
		if topic := s.topics[call.topic]; topic.Deleting {
			deleting[call.topic] = topic
		}
	}
	if len(deleting) == 0 {
		return false
	}
	m.deleteShareState(t, s, deleting, func(t *coord.Turn, failures map[assignor.TopicID]*kerr.Error) {
		if len(failures) > 0 {
			failed(firstCode(failures))
		} else {
			finish(t)
		}
	}, failed)
	return true
}

// recordInitializing is step 1 for calls of Initialize.
func (m *Machine) recordInitializing(t *coord.Turn, s *shareGroup, image *meta.Image, calls []stateCall) *refusal {
	topics := maps.Clone(s.topics)
	changes := slices.DeleteFunc(slices.Clone(calls), func(call stateCall) bool {
		return !call.delete && call.startOffset == share.NoOffset && contains(topics[call.topic].Initialized, call.partition)
	})
	for id, partitions := range callsByTopic(changes) {
		topics[id] = grouplog.ShareTopic{Name: image.TopicByID(id).Name, Initializing: grouplog.Union(topics[id].Initializing, partitions), Initialized: topics[id].Initialized}
	}
	return m.recordTopics(t, s, topics)
}

func (m *Machine) recordTopics(t *coord.Turn, s *shareGroup, topics grouplog.ShareTopics) *refusal {
	if bytes.Equal(topics.Encode(), s.topics.Encode()) {
		return nil
	}
	return m.emit(t, s.id, s.topicsRecord(topics))
}

// recordInitialized is step 3 for the calls of Initialize that succeeded.
func (m *Machine) recordInitialized(t *coord.Turn, s *shareGroup, calls []stateCall) *refusal {
	succeeded := callsByTopic(slices.DeleteFunc(slices.Clone(calls), func(call stateCall) bool { return call.err != nil }))
	topics := maps.Clone(s.topics)
	for id, partitions := range succeeded {
		if topic, ok := topics[id]; ok { // else it was deleted meanwhile
			slices.Sort(partitions)
			topic.Initialized = grouplog.Union(topic.Initialized, partitions)
			topic.Initializing = slices.DeleteFunc(slices.Clone(topic.Initializing), func(p int32) bool { return contains(partitions, p) })
			topics[id] = topic
		}
	}
	return m.recordTopics(t, s, topics)
}

// dropShareTopics returns the record that makes a share group forget deleted topics, if it has any. The
// share coordinator keeps their state until they leave the trash.
func (g *group) dropShareTopics(deleted func(name string, id [16]byte) bool) []coord.Record {
	s, ok := g.membership.(*shareGroup)
	if !ok {
		return nil
	}
	topics := maps.Clone(s.topics)
	maps.DeleteFunc(topics, func(id assignor.TopicID, topic grouplog.ShareTopic) bool { return deleted(topic.Name, id) })
	if len(topics) == len(s.topics) {
		return nil
	}
	return []coord.Record{s.topicsRecord(topics)}
}
