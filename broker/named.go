package broker

import (
	"bytes"
	"hash/maphash"
	"math/bits"

	"kaas/codec"
	"kaas/meta"
)

// partitionsCompared: up to so many partitions of a request are compared with each other to find one that is named
// twice, more are hashed.
const partitionsCompared = 8

// namedPartitions finds a partition that a Produce, or a full Fetch, names again. Few are compared, many are hashed.
type namedPartitions struct {
	// table is open addressing: a place in the operation's partitions plus 1, 0 when free. At most half is used. nil:
	// there are few.
	table []int32
	kept  []int32 // memory of table
}

// namedSeed is secret, so that nobody can choose names that collide.
var namedSeed = maphash.MakeSeed()

func (n *namedPartitions) begin(count int) {
	n.table = nil
	if count <= partitionsCompared {
		return
	}
	size := 1 << bits.Len(uint(2*count-1))
	if cap(n.kept) < size {
		n.kept = make([]int32, size)
	}
	n.table = n.kept[:size]
	clear(n.table)
}

// end gives back what a large request has taken.
func (n *namedPartitions) end() {
	n.table = nil
	if cap(n.kept) > 4*fetchPartitionsKept {
		n.kept = nil
	}
}

// placeSearch goes through the places where a partition may stand in the table.
type placeSearch struct {
	table []int32
	at    uint64 // of the free place, at the end
}

func (n *namedPartitions) search(topic []byte, id meta.UUID, index int32) placeSearch {
	hash := maphash.Comparable(namedSeed, id) ^ maphash.Bytes(namedSeed, topic)
	hash += uint64(uint32(index)) * 0x9e3779b97f4a7c15
	return placeSearch{table: n.table, at: (hash ^ hash>>32) - 1}
}

// next is the next place plus 1, 0: the partition is not in the table.
func (s *placeSearch) next() int32 {
	s.at = (s.at + 1) & uint64(len(s.table)-1)
	return s.table[s.at]
}

// findFetched returns the partition that r names, if the request has named it before; if not, the caller appends it.
func (n *namedPartitions) findFetched(partitions []fetchPartition, r *codec.FetchPartition) *fetchPartition {
	if n.table == nil {
		for i := range partitions {
			if partitions[i].isNamed(r) {
				return &partitions[i]
			}
		}
		return nil
	}
	search := n.search(r.Topic, r.TopicID, r.Index)
	for place := search.next(); place != 0; place = search.next() {
		if p := &partitions[place-1]; p.isNamed(r) {
			return p
		}
	}
	n.table[search.at] = int32(len(partitions)) + 1
	return nil
}

func (p *fetchPartition) isNamed(r *codec.FetchPartition) bool {
	return p.index == r.Index && p.topicID == r.TopicID && bytes.Equal(p.topicName, r.Topic)
}

// findProduced is findFetched for a Produce.
func (n *namedPartitions) findProduced(partitions []producePartition, r *codec.ProducePartition) *producePartition {
	if n.table == nil {
		for i := range partitions {
			if partitions[i].isNamed(r) {
				return &partitions[i]
			}
		}
		return nil
	}
	search := n.search(r.Topic, r.TopicID, r.Index)
	for place := search.next(); place != 0; place = search.next() {
		if p := &partitions[place-1]; p.isNamed(r) {
			return p
		}
	}
	n.table[search.at] = int32(len(partitions)) + 1
	return nil
}

func (p *producePartition) isNamed(r *codec.ProducePartition) bool {
	return p.index == r.Index && p.topicID == r.TopicID && bytes.Equal(p.topicName, r.Topic)
}
