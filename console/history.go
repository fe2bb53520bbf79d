package console

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/internal/limits"
)

const (
	// consoleFirstInterval is shorter, so that a console that was just opened shows rates soon.
	consoleFirstInterval = time.Second
	// consoleSeries is the number of topics, and of groups, that one point of the history keeps.
	consoleSeries = 500
	// consoleLagSeries is the number of pairs of group and topic whose lag one point keeps.
	consoleLagSeries = 2000
)

// sampler is the state of the goroutine that samples the cluster while a console is open.
type sampler struct {
	mu sync.Mutex
	// sampled is closed after the first sample, and nil while the goroutine does not run.
	// +checklocks:mu
	sampled chan struct{}
	// +checklocks:mu
	lastUse time.Time
	// +checklocks:mu
	latest *snapshot
}

// snapshot is the cluster at one sample. It is immutable.
type snapshot struct {
	time    time.Time
	replies []reply
	sizes   map[string]int64
	// rates is nil in the first snapshot. It leaves out idle topics.
	rates map[string]rates
	// byNode has each broker's part of rates.
	byNode  map[int32]map[string]rates
	groups  []groupRow
	volumes []volumeRow
	history []*point
}

// rates are per second.
type rates struct{ bytesIn, bytesOut, recordsIn float64 }

func (r rates) plus(other rates) rates {
	return rates{r.bytesIn + other.bytesIn, r.bytesOut + other.bytesOut, r.recordsIn + other.recordsIn}
}

func unknownRates() rates { return rates{math.NaN(), math.NaN(), math.NaN()} }

// point is what the history keeps of a snapshot.
type point struct {
	time     time.Time
	total    rates
	p50, p99 float64
	// topics has the busiest topics, and otherTopics the rates of the rest: zero or unknown.
	topics      map[string]rates
	otherTopics rates
	// groups has the groups with the most lag.
	groups map[string]groupRow
}

// snapshot returns the latest sample, and starts the sampling if it is not running.
func (c *Console) snapshot() *snapshot {
	s := &c.sampler
	s.mu.Lock()
	s.lastUse = time.Now()
	if s.sampled == nil {
		s.sampled = make(chan struct{})
		go c.sample(s.sampled)
	}
	sampled := s.sampled
	s.mu.Unlock()
	<-sampled
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest
}

func (c *Console) sample(sampled chan struct{}) {
	s := &c.sampler
	held := c.memory.history.Hold()
	defer held.Release()
	var latest *snapshot
	for wait := consoleFirstInterval; ; wait = consoleSampleInterval {
		began := time.Now()
		err := contain.Console.Run(c.Logger, func() error {
			latest = nextSnapshot(latest, began, c.askAll(question{Kind: "summary"}))
			latest.fitHistory(&held)
			return nil
		})
		if err != nil {
			latest = &snapshot{time: began, replies: []reply{{node: c.Config.NodeID, err: err}}}
		}
		s.mu.Lock()
		if began.Sub(s.lastUse) > limits.ConsoleHistory {
			s.sampled, s.latest = nil, nil
			s.mu.Unlock()
			return
		}
		s.latest = latest
		s.mu.Unlock()
		if !isClosed(sampled) {
			close(sampled)
		}
		if !clock.Sleep(c.ctx, wait-time.Since(began)) {
			return
		}
	}
}

func nextSnapshot(previous *snapshot, now time.Time, replies []reply) *snapshot {
	s := &snapshot{time: now, replies: replies, sizes: map[string]int64{}, byNode: map[int32]map[string]rates{}}
	for _, r := range replies {
		s.groups = append(s.groups, r.Groups...)
		if r.Summary != nil {
			for topic, totals := range r.Summary.Topics {
				s.sizes[topic] += totals.SizeBytes
			}
		}
	}
	slices.SortStableFunc(s.groups, func(a, b groupRow) int { return cmp.Compare(a.ID, b.ID) })
	s.groups = slices.CompactFunc(s.groups, func(a, b groupRow) bool { return a.ID == b.ID }) // it moved during the sample
	s.volumes = s.volumeRows(previous)
	if previous == nil {
		return s
	}
	s.rates = map[string]rates{}
	var latency [latencyBuckets]int64
	for _, r := range replies {
		before := previous.summaryOf(r.node)
		if r.Summary == nil || before == nil || !before.Started.Equal(r.Summary.Started) {
			continue
		}
		s.addRates(r.node, before, r.Summary, now.Sub(previous.time).Seconds())
		for i := range latency {
			latency[i] += r.Summary.Latency[i] - before.Latency[i]
		}
	}
	kept := previous.history
	for len(kept) > 0 && now.Sub(kept[0].time) >= limits.ConsoleHistory {
		kept = kept[1:]
	}
	s.history = append(slices.Clone(kept), s.point(&latency))
	return s
}

func (s *snapshot) summaryOf(node int32) *summary {
	for _, r := range s.replies {
		if r.node == node {
			return r.Summary
		}
	}
	return nil
}

func (s *snapshot) addRates(node int32, before, after *summary, seconds float64) {
	// A sum falls when a partition leaves the broker.
	rate := func(from, to int64) float64 { return float64(max(to-from, 0)) / seconds }
	s.byNode[node] = map[string]rates{}
	for topic, to := range after.Topics {
		from := before.Topics[topic]
		if r := (rates{rate(from.BytesIn, to.BytesIn), rate(from.BytesOut, to.BytesOut), rate(from.RecordsIn, to.RecordsIn)}); r != (rates{}) {
			s.rates[topic], s.byNode[node][topic] = s.rates[topic].plus(r), r
		}
	}
}

func (s *snapshot) point(latency *[latencyBuckets]int64) *point {
	p := &point{time: s.time, p50: quantile(latency, 0.5), p99: quantile(latency, 0.99), topics: map[string]rates{}, groups: map[string]groupRow{}}
	for _, r := range s.rates {
		p.total = p.total.plus(r)
	}
	busiest := slices.SortedFunc(maps.Keys(s.rates), func(a, b string) int {
		return cmp.Compare(s.rates[b].bytesIn+s.rates[b].bytesOut, s.rates[a].bytesIn+s.rates[a].bytesOut)
	})
	if len(busiest) > consoleSeries {
		busiest, p.otherTopics = busiest[:consoleSeries], unknownRates()
	}
	for _, topic := range busiest {
		p.topics[topic] = s.rates[topic]
	}
	room := consoleLagSeries
	for _, g := range byLag(s.groups)[:min(len(s.groups), consoleSeries)] {
		if len(g.Topics) > room {
			g.Topics = nil
		}
		room -= len(g.Topics)
		p.groups[g.ID] = g
	}
	return p
}

func byLag(groups []groupRow) []groupRow {
	return slices.SortedStableFunc(slices.Values(groups), func(a, b groupRow) int { return cmp.Compare(b.Lag, a.Lag) })
}

func (p *point) ratesOf(topic string) rates {
	if r, ok := p.topics[topic]; ok {
		return r
	}
	return p.otherTopics
}

func (p *point) lagOf(group string) groupRow {
	if g, ok := p.groups[group]; ok {
		return g
	}
	return groupRow{lagSum: lagSum{-1, -1}}
}

func (s *snapshot) ratesOf(topic string) rates {
	if s.rates == nil {
		return unknownRates()
	}
	return s.rates[topic]
}

// known turns the -1 of a figure that is not known into NaN.
func known(v float64) float64 {
	if v < 0 {
		return math.NaN()
	}
	return v
}
