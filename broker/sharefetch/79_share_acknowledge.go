package sharefetch

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/coord/share"
)

// ShareAcknowledge (key 79), v1 to v2.
//
//	v2   renewal of locks; the lock duration in the response (KIP-1222)
//
// It continues or closes a share session, and is answered when its acknowledgements are committed. Those
// of one partition succeed or fail together.

const (
	acknowledgeKey          = 79
	acknowledgeWithDuration = 2
)

// AcknowledgeAPI returns ShareAcknowledge. Its handler does not block.
func (s *Server) AcknowledgeAPI() codec.API {
	return codec.API{
		Key: acknowledgeKey, Name: "ShareAcknowledge", MinVersion: 1, MaxVersion: 2, Class: codec.TwoPhase,
		Note:   "answered after the commit of the acknowledgements",
		Handle: s.handleAcknowledge, Refuse: refuseAtLimit,
	}
}

func (s *Server) handleAcknowledge(request *codec.Request) {
	var m kmsg.ShareAcknowledgeRequest
	if err := request.Decode(&m); err != nil {
		request.Fail(err)
		return
	}
	o := s.begin(request, m.GroupID, m.MemberID, m.ShareSessionEpoch)
	if o == nil {
		return
	}
	if o.epoch == share.OpenSessionEpoch {
		refuse(request, kerr.InvalidShareSessionEpoch, "Only a ShareFetch opens a share session.")
		return
	}
	if !o.applySession(&share.SessionRequest{}) {
		return
	}
	o.renews = m.IsRenewAck
	named := 0
	for _, topic := range m.Topics {
		named += len(topic.Partitions)
	}
	o.acks = make([]item, 0, named) // growing it would take five times the memory
	for _, topic := range m.Topics {
		for _, partition := range topic.Partitions {
			var p item
			p.TopicID, p.Index = topic.TopicID, partition.Partition
			for _, a := range partition.AcknowledgementBatches {
				ack := share.Ack{First: a.FirstOffset, Last: a.LastOffset, Types: a.AcknowledgeTypes}
				p.acks = append(p.acks, ack)
			}
			o.acks = append(o.acks, p)
		}
	}
	o.acknowledge(o.closeOrRespond)
}
