package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/meta"
)

// leadership says where a partition is served. Every request that reads or writes a log asks for it.
// The lookups take no lock and do not allocate.
//
// The image says who leads, and the view has the open logs. The observer publishes the view first and
// a lookup loads it last, so the view is never the older one. Where they differ, the view decides
// whether the partition exists: one that only the view has is new, and one that is missing from the
// view although the image gives it to this broker has just been deleted.
type leadership struct {
	meta.Leadership
	// served is set exactly when State is LedHere. Epoch is not filled in then: the log has it.
	served *partitionState
	// clustered: another broker may take an offline partition, so the client should look for its leader.
	clustered bool
}

// err is the error code for a client, or nil if the partition is served here.
func (l leadership) err() *kerr.Error {
	switch l.State {
	case meta.LedHere:
		return nil
	case meta.LedElsewhere:
		return kerr.NotLeaderForPartition
	case meta.PartitionOffline:
		if l.clustered {
			return kerr.NotLeaderForPartition
		}
		return kerr.KafkaStorageError
	}
	return kerr.UnknownTopicOrPartition
}

// findLeadership combines a topic of the image with the same topic of the view. Either may be nil.
func findLeadership(image *meta.Image, listed *meta.Topic, local *topicState, index int32) leadership {
	switch l := image.Leadership(listed, index); {
	case l.State == meta.LedElsewhere || l.State == meta.PartitionOffline:
		return leadership{Leadership: l, clustered: image.Clustered}
	case local == nil || index < 0 || int(index) >= len(local.partitions):
		return leadership{Leadership: meta.Leadership{State: meta.PartitionUnknown, Leader: -1, Epoch: -1}}
	case local.partitions[index] == nil:
		return offline(image)
	}
	return servedHere(image, local.partitions[index])
}

func servedHere(image *meta.Image, p *partitionState) leadership {
	return leadership{Leadership: meta.Leadership{State: meta.LedHere, Leader: image.NodeID, Epoch: -1}, served: p}
}

func offline(image *meta.Image) leadership {
	return leadership{Leadership: meta.Leadership{State: meta.PartitionOffline, Leader: -1, Epoch: -1}, clustered: image.Clustered}
}

// leadershipIn looks up a partition of a topic of the view.
func (t *topicState) leadershipIn(image *meta.Image, index int32) leadership {
	if image.LeadsAll() {
		return findLeadership(image, nil, t, index)
	}
	return findLeadership(image, image.TopicByID(t.id), t, index)
}

// partition finds a partition that is served here. The errors are those of leadership.err.
func (b *Broker) partition(topic string, index int32) (*partitionState, *kerr.Error) {
	image := b.Images.Load()
	var l leadership
	if local := b.topic(topic); local != nil {
		l = local.leadershipIn(image, index)
	} else {
		l = findLeadership(image, image.Topic(topic), nil, index)
	}
	return l.served, l.err()
}

// partitionName is a partition as Produce and Fetch name it: by topic id, or by a view into the request.
type partitionName struct {
	byID  bool
	topic []byte
	id    meta.UUID
	index int32
}

// leadership looks up a partition of a Produce or Fetch request. The error is that of leadership.err,
// or UNKNOWN_TOPIC_ID.
func (b *Broker) leadership(name partitionName) (leadership, *kerr.Error) {
	image := b.Images.Load()
	var local *topicState
	if name.byID {
		local = b.topicByID(name.id)
	} else {
		local = b.topicBytes(name.topic)
	}
	if local != nil {
		l := local.leadershipIn(image, name.index)
		if l.clustered {
			local.demand.notePartition(name.index)
		}
		return l, l.err()
	}
	if !name.byID {
		l := findLeadership(image, image.TopicBytes(name.topic), nil, name.index)
		return l, l.err()
	}
	listed := image.TopicByID(name.id)
	l := findLeadership(image, listed, nil, name.index)
	if listed == nil || image.Leadership(listed, name.index).State == meta.LedHere {
		return l, kerr.UnknownTopicID
	}
	return l, l.err()
}

// leadershipOf looks again at a partition that a request or a fetch session found served earlier.
func (b *Broker) leadershipOf(p *partitionState) leadership {
	image := b.Images.Load()
	if !image.LeadsAll() {
		l := image.Leadership(image.TopicByID(p.topicID), p.index)
		if l.State == meta.LedElsewhere || l.State == meta.PartitionOffline {
			return leadership{Leadership: l, clustered: image.Clustered}
		}
	}
	if image.Clustered && p.removed.Load() && b.topicByID(p.topicID) != nil { // it is moving away, or has been away
		return offline(image)
	}
	return servedHere(image, p)
}

// noLongerServed is the error code for a partition that was served earlier, or nil if it still is.
func (b *Broker) noLongerServed(p *partitionState) *kerr.Error {
	l := b.leadershipOf(p)
	if l.State != meta.LedElsewhere && !l.clustered && p.removed.Load() {
		return kerr.UnknownTopicOrPartition // its topic was deleted
	}
	return l.err()
}

// leaderHint is the leader to name with NOT_LEADER_OR_FOLLOWER or FENCED_LEADER_EPOCH (KIP-951). served
// is what the request found earlier, or nil. This broker names itself only to a request that it served.
func (b *Broker) leaderHint(served *partitionState, name partitionName) (leader, epoch int32, ok bool) {
	if served == nil {
		l, _ := b.leadership(name)
		return l.Leader, l.Epoch, l.State == meta.LedElsewhere
	}
	l := b.leadershipOf(served)
	if l.State == meta.LedHere {
		l.Epoch = served.log.LeaderEpoch()
	}
	return l.Leader, l.Epoch, l.Leader >= 0
}

// topicName is the name of the topic with this id, wherever it is served, or "" if there is none.
func (b *Broker) topicName(id meta.UUID) string {
	if local := b.topicByID(id); local != nil {
		return local.name
	}
	if listed := b.Images.Load().TopicByID(id); listed != nil {
		return listed.Name
	}
	return ""
}
