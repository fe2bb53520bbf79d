package coordinators

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/broker/lag"
	"kaas/codec"
	"kaas/codec/offsetgap"
	"kaas/coord"
	"kaas/coord/group"
	"kaas/coord/share"
	"kaas/internal/contain"
)

// DescribeShareGroupOffsets (key 90), v0 and v1 (KIP-932).
//
//   - Group Describe for each group, and Topic Describe for each topic. Null topics ask for all that the
//     group has initialized and the client may see. Only that needs the group's coordinator.
//   - A group, topic or partition that does not exist has start offset -1, and no error.
//   - v1: the lag (KIP-1226), which is the high watermark less the start offset and the records that are
//     finished beyond it.
//   - If the share coordinator does not answer, the group gets its error. Kafka shows -1 then.
func (c *Coordinators) describeShareGroupOffsetsAPI() codec.API {
	return codec.API{
		Key: 90, Name: "DescribeShareGroupOffsets", MinVersion: 0, MaxVersion: 1, Class: codec.TwoPhase, Handle: c.offLoopWhenLarge(codec.Decoded(c.describeShareGroupOffsets)),
		Refuse: refuseEachRead(func(request *kmsg.DescribeShareGroupOffsetsRequest, code int16) kmsg.Response {
			response := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
			response.Groups = slices.Grow(response.Groups, len(request.Groups))
			for _, g := range request.Groups {
				response.Groups = append(response.Groups, shareOffsetsGroup{GroupID: g.GroupID, ErrorCode: code})
			}
			return response
		}),
	}
}

type (
	shareOffsetsGroup     = kmsg.DescribeShareGroupOffsetsResponseGroup
	shareOffsetsTopic     = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	shareOffsetsPartition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
)

// describeShareGroupOffsets has three stages: the partitions, their state, and the ends of their logs.
func (c *Coordinators) describeShareGroupOffsets(r *codec.Request, request *kmsg.DescribeShareGroupOffsetsRequest) {
	session := *r.Session // read here, on the loop that owns it
	response := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	response.Groups = make([]shareOffsetsGroup, len(request.Groups))
	all := newGather(len(request.Groups), func() { c.readShareOffsets(r, response) })
	for i, asked := range request.Groups {
		done := func(code int16, topics []shareOffsetsTopic) {
			all.part(func() {
				response.Groups[i] = shareOffsetsGroup{GroupID: asked.GroupID, ErrorCode: code, Topics: topics}
			})
		}
		switch {
		case !c.groupAllowed(r, auth.OperationDescribe, asked.GroupID):
			done(kerr.GroupAuthorizationFailed.Code, nil)
		case asked.Topics != nil:
			done(0, c.namedShareTopics(r, asked.Topics))
		default:
			c.submitRead(r, asked.GroupID, func(m *group.Machine, t *coord.Turn) {
				m.ShareTopics(t, asked.GroupID, coord.Once2(t, func(initialized []kmsg.AssignmentTopicPartition, err error) {
					var topics []shareOffsetsTopic
					visible := c.topicVisibility(&session)
					for _, topic := range initialized {
						if err == nil && !r.AnswerRefused() && visible(topic.Topic) {
							topics = append(topics, newShareOffsetsTopic(r, topic, nil))
						}
					}
					done(group.ErrorCode(err), topics)
				}))
			}, func(code int16) { done(code, nil) })
		}
	}
}

func (c *Coordinators) namedShareTopics(r *codec.Request, asked []kmsg.DescribeShareGroupOffsetsRequestGroupTopic) (topics []shareOffsetsTopic) {
	for i := 0; i < len(asked) && !r.AnswerRefused(); i++ {
		topic := kmsg.AssignmentTopicPartition{Topic: asked[i].Topic, Partitions: asked[i].Partitions}
		err := kerr.TopicAuthorizationFailed
		if c.allowed(r, auth.OperationDescribe, auth.ResourceTopic, topic.Topic) {
			topic.TopicID, err = c.topicIDOf(topic.Topic), nil
		}
		topics = append(topics, newShareOffsetsTopic(r, topic, err))
	}
	return topics
}

// newShareOffsetsTopic reserves and builds a topic whose partitions have no offset.
func newShareOffsetsTopic(r *codec.Request, asked kmsg.AssignmentTopicPartition, err *kerr.Error) shareOffsetsTopic {
	topic := shareOffsetsTopic{Topic: asked.Topic, TopicID: asked.TopicID}
	for _, number := range asked.Partitions {
		p := shareOffsetsPartition{Partition: number, StartOffset: share.NoOffset, Lag: lag.Unknown}
		if err != nil {
			p.ErrorCode = err.Code
		}
		if !r.ReserveAnswer(&p) {
			break
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	return topic
}

// shareOffset is a share partition with its places in the response, of which a request may ask for several.
type shareOffset struct {
	key     share.Key
	answers []*shareOffsetsPartition
	state   share.State
	err     *kerr.Error
}

// readShareOffsets asks the share coordinator once for each partition in the response that exists.
func (c *Coordinators) readShareOffsets(r *codec.Request, response *kmsg.DescribeShareGroupOffsetsResponse) {
	if r.AnswerRefused() {
		r.Respond(response)
		return
	}
	offsets := map[share.Key]*shareOffset{}
	for _, g := range response.Groups {
		for _, topic := range g.Topics {
			known := c.topics.TopicByID(topic.TopicID)
			for i := range topic.Partitions {
				p := &topic.Partitions[i]
				if known == nil || g.GroupID == "" || p.Partition < 0 || int(p.Partition) >= known.Partitions() {
					continue
				}
				key := share.Key{Group: g.GroupID, TopicID: topic.TopicID, Partition: p.Partition}
				if offsets[key] == nil {
					offsets[key] = &shareOffset{key: key}
				}
				offsets[key].answers = append(offsets[key].answers, p)
			}
		}
	}
	all := newGather(len(offsets), func() { c.answerShareOffsets(r, response, offsets) })
	for key, o := range offsets {
		c.ShareState().Summary(key, func(state share.State, err *kerr.Error) {
			all.part(func() { o.state, o.err = state, err })
		})
	}
}

func (c *Coordinators) answerShareOffsets(r *codec.Request, response *kmsg.DescribeShareGroupOffsetsResponse, offsets map[share.Key]*shareOffset) {
	defer r.Guard().Recover(c.logger)
	var started []*shareOffset
	var positions []lag.Position
	failures := map[string]int16{}
	for key, o := range offsets {
		contain.Point("share offsets", key.Group)
		switch {
		case o.err == kerr.UnknownTopicOrPartition: // it was deleted meanwhile
		case o.err != nil:
			failures[key.Group] = o.err.Code
		default:
			for _, p := range o.answers {
				p.StartOffset, p.LeaderEpoch = o.state.StartOffset, o.state.LeaderEpoch
			}
			if r.Version >= 1 && o.state.StartOffset != share.NoOffset && o.state.CompleteCount >= 0 {
				// With a position beyond the end, the leader reads no batch for its age.
				started, positions = append(started, o), append(positions, lag.Position{TopicID: key.TopicID, Partition: key.Partition, Offset: math.MaxInt64})
			}
		}
	}
	for i := range response.Groups {
		if g := &response.Groups[i]; failures[g.GroupID] != 0 {
			g.ErrorCode, g.Topics = failures[g.GroupID], nil
		}
	}
	if len(started) == 0 {
		r.Respond(response)
		return
	}
	submitted := c.submitWork(codec.Guarded(r, c.logger, func(r *codec.Request) {
		backlogs := c.backlogs(positions)
		if slices.ContainsFunc(backlogs, func(b lag.Backlog) bool { return offsetgap.MayFollow(b.HighWatermark) }) {
			for i := range positions { // only now is it worth the reads
				positions[i].Offset = started[i].state.StartOffset
			}
			backlogs = c.backlogs(positions)
		}
		for i, backlog := range backlogs {
			for _, p := range started[i].answers {
				if backlog.HighWatermark != lag.Unknown { // without a leader the start offset is still of use
					p.Lag = backlog.HighWatermark - backlog.GapOffsets - p.StartOffset - int64(started[i].state.CompleteCount)
				}
			}
		}
		r.Respond(response)
	}))
	if !submitted {
		r.API.Refuse(r, refusedCode, 0)
	}
}
