package served

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/logstore"
	"kaas/meta"
)

// Leadership says where a partition is served. Every request that reads or writes a log asks for it.
//
// The image says who leads, and the view has the open logs. Publish stores the view first and a
// lookup loads it last, so the view is never the older one. Where they differ, the view decides
// whether the partition exists. One that only the view has is new. One that the view lacks, although
// the image gives it to this broker, has just been deleted.
type Leadership struct {
	meta.Leadership
	// Partition is set exactly when State is LedHere. Epoch is not filled in then: the log has it.
	Partition *Partition
	// Topic is set by Find if the view has the topic.
	Topic *Topic
	// Clustered says that the partition is not served here and another broker may have it or take it,
	// so the client should look for its leader.
	Clustered bool
}

// Err returns the error code for a client, or nil if the partition is served here.
func (l Leadership) Err() *kerr.Error {
	switch l.State {
	case meta.LedHere:
		return nil
	case meta.LedElsewhere:
		return kerr.NotLeaderForPartition
	case meta.PartitionOffline:
		if l.Clustered {
			return kerr.NotLeaderForPartition
		}
		return kerr.KafkaStorageError
	}
	return kerr.UnknownTopicOrPartition
}

// LeadershipIn combines a topic of the image with the same topic of the view. Either may be nil.
func LeadershipIn(image *meta.Image, listed *meta.Topic, local *Topic, index int32) Leadership {
	switch l := image.Leadership(listed, index); {
	case l.State == meta.LedElsewhere || l.State == meta.PartitionOffline:
		return Leadership{Leadership: l, Clustered: image.Clustered}
	case local == nil || index < 0 || int(index) >= len(local.Partitions):
		return Leadership{Leadership: meta.Leadership{State: meta.PartitionUnknown, Leader: -1, Epoch: -1}}
	case local.Partitions[index] == nil:
		return offline(image)
	}
	return servedHere(image, local.Partitions[index])
}

func servedHere(image *meta.Image, p *Partition) Leadership {
	return Leadership{
		Leadership: meta.Leadership{State: meta.LedHere, Leader: image.NodeID, Epoch: -1},
		Partition:  p,
	}
}

func offline(image *meta.Image) Leadership {
	return Leadership{
		Leadership: meta.Leadership{State: meta.PartitionOffline, Leader: -1, Epoch: -1},
		Clustered:  image.Clustered,
	}
}

func (t *Topic) leadership(image *meta.Image, index int32) Leadership {
	if image.LeadsAll() {
		return LeadershipIn(image, nil, t, index)
	}
	return LeadershipIn(image, image.TopicByID(t.ID), t, index)
}

// Log returns the log of a partition that is served here, or the error of Leadership.Err.
func (t *Topic) Log(index int32) (*logstore.Partition, *kerr.Error) {
	l := t.leadership(t.images.Load(), index)
	if l.Partition == nil {
		return nil, l.Err()
	}
	return l.Partition.Log, nil
}

// Partition returns a partition that is served here, or the error of Leadership.Err.
func (c *Catalog) Partition(topic string, index int32) (*Partition, *kerr.Error) {
	image := c.images.Load()
	var l Leadership
	if local := c.Topic(topic); local != nil {
		l = local.leadership(image, index)
	} else {
		l = LeadershipIn(image, image.Topic(topic), nil, index)
	}
	return l.Partition, l.Err()
}

// PartitionName is a partition as Produce and the fetches name it, by TopicID or by Topic.
type PartitionName struct {
	ByID    bool
	Topic   []byte // may point into the request
	TopicID meta.UUID
	Index   int32
}

// Find looks up a partition for a Produce or a fetch, and notes the demand for one without a leader.
// The error is that of Leadership.Err, or UNKNOWN_TOPIC_ID.
func (c *Catalog) Find(name PartitionName) (Leadership, *kerr.Error) {
	image := c.images.Load()
	if local := c.View().topicOf(name); local != nil {
		l := local.leadership(image, name.Index)
		l.Topic = local
		if l.Clustered {
			local.Demand.notePartition(name.Index)
		}
		return l, l.Err()
	}
	if !name.ByID {
		l := LeadershipIn(image, image.TopicBytes(name.Topic), nil, name.Index)
		return l, l.Err()
	}
	listed := image.TopicByID(name.TopicID)
	l := LeadershipIn(image, listed, nil, name.Index)
	if listed == nil || image.Leadership(listed, name.Index).State == meta.LedHere {
		return l, kerr.UnknownTopicID
	}
	return l, l.Err()
}

// Recheck looks again at a partition that a request or a fetch session found served earlier.
func (c *Catalog) Recheck(p *Partition) Leadership {
	image := c.images.Load()
	if !image.LeadsAll() {
		l := image.Leadership(image.TopicByID(p.TopicID), p.Index)
		if l.State == meta.LedElsewhere || l.State == meta.PartitionOffline {
			return Leadership{Leadership: l, Clustered: image.Clustered}
		}
	}
	if image.Clustered && p.Removed.Load() && c.TopicByID(p.TopicID) != nil {
		return offline(image) // it is moving away, or has been away
	}
	return servedHere(image, p)
}

// NoLongerServed returns the error code for a partition that was served earlier, or nil if it still is.
func (c *Catalog) NoLongerServed(p *Partition) *kerr.Error {
	l := c.Recheck(p)
	if l.State != meta.LedElsewhere && !l.Clustered && p.Removed.Load() {
		return kerr.UnknownTopicOrPartition // its topic was deleted
	}
	return l.Err()
}

// LeaderHint returns the leader to name with NOT_LEADER_OR_FOLLOWER or FENCED_LEADER_EPOCH (KIP-951).
// found is what the request found earlier, or nil. This broker names itself only to a request that
// it served.
func (c *Catalog) LeaderHint(found *Partition, name PartitionName) (leader, epoch int32, ok bool) {
	if found == nil {
		l, _ := c.Find(name) // the request has its error code already
		return l.Leader, l.Epoch, l.State == meta.LedElsewhere
	}
	l := c.Recheck(found)
	if l.State == meta.LedHere {
		l.Epoch = found.Log.LeaderEpoch()
	}
	return l.Leader, l.Epoch, l.Leader >= 0
}
