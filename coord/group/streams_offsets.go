package group

import (
	"kaas/coord"
	"kaas/coord/group/grouplog"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (s *streamsGroup) admitCommit(m *Machine, _ *coord.Turn, req *kmsg.OffsetCommitRequest) int16 {
	if s.members[req.MemberID] != nil && req.Version < commitNamesUnknownGroup {
		return codeUnsupportedVersion
	}
	mem, code := s.committer(req.MemberID, req.Generation)
	for i := 0; mem != nil && i < len(req.Topics); i++ {
		for _, p := range req.Topics[i].Partitions {
			if !m.metadataTooLarge(p.Metadata) && !s.ownedSince(mem, req.Generation, req.Topics[i].Topic, p.Partition) {
				return codeStaleMemberEpoch
			}
		}
	}
	return code
}

func (s *streamsGroup) checkTxnCommit(m *Machine, req *kmsg.TxnOffsetCommitRequest) int16 {
	mem, code := s.committer(req.MemberID, req.Generation)
	for i := 0; mem != nil && i < len(req.Topics); i++ {
		for _, p := range req.Topics[i].Partitions {
			if !m.metadataTooLarge(p.Metadata) && !s.ownedSince(mem, req.Generation, req.Topics[i].Topic, p.Partition) {
				code = codeStaleMemberEpoch
			}
		}
	}
	if code == codeStaleMemberEpoch && req.Version < txnCommitNamesEpochs {
		return codeIllegalGeneration
	}
	return code
}

// committer checks who commits. It returns the member if it names an older epoch, so that each
// partition must be checked too.
func (s *streamsGroup) committer(memberID string, epoch int32) (behind *streamsMember, code int16) {
	switch mem := s.members[memberID]; {
	case epoch < 0 && !s.occupied():
		return nil, 0
	case mem == nil:
		return nil, codeUnknownMemberID
	case epoch > mem.Epoch:
		return nil, codeStaleMemberEpoch
	case epoch < mem.Epoch:
		return mem, 0
	}
	return nil, 0
}

// ownedSince reports whether the member has had the partition's task active since the epoch.
func (s *streamsGroup) ownedSince(mem *streamsMember, epoch int32, topic string, partition int32) bool {
	if !s.subscribesTo(topic) {
		return false
	}
	id := grouplog.TaskID{Subtopology: s.topology.readers[topic], Partition: partition}
	task, ok := mem.Assigned.Find(grouplog.Active, id)
	if !ok {
		task, ok = mem.Revoking.Find(grouplog.Active, id)
	}
	return ok && epoch >= task.Epoch
}

func (s *streamsGroup) checkFetch(memberID *string, epoch int32) int16 {
	switch mem := s.members[orEmpty(memberID)]; {
	case memberID == nil && epoch < 0:
		return 0
	case mem == nil:
		return codeUnknownMemberID
	case epoch != mem.Epoch:
		return codeStaleMemberEpoch
	}
	return 0
}

func (s *streamsGroup) checkOffsetDelete() int16 { return 0 }

// subscribesTo is true for the inputs of the topology while the group has members.
func (s *streamsGroup) subscribesTo(topic string) bool {
	if !s.occupied() || s.topology == nil {
		return false
	}
	_, ok := s.topology.readers[topic]
	return ok
}

// retainedSince is the commit time, because the group does not record when it became empty.
func (s *streamsGroup) retainedSince(topic string, commitMs int64) (int64, bool) {
	return commitMs, !s.subscribesTo(topic)
}
