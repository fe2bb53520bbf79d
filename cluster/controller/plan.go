package controller

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/meta"
)

// plan edits one Change and keeps count of the load of the Running brokers. A partition counts for
// its Target, so a move that is under way is not planned a second time.
type plan struct {
	*assignment.Change
	sizes sharedvolume.Sizes

	// nodes has the incarnations that are not Dead, and running the Running ones among them.
	nodes   map[int32]*assignment.Incarnation
	running map[int32]*broker
	// brokers are the Running ones by node id.
	brokers []*broker
	racks   int

	// byID has the Active topics, and names counts them by name.
	byID  map[meta.UUID]*topic
	names map[string]int
	// topics are the same by topic id. Only newPlan and balance bring the list up to date.
	topics []*topic
	// unchecked are the topics whose Targets retarget looks at, by topic id.
	unchecked []*topic
	// volumes is nil until a partition is placed.
	volumes *volumeLoad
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
	p.byID, p.names = make(map[meta.UUID]*topic, len(change.Topics)), make(map[string]int, len(change.Topics))
	for _, t := range change.Topics {
		if t.Phase == assignment.Active {
			p.addTopic(t)
		}
	}
	p.listTopics()
	p.unchecked = p.topics
	return p
}

func compareIDs(a, b *topic) int { return bytes.Compare(a.ID[:], b.ID[:]) }

func (p *plan) listTopics() { p.topics = slices.SortedFunc(maps.Values(p.byID), compareIDs) }

// follow makes the plan edit another Change, and counts again only the topics that differ there. It
// does not matter whether the last Change was appended. It returns false if the brokers differ, which
// needs a new plan.
func (p *plan) follow(change *assignment.Change) bool {
	if !maps.Equal(p.Incarnations, change.Incarnations) {
		return false
	}
	p.unchecked = nil
	for id := range assignment.ChangedTopics(p.State, change.State) {
		if old := p.byID[id]; old != nil {
			p.removeTopic(old)
		}
		if t := change.Topics[id]; t != nil && t.Phase == assignment.Active {
			p.unchecked = append(p.unchecked, p.addTopic(t))
		}
	}
	slices.SortFunc(p.unchecked, compareIDs)
	p.Change = change
	return true
}

func (p *plan) addTopic(from *assignment.Topic) *topic {
	counts := make([]int32, len(p.brokers)+p.racks)
	t := &topic{Topic: from, byBroker: counts[:len(p.brokers)], byRack: counts[len(p.brokers):], sizes: p.sizes[from.ID]}
	p.byID[t.ID] = t
	p.names[t.Name]++
	p.countTopic(t, 1)
	return t
}

func (p *plan) removeTopic(t *topic) {
	delete(p.byID, t.ID)
	p.names[t.Name]--
	if p.names[t.Name] == 0 {
		delete(p.names, t.Name)
	}
	p.countTopic(t, -1)
}

func (p *plan) countTopic(t *topic, sign int) {
	for i := range t.Partitions {
		p.count(partition{t, int32(i)}, sign)
	}
	if p.volumes != nil {
		p.volumes.add(p.volumes.partitions, t, sign)
	}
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
