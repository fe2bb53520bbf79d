package assignment

import (
	"cmp"
	"slices"

	"kaas/meta"
)

// NewState returns the state of a cluster without brokers and topics.
func NewState(clusterID string) *State {
	return &State{
		Version: 1, ClusterID: clusterID, Controller: NoNode, NextIncarnation: 1,
		Incarnations: map[IncarnationID]*Incarnation{}, Topics: map[meta.UUID]*Topic{},
	}
}

// Serving reports whether the controller has accepted the broker, and it has not stopped since.
func (i *Incarnation) Serving() bool { return i.Phase == Running || i.Phase == Stopping }

// Live reports whether the incarnation's process may be serving. It is false for nil.
func (i *Incarnation) Live() bool {
	return i != nil && (i.Phase == Starting || i.Phase == Running || i.Phase == Stopping)
}

// OfNode returns the incarnation of a node that is not Dead, or nil. It may be Stopped.
func (s *State) OfNode(node int32) *Incarnation {
	for _, incarnation := range s.Incarnations {
		if incarnation.NodeID == node && incarnation.Phase != Dead {
			return incarnation
		}
	}
	return nil
}

// Live returns the incarnations that are Starting, Running or Stopping, sorted by node id.
func (s *State) Live() []*Incarnation {
	var live []*Incarnation
	for _, incarnation := range s.Incarnations {
		if incarnation.Live() {
			live = append(live, incarnation)
		}
	}
	slices.SortFunc(live, func(a, b *Incarnation) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return live
}

// IsDead reports whether an incarnation is Dead or has been cleaned up. It is false for 0 and for
// an id that this state has not given out yet.
func (s *State) IsDead(id IncarnationID) bool {
	if incarnation := s.Incarnations[id]; incarnation != nil {
		return incarnation.Phase == Dead
	}
	return id > 0 && id < s.NextIncarnation
}

// Partition returns one partition of a topic.
func (s *State) Partition(topic meta.UUID, index int32) (Partition, bool) {
	if t := s.Topics[topic]; t != nil && index >= 0 && int(index) < len(t.Partitions) {
		return t.Partitions[index], true
	}
	return Partition{}, false
}

// Leader returns the incarnation that clients should be sent to, or nil if the partition has not
// been created, or its holder is Stopped or Dead or lacks its volume.
func (s *State) Leader(p Partition) *Incarnation {
	if holder := s.Incarnations[p.Holder]; p.Created && holder.Live() && (p.Volume == "" || slices.Contains(holder.Volumes, p.Volume)) {
		return holder
	}
	return nil
}

// Refers reports whether an incarnation is Holder or MoveTo of any partition.
func (s *State) Refers(id IncarnationID) bool {
	for _, topic := range s.Topics {
		if slices.ContainsFunc(topic.Partitions, func(p Partition) bool { return p.Holder == id || p.MoveTo == id }) {
			return true
		}
	}
	return false
}
