package meter

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"kaas/broker/traffic"
)

const (
	// traceWindows is how often an active producer is recorded again, which keeps it from eviction.
	traceWindows = 60_000 / windowMs
	// producerBytes is the memory of a producer, without its text.
	producerBytes = 400
	// anyTopic is the topic of a producer whose connection has more topics than are counted.
	anyTopic = ""
)

// trace remembers the producer id that the registry already has for a connection's topic.
type trace struct{ idPlusOne atomic.Int64 }

func (t *trace) clear() { t.idPlusOne.Store(0) }

// producerKey includes the client, so that one that uses another's id cannot replace its entry.
type producerKey struct {
	id    int64
	topic string
	traffic.Identity
}

type producer struct {
	producerKey
	// since and epoch are those of its first batch.
	since time.Time
	epoch int16
}

func (k *producerKey) bytes() int64 {
	return producerBytes + int64(len(k.topic)) + identityBytes(k.Identity)
}

func (c *Connection) traceProducer(t *trace, id int64, epoch int16, topicName string) {
	if id >= 0 && t.idPlusOne.Load() != id+1 {
		c.recordProducer(t, id, epoch, topicName)
	}
}

func (c *Connection) recordProducer(t *trace, id int64, epoch int16, topicName string) {
	t.idPlusOne.Store(id + 1)
	if c.registry == nil {
		return
	}
	c.mu.Lock()
	key := producerKey{id, topicName, c.about.Identity}
	c.mu.Unlock()
	c.registry.recordProducer(key, epoch)
}

// recordProducer evicts those that have been silent longest.
func (r *Registry) recordProducer(key producerKey, epoch int16) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known := r.producers[key]; known != nil {
		r.producerOrder.MoveToBack(known)
		return
	}
	r.producers[key] = r.producerOrder.PushBack(&producer{key, time.Now(), epoch})
	r.producerBytes.take(key.bytes())
	for r.producerBytes.exceeded() {
		oldest := r.producerOrder.Remove(r.producerOrder.Front()).(*producer)
		delete(r.producers, oldest.producerKey)
		r.producerBytes.release(oldest.bytes())
	}
}

// findProducers returns each client of each id once, the earliest first.
func (r *Registry) findProducers(query traffic.Query, viewer traffic.Viewer) []traffic.Producer {
	ids := slices.Sorted(slices.Values(query.ProducerIDs))
	var matches []*producer
	for _, p := range r.allProducers() {
		_, asked := slices.BinarySearch(ids, p.id)
		inTopic := query.Topic == "" || p.topic == query.Topic || p.topic == anyTopic
		if asked && inTopic && viewer.Sees(p.Principal) {
			matches = append(matches, p)
		}
	}
	slices.SortFunc(matches, func(a, b *producer) int {
		return cmp.Or(cmp.Compare(a.id, b.id), a.since.Compare(b.since))
	})
	var found []traffic.Producer
	seen := map[producerKey]bool{}
	for _, p := range matches {
		if key := (producerKey{id: p.id, Identity: p.Identity}); !seen[key] {
			seen[key] = true
			found = append(found, traffic.Producer{Broker: r.broker, ProducerID: p.id, Identity: p.Identity, Epoch: p.epoch, Since: p.since})
		}
	}
	return found
}

func (r *Registry) allProducers() []*producer {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]*producer, 0, len(r.producers))
	for e := r.producerOrder.Front(); e != nil; e = e.Next() {
		all = append(all, e.Value.(*producer))
	}
	return all
}
