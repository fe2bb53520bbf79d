package controller

import (
	"cmp"
	"maps"
	"slices"

	"kaas/cluster/assignment"
)

// place adds the wanted topics and partitions, and gives a volume and a holder to each partition that
// has none. A partition whose volumes no Running broker has stays without both.
func (p *plan) place(wanted []WantedTopic, home string) {
	for _, want := range wanted {
		t := p.byID[want.ID]
		if t == nil {
			// A topic that replaces another waits until that one is trashed or deleted.
			if p.Topics[want.ID] != nil || p.names[want.Name] > 0 {
				continue
			}
			p.PutTopic(&assignment.Topic{ID: want.ID, Name: want.Name, Phase: assignment.Active})
			t = p.addTopic(p.Topics[want.ID])
		}
		if more := int(want.Partitions) - len(t.Partitions); more > 0 {
			t.Topic = p.EditTopic(t.ID)
			t.Partitions = append(t.Partitions, slices.Repeat([]assignment.Partition{{Target: assignment.NoNode, Preferred: assignment.NoNode}}, more)...)
		}
		if slices.ContainsFunc(t.Partitions, func(p assignment.Partition) bool { return p.Holder == 0 }) {
			if p.volumes == nil {
				p.volumes = p.volumeLoad(home)
			}
			p.placeTopic(t, want.Volumes, p.volumes)
		}
	}
}

// volumeLoad counts by volume the Running brokers that have it, and its partitions.
type volumeLoad struct {
	home                string
	brokers, partitions map[string]int
}

func (p *plan) volumeLoad(home string) *volumeLoad {
	load := &volumeLoad{home: home, brokers: map[string]int{}, partitions: map[string]int{}}
	for _, b := range p.brokers {
		for _, name := range b.Volumes {
			load.brokers[name]++
		}
	}
	for _, t := range p.byID {
		load.add(load.partitions, t, 1)
	}
	return load
}

func (v *volumeLoad) add(counts map[string]int, t *topic, sign int) {
	for _, part := range t.Partitions {
		if part.Holder != 0 {
			counts[cmp.Or(part.Volume, v.home)] += sign
		}
	}
}

func (p *plan) placeTopic(t *topic, allowed []string, load *volumeLoad) {
	candidates := slices.DeleteFunc(slices.Sorted(maps.Keys(load.brokers)), func(name string) bool {
		return len(allowed) > 0 && !slices.Contains(allowed, name)
	})
	if len(candidates) == 0 {
		return
	}
	ofTopic := map[string]int{}
	load.add(ofTopic, t, 1)
	for i := range t.Partitions {
		now := t.Partitions[i]
		if now.Holder != 0 {
			continue
		}
		// A volume that only some brokers have leaves fewer of them for a failover.
		now.Volume = slices.MinFunc(candidates, func(a, b string) int {
			return cmp.Or(cmp.Compare(load.brokers[b], load.brokers[a]), cmp.Compare(ofTopic[a], ofTopic[b]), cmp.Compare(load.partitions[a], load.partitions[b]))
		})
		ofTopic[now.Volume]++
		load.partitions[now.Volume]++
		b := p.leastLoaded(t, now.Volume)
		now.Holder, now.Target, now.Preferred = b.ID, b.NodeID, b.NodeID
		p.set(partition{t, int32(i)}, now)
	}
}
