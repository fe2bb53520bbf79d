package broker

import "kaas/broker/served"

// deferredWakes are the partitions that an event loop appends to, and whose parked fetches it wakes
// after all the requests that it has read together. A fetch of several partitions then finds the new
// records of all. The event loop owns it.
type deferredWakes struct{ partitions []*served.Partition }

// hold is called before an append.
func (d *deferredWakes) hold(p *served.Partition) {
	p.Fetches.DeferWakes()
	d.partitions = append(d.partitions, p)
}

// wake is called when all appends are done.
func (d *deferredWakes) wake(b *Broker) {
	for _, p := range d.partitions {
		p.Fetches.EndDeferral()
	}
	for i, p := range d.partitions {
		b.wakeFetches(p)
		d.partitions[i] = nil
	}
	d.partitions = d.partitions[:0]
	if cap(d.partitions) > producePartitionsKept {
		d.partitions = nil
	}
}
