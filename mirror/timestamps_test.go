package mirror_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/mirror/report"
)

func TestTimestampLimitsAreThoseOfTheSource(t *testing.T) {
	const none, hour, week = "9223372036854775807", "3600000", "604800000"
	cases := map[string]struct {
		difference, before, after string
		yesterday, tomorrow       bool
	}{
		"2.8":            {none, "", "", true, true},
		"2.8-limited":    {hour, "", "", false, false},
		"3.9":            {none, none, none, true, true},
		"3.9-difference": {hour, none, week, false, true},
		"4":              {"", none, hour, true, false},
	}
	p := newPair(t)
	for topic := range cases {
		p.source.create(topic, 1)
	}
	p.link.changeResponses(func(response kmsg.Response) {
		described, ok := response.(*kmsg.DescribeConfigsResponse)
		for i := 0; ok && i < len(described.Resources); i++ {
			r := &described.Resources[i]
			r.Configs = slices.DeleteFunc(r.Configs, func(e kmsg.DescribeConfigsResponseResourceConfig) bool {
				return strings.HasSuffix(e.Name, ".max.ms")
			})
			c := cases[r.ResourceName]
			for key, value := range map[string]string{"difference": c.difference, "before": c.before, "after": c.after} {
				if value != "" {
					r.Configs = append(r.Configs, kmsg.DescribeConfigsResponseResourceConfig{
						Name: "message.timestamp." + key + ".max.ms", Value: &value, Source: kmsg.ConfigSourceDefaultConfig,
					})
				}
			}
		}
	})
	p.startCopy("log.message.timestamp.before.max.ms=1000")
	for topic, c := range cases {
		p.copy.awaitState(topic, 0, report.Following, "")
		p.copy.promote(topic)
		for days, want := range map[int]bool{-1: c.yesterday, 1: c.tomorrow} {
			record := &kgo.Record{Topic: topic, Timestamp: time.Now().AddDate(0, 0, days)}
			err := p.copy.newClient().ProduceSync(t.Context(), record).FirstErr()
			if want && err != nil || !want && !errors.Is(err, kerr.InvalidTimestamp) {
				t.Errorf("%s, %+d days: got %v, want accepted = %v", topic, days, err, want)
			}
		}
	}
}
