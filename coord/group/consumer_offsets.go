package group

import (
	"kaas/coord"
	"kaas/coord/group/assignor"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *consumerGroup) admitCommit(m *Machine, _ *coord.Turn, req *kmsg.OffsetCommitRequest) int16 {
	return c.consumerCommit(req.MemberID, req.Generation, req.Version >= commitNamesUnknownGroup, func(had func(assignor.TopicID, int32) bool) bool {
		for i := range req.Topics {
			for j := range req.Topics[i].Partitions {
				p := &req.Topics[i].Partitions[j]
				if !m.metadataTooLarge(p.Metadata) && !had(req.Topics[i].TopicID, p.Partition) {
					return false
				}
			}
		}
		return true
	})
}

func (c *consumerGroup) checkTxnCommit(m *Machine, req *kmsg.TxnOffsetCommitRequest) int16 {
	code := c.consumerCommit(req.MemberID, req.Generation, true, func(had func(assignor.TopicID, int32) bool) bool {
		for i := range req.Topics {
			for j := range req.Topics[i].Partitions {
				p := &req.Topics[i].Partitions[j]
				if !m.metadataTooLarge(p.Metadata) && !had(req.Topics[i].TopicID, p.Partition) {
					return false
				}
			}
		}
		return true
	})
	if code == codeStaleMemberEpoch && req.Version < txnCommitNamesEpochs {
		return codeIllegalGeneration
	}
	return code
}

// consumerCommit says whether a member of a consumer group may commit
// (ConsumerGroup.validateOffsetCommit). A member that was given a new epoch and does
// not know it yet may commit what it has had since the epoch that it names (KIP-1251).
func (c *consumerGroup) consumerCommit(memberID string, epoch int32, mayBeOld bool, owns func(func(topic assignor.TopicID, partition int32) bool) bool) int16 {
	if epoch < 0 && len(c.members) == 0 {
		return 0
	}
	mem := c.members[memberID]
	switch {
	case mem == nil:
		return codeUnknownMemberID
	case !mem.isClassic() && !mayBeOld:
		return codeUnsupportedVersion
	case epoch == mem.epoch:
		return 0
	}
	had := func(topic assignor.TopicID, partition int32) bool {
		since, ok := mem.assigned[topic][partition]
		if !ok {
			since, ok = mem.revoking[topic][partition]
		}
		return ok && epoch >= since
	}
	if epoch < mem.epoch && owns(had) {
		return 0
	}
	return mem.staleCode()
}

// checkFetch: a member fetches in its epoch, and who names no member always may (v9,
// ConsumerGroup.validateOffsetFetch).
func (c *consumerGroup) checkFetch(memberID *string, epoch int32) int16 {
	switch mem := c.members[orEmpty(memberID)]; {
	case memberID == nil && epoch < 0:
		return 0
	case memberID == nil, mem == nil:
		return codeUnknownMemberID
	case epoch != mem.epoch:
		return mem.staleCode()
	}
	return 0
}

// staleCode is the error for a request in another epoch than the member's.
func (mem *consumerMember) staleCode() int16 {
	if mem.isClassic() {
		return codeIllegalGeneration
	}
	return codeStaleMemberEpoch
}

func (c *consumerGroup) checkOffsetDelete() int16 { return 0 }

// retainedSince is the commit time, because a consumer group does not record when it became empty.
func (c *consumerGroup) retainedSince(topic string, commitMs int64) (int64, bool) {
	return commitMs, !c.subscribesTo(topic)
}
