package mirror

import (
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The session epochs that close the named session, and ask for a new one or for none.
const (
	newSessionEpoch = 0
	noSessionEpoch  = -1
)

// session is the fetcher's side of a fetch session (KIP-227). A request names only the partitions
// that have changed, and a response only those with news. A source that refuses the session gets
// full requests, each of which asks for one again.
type session struct {
	id, epoch int32
	byName    bool
	members   map[memberKey]*member
}

type memberKey struct {
	topicPartition
	topicID [16]byte
}

// member is what the source remembers of a partition.
type member struct {
	asked wish
	// told says that the source's last word on the partition was these offsets, without an error.
	told                    bool
	logStart, highWatermark int64
	inRequest               bool
}

// wish is a partition's part of a fetch request.
type wish struct {
	offset                            int64
	leaderEpoch, lastEpoch, sizeBytes int32
}

func (at *position) memberKey() memberKey { return memberKey{at.key(), at.topicID} }

// reset makes the next request a full one. It keeps the id, so that the source frees the slot.
func (s *session) reset() { s.epoch = newSessionEpoch }

// isSessionError reports whether the source has evicted the session, or disagrees about its state.
func isSessionError(err error) bool {
	return errors.Is(err, kerr.FetchSessionIDNotFound) || errors.Is(err, kerr.InvalidFetchSessionEpoch) ||
		errors.Is(err, kerr.FetchSessionTopicIDError)
}

// fill adds the partitions to a request.
func (s *session) fill(request *fetchRequest, positions []*position, limitBytes int32) {
	if len(positions) == 1 { // not worth one of the source's slots
		s.epoch = noSessionEpoch
	} else if s.byName != request.byName {
		s.reset()
	}
	if s.epoch <= newSessionEpoch {
		s.members, s.byName = make(map[memberKey]*member, len(positions)), request.byName
	}
	request.SessionID, request.SessionEpoch = s.id, s.epoch
	for _, at := range positions {
		m, asked := s.members[at.memberKey()], at.wish(limitBytes)
		if m == nil {
			m = &member{}
			s.members[at.memberKey()] = m
		}
		if m.asked != asked {
			request.add(at, asked)
		}
		m.asked, m.inRequest = asked, true
	}
	for key, m := range s.members {
		if !m.inRequest {
			delete(s.members, key)
			request.ForgottenTopics = append(request.ForgottenTopics, kmsg.FetchRequestForgottenTopic{
				Topic: key.topic, TopicID: key.topicID, Partitions: []int32{key.index},
			})
		}
		m.inRequest = false
	}
}

// advance takes the session id of a response without an error.
func (s *session) advance(id int32) {
	s.id = id
	if id == 0 {
		s.reset()
	} else {
		s.epoch = s.epoch%math.MaxInt32 + 1
	}
}

// complete gives the positions that the response has left out what the source said last.
func (s *session) complete(positions []*position) {
	for _, at := range positions {
		switch m := s.members[at.memberKey()]; {
		case at.got != nil:
			m.told = at.succeeded()
			m.logStart, m.highWatermark = at.got.LogStartOffset, at.got.HighWatermark
		case m.told && s.id != 0:
			got := kmsg.NewFetchResponseTopicPartition()
			got.LogStartOffset, got.HighWatermark = m.logStart, m.highWatermark
			at.got = &got
		default:
			s.reset()
		}
	}
}
