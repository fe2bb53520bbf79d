package served

import (
	"slices"
	"sync"
	"sync/atomic"

	"kaas/broker/purgatory"
	"kaas/logstore"
	"kaas/meta"
)

// Partition is one served partition. It is the same object from the moment that it appears in a view
// until its topic is removed or it moves away. Log.Context points back to it.
type Partition struct {
	// The fields that a Produce touches come first, to keep them in one cache line.

	Log       *logstore.Partition
	TopicName string
	// Removed is set before a view without this partition is published, and before its parked requests
	// are woken. A request checks it after it has parked. So either the wake finds the request, or the
	// request sees Removed. It is cleared when the same open log is served again.
	Removed atomic.Bool
	Index   int32
	// Reserved says that only the broker writes the topic: an internal one, or that of the schema registry.
	Reserved bool
	// BytesIn and RecordsIn count what producers have appended.
	BytesIn, RecordsIn atomic.Int64
	// Fetches are the parked Fetch requests.
	Fetches purgatory.PartitionList
	// watchers is replaced under watchersMu, and read without it.
	watchers   atomic.Pointer[[]Watcher]
	watchersMu sync.Mutex

	TopicID meta.UUID
	// Serial numbers the Partition objects of a broker, from 1 on.
	Serial uint64
	// BytesOut counts the bytes of batches in fetch responses.
	BytesOut atomic.Int64
}

// PartitionOf returns the Partition of a log, or nil before the observer has attached one.
func PartitionOf(log *logstore.Partition) *Partition {
	p, _ := log.Context.(*Partition)
	return p
}

// Watcher follows a partition for longer than one request, as a share group does. Its methods are
// called with no lock held, and must not block.
type Watcher interface {
	// LogChanged is called whenever the partition's parked fetches are woken.
	LogChanged()
	// PartitionRemoved is called after the partition has left the view.
	PartitionRemoved()
}

// Watchers returns the current watchers. It takes no lock, and the caller must not change the list.
func (p *Partition) Watchers() []Watcher {
	if list := p.watchers.Load(); list != nil {
		return *list
	}
	return nil
}

// Watch adds a watcher, which must check Removed afterwards.
func (p *Partition) Watch(w Watcher) {
	p.watchersMu.Lock()
	defer p.watchersMu.Unlock()
	list := append(p.Watchers(), w) // readers of the old list do not look beyond its length
	p.watchers.Store(&list)
}

// Unwatch removes a watcher, if it has been added.
func (p *Partition) Unwatch(w Watcher) {
	p.watchersMu.Lock()
	defer p.watchersMu.Unlock()
	old := p.Watchers()
	if at := slices.Index(old, w); at >= 0 {
		list := slices.Concat(old[:at], old[at+1:])
		p.watchers.Store(&list)
	}
}

// VisibleEnd returns the offset up to which a reader with this isolation may read a log.
func VisibleEnd(log *logstore.Partition, isolation logstore.Isolation) int64 {
	switch isolation {
	case logstore.ReadLogEnd:
		return log.LogEndOffset()
	case logstore.ReadCommitted:
		return log.LastStableOffset()
	}
	return log.HighWatermark()
}
