package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/internal/share/sharepartition"
	"kaas/internal/share/sharesession"
)

// ShareAcknowledge (key 79), v1 to v2.
//
//	v2   renewal of locks; the lock duration in the response (KIP-1222)
//
// It continues or closes a share session, and is answered when its acknowledgements are committed. Those
// of one partition succeed or fail together.

const (
	shareAcknowledgeKey          = 79
	shareAcknowledgeWithDuration = 2
)

func (b *Broker) shareAcknowledgeAPI() codec.API {
	return codec.API{Key: shareAcknowledgeKey, Name: "ShareAcknowledge", MinVersion: 1, MaxVersion: 2, Class: codec.TwoPhase,
		Note:   "answered after the commit of the acknowledgements",
		Handle: b.offLoopWhenLarge(b.handleShareAcknowledge), Refuse: refuseShareAtLimit}
}

func (b *Broker) handleShareAcknowledge(request *codec.Request) {
	var message kmsg.ShareAcknowledgeRequest
	if err := request.Decode(&message); err != nil {
		request.Fail(err)
		return
	}
	o := b.beginShare(request, message.GroupID, message.MemberID, message.ShareSessionEpoch)
	if o == nil {
		return
	}
	if o.epoch == sharesession.OpenEpoch {
		refuseShare(request, kerr.InvalidShareSessionEpoch, "Only a ShareFetch opens a share session.")
		return
	}
	if !o.applySession(&sharesession.Request{}) {
		return
	}
	o.renews = message.IsRenewAck
	for _, topic := range message.Topics {
		for _, partition := range topic.Partitions {
			var p shareItem
			p.TopicID, p.Index = topic.TopicID, partition.Partition
			for _, a := range partition.AcknowledgementBatches {
				p.acks = append(p.acks, sharepartition.Ack{First: a.FirstOffset, Last: a.LastOffset, Types: a.AcknowledgeTypes})
			}
			o.acks = append(o.acks, p)
		}
	}
	o.acknowledge(o.closeOrRespond)
}
