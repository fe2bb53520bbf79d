//go:build e2e

package e2e

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
)

// sharePair is a share group and a topic on both brokers. The group has no members in its coordinator,
// which the leader of a partition does not ask, so its offsets can be altered at any time.
type sharePair struct {
	*pair
	t       *testing.T
	brokers [2]*harness.Broker
	group   string
	topics  [][2][16]byte // the ids that requests name: the topic's, one that is unknown, and those of deleted topics
	trace   []string
	// deleted is set once records are deleted. kaas forgets what lies before the log start offset, and Kafka keeps it
	// for a while. That changes when the start offset is stored, and which error an offset that was not delivered gets.
	deleted bool
	// aborted is set once a transaction is. Kafka acquires while a fetch's acknowledgements are written, so it
	// is chance whether the stored start offset passes the aborted records behind them. The lag is the same.
	aborted bool
}

// shareMember has a connection and perhaps a session on each broker.
type shareMember struct {
	id     string
	conns  [2]net.Conn
	epochs [2]int32 // of the next request; 0 without a session
	held   [2][]int64
}

// sharePart is a partition in a request. topic is an index of sharePair.topics.
type sharePart struct {
	topic     int
	partition int32
	acks      []shareAck
}

type shareAck struct {
	first, last int64
	types       []int8
}

const (
	shareGap int8 = iota
	shareAccept
	shareRelease
	shareReject
	shareRenew
)

// shareRequest is a ShareFetch or a ShareAcknowledge.
type shareRequest struct {
	acknowledge bool
	v1          bool
	open, close bool
	skew        int32 // is added to the session's epoch
	renew       bool
	recordLimit bool

	maxRecords, batchSize, maxBytes, waitMs int32

	parts, forgotten []sharePart
}

// shareAnswer is what is compared of a response. Messages are left out.
type shareAnswer struct {
	text     string
	code     int16
	acquired [2][]int64 // the offsets, by partition
	ackCode  int16      // of partition 0 of the pair's topic
}

// newSharePair sets the group's configuration: keys, each followed by its value.
func newSharePair(t *testing.T, brokers [2]*harness.Broker, topic *pair, configs ...string) *sharePair {
	s := &sharePair{pair: topic, t: t, brokers: brokers, group: topic.topic, topics: [][2][16]byte{topic.ids, {{1}, {1}}}}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("group configuration %v\n%s", configs, strings.Join(s.trace, "\n"))
		}
	})
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: s.group}
	for i := 0; i < len(configs); i += 2 {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: configs[i], Value: &configs[i+1]})
	}
	for side, conn := range s.conns {
		altered := exchange(t, conn, &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}})
		must(t, kerr.ErrorForCode(altered.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode))
		// Each configuration here sets the lock's duration, which a response shows once it is in force.
		probe := s.member("probe")
		eventually(t, walkPatience, func() error {
			if text := s.askOne(side, probe, shareRequest{open: true}).text; strings.Contains(text, "lock 30000") {
				return fmt.Errorf("%s still answers %s", sides[side], text)
			}
			return nil
		})
		s.askOne(side, probe, shareRequest{acknowledge: true, close: true})
	}
	return s
}

func (s *sharePair) note(format string, args ...any) {
	s.trace = append(s.trace, fmt.Sprintf(format, args...))
}

func (s *sharePair) member(id string) *shareMember {
	m := &shareMember{id: id}
	s.dial(m)
	return m
}

func (s *sharePair) dial(m *shareMember) {
	for side, b := range s.brokers {
		conn, err := net.Dial("tcp", b.Address)
		must(s.t, err)
		s.t.Cleanup(func() { _ = conn.Close() })
		m.conns[side] = conn
	}
}

// disconnect returns when both brokers have ended the member's session.
func (s *sharePair) disconnect(m *shareMember) {
	s.note("%s disconnects", m.id)
	for _, conn := range m.conns {
		must(s.t, conn.Close())
	}
	s.dial(m)
	for side := range sides {
		eventually(s.t, walkPatience, func() error {
			if code := s.askOne(side, m, shareRequest{acknowledge: true, skew: 1000}).code; code != kerr.ShareSessionNotFound.Code {
				return fmt.Errorf("%s answers %d for the session of a closed connection", sides[side], code)
			}
			return nil
		})
	}
	m.epochs, m.held = [2]int32{}, [2][]int64{}
}

// alter sets the start offsets of the first partitions. The first call waits for the coordinators.
func (s *sharePair) alter(offsets ...int64) {
	s.note("start offsets are set to %v", offsets)
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: s.topic}
	for i, offset := range offsets {
		topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: int32(i), StartOffset: offset})
	}
	for _, conn := range s.conns {
		eventually(s.t, time.Minute, func() error {
			exchange(s.t, conn, &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{s.group}})
			r := exchange(s.t, conn, &kmsg.AlterShareGroupOffsetsRequest{GroupID: s.group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}}).(*kmsg.AlterShareGroupOffsetsResponse)
			for _, topic := range r.Topics {
				for _, p := range topic.Partitions {
					r.ErrorCode = max(r.ErrorCode, p.ErrorCode, -p.ErrorCode)
				}
			}
			return kerr.ErrorForCode(r.ErrorCode)
		})
	}
}

func (s *sharePair) offsets(side int, partitions ...int32) kmsg.DescribeShareGroupOffsetsResponseGroup {
	topics := []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: s.topic, Partitions: partitions}}
	groups := []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: s.group, Topics: topics}}
	r := exchange(s.t, s.conns[side], &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: groups})
	return r.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0]
}

// startOffset is the group's stored start offset in partition 0.
func (s *sharePair) startOffset(side int) int64 {
	group := s.offsets(side, 0)
	must(s.t, kerr.ErrorForCode(group.ErrorCode))
	partition := group.Topics[0].Partitions[0]
	must(s.t, kerr.ErrorForCode(partition.ErrorCode))
	return partition.StartOffset
}

// deleteBefore moves the log start offset of partition 0.
func (s *sharePair) deleteBefore(offset int64) {
	s.deleted = true
	s.note("records before %d are deleted", offset)
	partitions := []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}
	topics := []kmsg.DeleteRecordsRequestTopic{{Topic: s.topic, Partitions: partitions}}
	for _, conn := range s.conns {
		r := exchange(s.t, conn, &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 10_000, Topics: topics})
		must(s.t, kerr.ErrorForCode(r.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode))
	}
}

// describe compares the stored start offsets and the lag.
func (s *sharePair) describe(partitions ...int32) {
	s.t.Helper()
	if s.deleted {
		return
	}
	var texts [2]string
	for side := range sides {
		group := s.offsets(side, partitions...)
		var lines []string
		for _, topic := range group.Topics {
			for _, p := range topic.Partitions {
				if s.aborted {
					p.StartOffset = min(p.StartOffset, 0)
				}
				lines = append(lines, fmt.Sprintf("partition %d: error %d, start %d, lag %d", p.Partition, p.ErrorCode, p.StartOffset, p.Lag))
			}
		}
		slices.Sort(lines)
		texts[side] = fmt.Sprintf("error %d %q", group.ErrorCode, lines)
	}
	s.note("DescribeShareGroupOffsets")
	s.agree(texts)
}

func (s *sharePair) agree(texts [2]string) {
	s.t.Helper()
	if texts[0] != texts[1] {
		s.t.Fatalf("DIFFERENCE\n kaas %s\nKafka %s", texts[0], texts[1])
	}
	s.note("   <- %s", texts[1])
}

// ask sends a request to both brokers and compares the answers.
func (s *sharePair) ask(m *shareMember, q shareRequest) shareAnswer {
	s.t.Helper()
	s.note("%s %s", m.id, q)
	return s.compare(m, [2]shareAnswer{s.askOne(0, m, q), s.askOne(1, m, q)})
}

func (s *sharePair) compare(m *shareMember, answers [2]shareAnswer) shareAnswer {
	s.t.Helper()
	s.agree([2]string{answers[0].text, answers[1].text})
	for i, offsets := range answers[0].acquired {
		m.held[i] = append(m.held[i], offsets...)
		slices.Sort(m.held[i])
		m.held[i] = slices.Compact(m.held[i])
	}
	return answers[0]
}

func (q shareRequest) String() string {
	text := fmt.Sprintf("ShareFetch of %d records, batch size %d, %d bytes, %d ms", q.maxRecords, q.batchSize, q.maxBytes, q.waitMs)
	if q.acknowledge {
		text = "ShareAcknowledge"
	}
	for i, set := range []bool{q.v1, q.open, q.close, q.skew != 0, q.renew, q.recordLimit} {
		if set {
			text += ", " + []string{"v1", "open", "close", "wrong epoch", "renew", "record limit"}[i]
		}
	}
	return fmt.Sprintf("%s: %v, forget %v", text, q.parts, q.forgotten)
}

func (s *sharePair) askOne(side int, m *shareMember, q shareRequest) shareAnswer {
	s.t.Helper()
	epoch, version := m.epochs[side]+q.skew, int16(2)
	if q.open {
		epoch = 0
	} else if q.close {
		epoch = -1
	}
	if q.v1 {
		version = 1
	}
	var answer shareAnswer
	if q.acknowledge {
		r := &kmsg.ShareAcknowledgeRequest{Version: version, GroupID: &s.group, MemberID: &m.id, ShareSessionEpoch: epoch, IsRenewAck: q.renew}
		for _, p := range q.parts {
			if id := s.topics[p.topic][side]; len(r.Topics) == 0 || r.Topics[len(r.Topics)-1].TopicID != id {
				r.Topics = append(r.Topics, kmsg.ShareAcknowledgeRequestTopic{TopicID: id})
			}
			topic, one := &r.Topics[len(r.Topics)-1], kmsg.ShareAcknowledgeRequestTopicPartition{Partition: p.partition}
			for _, a := range p.acks {
				one.AcknowledgementBatches = append(one.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{FirstOffset: a.first, LastOffset: a.last, AcknowledgeTypes: a.types})
			}
			topic.Partitions = append(topic.Partitions, one)
		}
		answer = s.acknowledged(side, exchange(s.t, m.conns[side], r).(*kmsg.ShareAcknowledgeResponse))
	} else {
		r := s.fetchRequest(side, q)
		r.Version, r.MemberID, r.ShareSessionEpoch = version, &m.id, epoch
		answer = s.fetched(side, q, exchange(s.t, m.conns[side], r).(*kmsg.ShareFetchResponse))
	}
	if answer.code == 0 {
		m.epochs[side] = epoch + 1
	}
	return answer
}

func (s *sharePair) fetchRequest(side int, q shareRequest) *kmsg.ShareFetchRequest {
	r := &kmsg.ShareFetchRequest{GroupID: &s.group, IsRenewAck: q.renew, MaxWaitMillis: q.waitMs, MinBytes: min(q.waitMs, 1), MaxBytes: q.maxBytes, MaxRecords: q.maxRecords, BatchSize: q.batchSize}
	if q.recordLimit {
		r.ShareAcquireMode = 1
	}
	for _, p := range q.parts {
		if id := s.topics[p.topic][side]; len(r.Topics) == 0 || r.Topics[len(r.Topics)-1].TopicID != id {
			r.Topics = append(r.Topics, kmsg.ShareFetchRequestTopic{TopicID: id})
		}
		topic, one := &r.Topics[len(r.Topics)-1], kmsg.ShareFetchRequestTopicPartition{Partition: p.partition}
		for _, a := range p.acks {
			one.AcknowledgementBatches = append(one.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: a.first, LastOffset: a.last, AcknowledgeTypes: a.types})
		}
		topic.Partitions = append(topic.Partitions, one)
	}
	for _, p := range q.forgotten {
		r.ForgottenTopicsData = append(r.ForgottenTopicsData, kmsg.ShareFetchRequestForgottenTopicsData{TopicID: s.topics[p.topic][side], Partitions: []int32{p.partition}})
	}
	return r
}

func (s *sharePair) topicIndex(side int, id [16]byte) int {
	return slices.IndexFunc(s.topics, func(ids [2][16]byte) bool { return ids[side] == id })
}

// refusal is the error code of an acknowledgement as it is compared.
func (s *sharePair) refusal(code int16) int16 {
	if s.deleted && code == kerr.InvalidRequest.Code {
		return kerr.InvalidRecordState.Code
	}
	return code
}

func (s *sharePair) acknowledged(side int, r *kmsg.ShareAcknowledgeResponse) shareAnswer {
	answer := shareAnswer{code: r.ErrorCode}
	var lines []string
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			if s.topicIndex(side, topic.TopicID) == 0 && p.Partition == 0 {
				answer.ackCode = p.ErrorCode
			}
			lines = append(lines, fmt.Sprintf("%d/%d: error %d", s.topicIndex(side, topic.TopicID), p.Partition, s.refusal(p.ErrorCode)))
		}
	}
	slices.Sort(lines)
	answer.text = fmt.Sprintf("error %d, lock %d %q", r.ErrorCode, r.AcquisitionLockTimeoutMillis, lines)
	return answer
}

// fetched leaves out partitions with nothing to report, unless they were acknowledged: clients look for those.
func (s *sharePair) fetched(side int, q shareRequest, r *kmsg.ShareFetchResponse) shareAnswer {
	answer := shareAnswer{code: r.ErrorCode}
	var lines []string
	for _, topic := range r.Topics {
		index := s.topicIndex(side, topic.TopicID)
		for _, p := range topic.Partitions {
			if index == 0 && p.Partition == 0 {
				answer.ackCode = p.AcknowledgeErrorCode
			}
			acknowledged := slices.ContainsFunc(q.parts, func(asked sharePart) bool {
				return asked.topic == index && asked.partition == p.Partition && len(asked.acks) > 0
			})
			if !acknowledged && p.ErrorCode == 0 && p.AcknowledgeErrorCode == 0 && len(p.Records) == 0 && len(p.AcquiredRecords) == 0 {
				continue
			}
			line := fmt.Sprintf("%d/%d: errors %d %d, acquired", index, p.Partition, p.ErrorCode, s.refusal(p.AcknowledgeErrorCode))
			for _, a := range p.AcquiredRecords {
				line += fmt.Sprintf(" %d-%dx%d", a.FirstOffset, a.LastOffset, a.DeliveryCount)
				for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
					answer.acquired[p.Partition] = append(answer.acquired[p.Partition], offset)
				}
			}
			line += ", batches"
			for _, h := range headersOf(p.Records) {
				line += fmt.Sprintf(" %d-%d/%x", h.baseOffset, h.lastOffset(), sumOf(h.payload)&0xff)
				if !h.sound {
					line += " with a wrong checksum"
				}
			}
			lines = append(lines, line)
		}
	}
	slices.Sort(lines)
	answer.text = fmt.Sprintf("error %d, lock %d %q", r.ErrorCode, r.AcquisitionLockTimeoutMillis, lines)
	return answer
}

func (a shareAnswer) empty() bool { return len(a.acquired[0])+len(a.acquired[1]) == 0 }
