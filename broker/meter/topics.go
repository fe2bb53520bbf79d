package meter

import (
	"encoding/binary"
	"sync/atomic"

	"kaas/internal/limits"
	"kaas/meta"
)

const (
	// freeTopics are part of the estimate for each connection, so most clients never ask for memory.
	freeTopics = 2
	// topicBytes is the memory of a topic and of its slots.
	topicBytes = 128
)

// topic has one connection's bytes of one topic.
type topic struct {
	id       meta.UUID
	counters [directions]counter
	trace    trace
	name     string
}

// topicTable is a hash table with linear probing, which is read without a lock. It is at most half
// full, nothing is removed, and it grows by being replaced. Writers hold the connection's lock.
type topicTable struct{ slots []atomic.Pointer[topic] }

// slot returns the slot of a topic, or the empty one where it belongs.
func (t *topicTable) slot(id *meta.UUID) *atomic.Pointer[topic] {
	mask := uint(len(t.slots)) - 1
	for i := uint(binary.LittleEndian.Uint32(id[:]) ^ binary.BigEndian.Uint32(id[12:])); ; i++ {
		slot := &t.slots[i&mask]
		if found := slot.Load(); found == nil || found.id == *id {
			return slot
		}
	}
}

func (t *topicTable) find(id *meta.UUID) *topic {
	if t == nil {
		return nil
	}
	// Another topic may have taken the empty slot meanwhile.
	if found := t.slot(id).Load(); found != nil && found.id == *id {
		return found
	}
	return nil
}

// each is no iterator, because checklocks cannot follow one while a lock is held.
func (t *topicTable) each(visit func(*topic)) {
	if t == nil {
		return
	}
	for i := range t.slots {
		if found := t.slots[i].Load(); found != nil {
			visit(found)
		}
	}
}

// Wrote counts a batch that was appended. Its producer id is negative if it has none.
func (c *Connection) Wrote(topicID *meta.UUID, topicName string, bytes int, producerID int64, epoch int16) {
	t := c.topics.Load().find(topicID)
	if t == nil {
		t = c.addTopic(topicID, topicName)
	}
	if t == nil {
		c.traceProducer(&c.uncountedTrace, producerID, epoch, anyTopic)
		return
	}
	t.counters[written].total.Add(int64(bytes))
	c.traceProducer(&t.trace, producerID, epoch, topicName)
}

// Read counts the batches of a partition in a response.
func (c *Connection) Read(nowMs int64, topicID *meta.UUID, topicName string, bytes int) {
	c.advance(nowMs) // the fetch may have waited for some windows
	t := c.topics.Load().find(topicID)
	if t == nil {
		t = c.addTopic(topicID, topicName)
	}
	if t != nil {
		t.counters[read].total.Add(int64(bytes))
	}
}

// addTopic returns nil if there is no room, and from then on takes no lock.
func (c *Connection) addTopic(id *meta.UUID, name string) *topic {
	if c.incomplete.Load() {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	table := c.topics.Load()
	if found := table.find(id); found != nil {
		return found
	}
	if c.topicCount == limits.ClientTopics || !c.chargeTopic() {
		c.incomplete.Store(true)
		return nil
	}
	c.topicCount++
	if table == nil || 2*c.topicCount > len(table.slots) {
		larger := &topicTable{slots: make([]atomic.Pointer[topic], max(2*freeTopics, 4*(c.topicCount-1)))}
		table.each(func(t *topic) {
			larger.slot(&t.id).Store(t)
		})
		table = larger
		c.topics.Store(table)
	}
	added := &topic{id: *id, name: name}
	table.slot(id).Store(added)
	return added
}

// +checklocks:c.mu
func (c *Connection) chargeTopic() bool {
	if c.topicCount < freeTopics || c.registry == nil || c.ended.Load() {
		return true
	}
	if !c.registry.topicBytes.tryTake(topicBytes) {
		return false
	}
	c.chargedBytes += topicBytes
	return true
}
