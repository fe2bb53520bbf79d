package telemetry

import (
	"strings"
	"unicode"

	"kaas/obs"
)

// Clients' text appears only as the value of a label, in families with fixed names and labels. It
// therefore cannot collide with the broker's series or break a naming rule of Prometheus.

// seriesKey tells the series of one instance apart. It holds the labels as they are shown, so no
// two samples can have the same ones.
type seriesKey struct {
	name, topic, partition, nodeID string
	attributes                     string // all others, as sorted key=value, with commas between
	counter                        bool
}

type sample struct {
	seriesKey
	value float64
	// sum is false for a gauge. delta says that value is the change since the last push.
	sum, delta bool
}

// after returns the sample that s makes of an earlier one of its series.
func (s sample) after(earlier sample) sample {
	if s.delta {
		s.value, s.delta = s.value+earlier.value, earlier.delta
	}
	return s
}

// resource is what a client says about itself as a whole.
type resource struct{ rack, groupID, groupInstanceID, groupMemberID, transactionalID string }

type dropReason int

const (
	dropInstances dropReason = iota
	dropSeries
	dropLabels
	dropNotSubscribed
	dropUnsupported
	dropReasons
)

var dropNames = [dropReasons]string{"instances", "series", "labels", "not subscribed", "unsupported"}

// drops counts data points.
type drops [dropReasons]int64

// label replaces control characters and invalid UTF-8, for which Prometheus refuses a whole scrape.
func label(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}

// shortLabel is label for text that may be cut, because it does not tell series apart.
func shortLabel(text string) string {
	text = label(text[:min(len(text), telemetryLabelBytes)])
	return strings.Clone(strings.ToValidUTF8(text[:min(len(text), telemetryLabelBytes)], ""))
}

// Collect gives the samples of a scrape.
func (s *Service) Collect(add obs.Add) {
	s.mu.Lock()
	s.instances.sweep(s.Clock())
	var clients []shown
	for _, in := range s.instances.byID {
		if len(in.samples) > 0 {
			clients = append(clients, in.shown)
		}
	}
	count, series, dropped := len(s.instances.byID), s.instances.series, s.instances.dropped
	s.mu.Unlock()

	add("kaas_client_instances", float64(count))
	add("kaas_client_series", float64(series))
	for reason, n := range dropped {
		add("kaas_client_points_dropped_total", float64(n), dropNames[reason])
	}
	for i := range clients {
		c, r := &clients[i], &clients[i].resource
		add("kaas_client_info", 1, c.clientID, c.instanceID, c.software, c.version, r.rack, r.groupID, r.groupInstanceID, r.groupMemberID, r.transactionalID)
		for _, p := range c.samples {
			family := "kaas_client_metric_value"
			if p.counter {
				family = "kaas_client_metric_total"
			}
			add(family, p.value, p.name, c.clientID, c.instanceID, p.topic, p.partition, p.nodeID, p.attributes)
		}
	}
}
