package controller

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
)

// plan edits one Change and keeps count of the load of the Running brokers. A partition counts for
// its Target, so a move that is under way is not planned a second time.
type plan struct {
	*assignment.Change
	sizes sharedvolume.Sizes

	// nodes has the incarnations that are not Dead, and running the Running ones among them.
	nodes   map[int32]*assignment.Incarnation
	running map[int32]*broker
	// brokers are the Running ones by node id, and topics the Active ones by topic id.
	brokers []*broker
	topics  []*topic
	racks   int
}

// broker is a Running incarnation and its load.
type broker struct {
	*assignment.Incarnation
	index, rack int
	partitions  int
	bytes       int64
	// moving counts the partitions on their way to or from it, and movable are those that balancing
	// may take from it. Only balance fills these.
	moving  int
	movable []partition
}

// topic is an Active topic and its number of partitions by broker and by rack.
type topic struct {
	*assignment.Topic
	byBroker, byRack []int32
	sizes            map[int32]int64
}

type partition struct {
	topic *topic
	index int32
}

func (p partition) get() assignment.Partition { return p.topic.Partitions[p.index] }
func (p partition) bytes() int64              { return p.topic.sizes[p.index] }

// hasVolume is true for "", which is the home volume.
func hasVolume(incarnation *assignment.Incarnation, volume string) bool {
	return volume == "" || slices.Contains(incarnation.Volumes, volume)
}

func newPlan(change *assignment.Change, sizes sharedvolume.Sizes) *plan {
	p := &plan{Change: change, sizes: sizes, nodes: map[int32]*assignment.Incarnation{}, running: map[int32]*broker{}}
	for _, incarnation := range change.Incarnations {
		if incarnation.Phase != assignment.Dead {
			p.nodes[incarnation.NodeID] = incarnation
		}
	}
	racks := map[string]int{}
	for _, node := range slices.Sorted(maps.Keys(p.nodes)) {
		if incarnation := p.nodes[node]; incarnation.Phase == assignment.Running {
			if _, known := racks[incarnation.Rack]; !known {
				racks[incarnation.Rack] = len(racks)
			}
			p.running[node] = &broker{Incarnation: incarnation, index: len(p.brokers), rack: racks[incarnation.Rack]}
			p.brokers = append(p.brokers, p.running[node])
		}
	}
	p.racks = len(racks)
	for _, t := range change.Topics {
		if t.Phase == assignment.Active {
			p.addTopic(t)
		}
	}
	slices.SortFunc(p.topics, func(a, b *topic) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return p
}

func (p *plan) addTopic(from *assignment.Topic) *topic {
	counts := make([]int32, len(p.brokers)+p.racks)
	t := &topic{Topic: from, byBroker: counts[:len(p.brokers)], byRack: counts[len(p.brokers):], sizes: p.sizes[from.ID]}
	p.topics = append(p.topics, t)
	for i := range t.Partitions {
		p.count(partition{t, int32(i)}, 1)
	}
	return t
}

// count adds a partition to the load of its Target, or with -1 takes it away.
func (p *plan) count(part partition, sign int) {
	now := part.get()
	if b := p.running[now.Target]; b != nil && now.Holder != 0 {
		b.partitions += sign
		b.bytes += int64(sign) * part.bytes()
		part.topic.byBroker[b.index] += int32(sign)
		part.topic.byRack[b.rack] += int32(sign)
	}
}

func (p *plan) set(part partition, to assignment.Partition) {
	p.count(part, -1)
	part.topic.Topic = p.EditTopic(part.topic.ID)
	part.topic.Partitions[part.index] = to
	p.count(part, 1)
}

// leastLoaded returns the broker that should get the next partition of a topic, or nil if none has the
// volume. Racks come after the totals, so that balancing does not undo the choice.
func (p *plan) leastLoaded(t *topic, volume string) *broker {
	var best *broker
	for _, b := range p.brokers {
		if best != nil && t.byBroker[b.index] > t.byBroker[best.index] {
			continue
		}
		better := best == nil || cmp.Or(
			cmp.Compare(t.byBroker[b.index], t.byBroker[best.index]), cmp.Compare(b.partitions, best.partitions),
			cmp.Compare(t.byRack[b.rack], t.byRack[best.rack]), cmp.Compare(b.bytes, best.bytes)) < 0
		if better && hasVolume(b.Incarnation, volume) {
			best = b
		}
	}
	return best
}
