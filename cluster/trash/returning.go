package trash

import (
	"kaas/meta"
)

// A manifest from git has no status, so only its name ties it to the trash of a standalone broker. It
// gets the topic that had the name last. The other topics of that name may be what its owner expects,
// so they stop expiring.

// Returning returns the entry that a manifest with this Kafka name brings back, or nil.
func (b *Bin) Returning(name string) (last *Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range b.byName[name] {
		it := b.items[id]
		if it.purging || it.entry.Superseded || it.entry.Keep {
			continue
		}
		if last == nil || it.entry.RemovedAt.After(last.RemovedAt) {
			last = it.entry
		}
	}
	return last
}

// Declare keeps the entries of a name from expiring, because a manifest names it. Flush writes that.
func (b *Bin) Declare(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range b.byName[name] {
		if it := b.items[id]; !it.entry.Declared {
			it.amend(func(e *Entry) { e.Declared = true })
		}
	}
}

// Supersede marks the entries whose name another topic has, and returns those that it has changed.
// holder returns the id of the topic with a name, or zero. Flush writes the marks.
func (b *Bin) Supersede(holder func(name string) meta.UUID) (changed []*Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, it := range b.items {
		if other := holder(it.entry.Name()); !other.IsZero() && other != id && !it.entry.Superseded {
			it.amend(func(e *Entry) { e.Superseded = true })
			changed = append(changed, it.entry)
		}
	}
	return changed
}

func (it *item) amend(change func(*Entry)) {
	amended := *it.entry
	change(&amended)
	it.entry, it.amended = &amended, true
}
