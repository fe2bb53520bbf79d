package coordinators

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/cluster/assignment"
	"kaas/logstore"
	"kaas/meta"
)

// assignedTopics corrects the broker's topics by the assignment. A coordinator whose resource cache lags
// would otherwise refuse the offsets of a new topic, or file them under the id of its predecessor.
type assignedTopics struct{ *cluster }

func (a assignedTopics) Topic(name string) Topic {
	served, state := a.served.Topic(name), a.Log.Current()
	if served != nil {
		if assigned := state.Topics[served.ID()]; assigned != nil && assigned.Phase == assignment.Active {
			return combine(served, assigned)
		}
	}
	var active *assignment.Topic
	for _, assigned := range a.names.Named(state, name) {
		if assigned.Phase != assignment.Active {
			continue
		}
		if active != nil {
			return nil // only a resource can say which of them has the name
		}
		active = assigned
	}
	switch {
	case active != nil:
		return combine(nil, active)
	case served != nil:
		return combine(served, state.Topics[served.ID()])
	}
	return nil
}

func (a assignedTopics) TopicByID(id meta.UUID) Topic {
	return combine(a.served.TopicByID(id), a.Log.Current().Topics[id])
}

// combine joins what the broker and the assignment know of one topic id. Either may be nil.
func combine(served Topic, assigned *assignment.Topic) Topic {
	switch {
	case assigned == nil:
		return served
	case assigned.Phase != assignment.Active:
		return nil
	case served != nil && served.Partitions() >= len(assigned.Partitions):
		return served
	}
	return assignedTopic{served, assigned}
}

// assignedTopic has partitions that this broker's resources do not show yet. served may be nil.
type assignedTopic struct {
	served   Topic
	assigned *assignment.Topic
}

func (t assignedTopic) Name() string    { return t.assigned.Name }
func (t assignedTopic) ID() meta.UUID   { return t.assigned.ID }
func (t assignedTopic) Partitions() int { return len(t.assigned.Partitions) }

func (t assignedTopic) Log(partition int32) (*logstore.Partition, *kerr.Error) {
	switch {
	case partition < 0 || int(partition) >= t.Partitions():
		return nil, kerr.UnknownTopicOrPartition
	case t.served != nil && int(partition) < t.served.Partitions():
		return t.served.Log(partition)
	}
	return nil, kerr.NotLeaderForPartition
}
