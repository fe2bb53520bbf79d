package telemetry

import (
	"container/list"
	"slices"
	"time"

	"kaas/internal/budget"
	"kaas/meta"
)

// Metrics that clients push. The keys telemetry.max.bytes, metrics.client.max.instances and
// metrics.client.max.series set the other bounds.
const (
	// telemetryInstanceSeries keeps one client from using up metrics.client.max.series. A Java
	// consumer has about 150 series, and about 10 more for each partition.
	telemetryInstanceSeries = 2_000
	// telemetrySweepMs spaces the searches for expired instances between scrapes.
	telemetrySweepMs = 10_000
)

// instance is one client object, such as a producer. Service.mu guards it.
type instance struct {
	id           meta.UUID
	principal    string
	subscription *subscription
	pace         pace
	expires      time.Time
	// idle is its place in instances.idle, or nil.
	idle *list.Element
	shown
}

// shown is what a scrape needs of an instance. samples is replaced and never written, so a scrape
// reads a copy of this without the lock.
type shown struct {
	instanceID, clientID, software, version string
	resource                                resource
	samples                                 []sample
}

// pace is what decides whether a request comes too early.
type pace struct {
	lastGet, lastPush time.Time
	// mayGet and mayPush allow one such request before the interval has passed.
	mayGet, mayPush bool
	terminated      bool
}

// instances holds the instances within their bounds.
type instances struct {
	maxInstances, maxSeries int
	share                   *budget.Share
	held                    budget.Holding

	byID map[meta.UUID]*instance
	// idle has the instances without values, the least recently seen first. They give way to new
	// ones, so clients that nobody subscribed to never displace values.
	idle      list.List
	series    int
	dropped   drops
	nextSweep time.Time
}

// get returns the instance of that id, or a new one. If all places are taken by instances with
// values, the new one serves this request only.
func (all *instances) get(id meta.UUID, c *client, now time.Time) *instance {
	if !now.Before(all.nextSweep) {
		all.sweep(now)
	}
	if in := all.byID[id]; in != nil {
		if in.idle != nil {
			all.idle.MoveToBack(in.idle)
		}
		return in
	}
	in := &instance{id: id, principal: c.principal,
		shown: shown{instanceID: id.String(), clientID: shortLabel(c.id), software: shortLabel(c.software), version: shortLabel(c.version)}}
	if oldest := all.idle.Front(); oldest != nil && len(all.byID) >= all.maxInstances {
		all.remove(oldest.Value.(*instance))
	}
	if len(all.byID) < all.maxInstances && all.makeRoom(in.heapBytes(), in) {
		all.held.Add(in.heapBytes())
		all.byID[id], in.idle = in, all.idle.PushBack(in)
	}
	return in
}

func (all *instances) sweep(now time.Time) {
	all.nextSweep = now.Add(telemetrySweepMs * time.Millisecond)
	for _, in := range all.byID {
		if !now.Before(in.expires) {
			all.remove(in)
		}
	}
}

func (all *instances) remove(in *instance) {
	all.setSamples(in, nil)
	all.idle.Remove(in.idle)
	delete(all.byID, in.id)
	all.held.Add(-in.heapBytes())
}

// setSamples takes an instance that is in byID.
func (all *instances) setSamples(in *instance, samples []sample) {
	all.series += len(samples) - len(in.samples)
	all.held.Add(samplesHeapBytes(samples...) - samplesHeapBytes(in.samples...))
	in.samples = samples
	switch {
	case len(samples) == 0 && in.idle == nil:
		in.idle = all.idle.PushBack(in)
	case len(samples) > 0 && in.idle != nil:
		all.idle.Remove(in.idle)
		in.idle = nil
	}
}

// subscribe gives an instance its subscription. After any change of the subscriptions it may ask
// and push at once, as in Kafka. Values that are no longer asked for go.
func (all *instances) subscribe(in *instance, s *subscription) {
	if in.subscription == s {
		return
	}
	in.subscription, in.pace = s, pace{}
	if len(in.samples) > 0 {
		all.setSamples(in, slices.DeleteFunc(slices.Clone(in.samples), func(old sample) bool { return !s.wants(old.name) }))
	}
}

// store merges a push into an instance's values. Gauges are replaced. Sums stay, because clients
// leave out those that have not changed. At a bound, series that exist keep their place.
func (all *instances) store(in *instance, p *payload) {
	for reason, n := range p.dropped {
		all.dropped[reason] += n
	}
	if all.byID[in.id] != in {
		all.dropped[dropInstances] += int64(len(p.samples))
		return
	}
	fresh := make(map[seriesKey]sample, len(p.samples))
	for _, s := range p.samples {
		if earlier, ok := fresh[s.seriesKey]; ok {
			s = s.after(earlier)
		}
		fresh[s.seriesKey] = s
	}
	next := make([]sample, 0, max(len(in.samples), len(fresh)))
	for _, old := range in.samples {
		if s, ok := fresh[old.seriesKey]; ok {
			next = append(next, s.after(old))
			delete(fresh, old.seriesKey)
		} else if old.sum {
			next = append(next, old)
		}
	}
	grownBytes := samplesHeapBytes(next...) - samplesHeapBytes(in.samples...)
	room := min(telemetryInstanceSeries, all.maxSeries-all.series+len(in.samples))
	for i := range p.samples { // in the client's order, so that the same ones are dropped each time
		key := p.samples[i].seriesKey
		if s, ok := fresh[key]; ok && len(next) < room && all.makeRoom(grownBytes+samplesHeapBytes(s), in) {
			grownBytes += samplesHeapBytes(s)
			next = append(next, s)
		} else if ok {
			all.dropped[dropSeries]++
		}
		delete(fresh, key)
	}
	beforeBytes := in.heapBytes()
	in.resource = p.resource
	all.held.Add(in.heapBytes() - beforeBytes)
	// The copy gives back the capacity of what was dropped.
	all.setSamples(in, append([]sample(nil), next...))
}
