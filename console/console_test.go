package console

import (
	"errors"
	"fmt"
	"math"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kaas/auth"
	"kaas/broker/lag"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/obs"
)

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s is %v, want %v", what, got, want)
	}
}

func TestDenialsAreBoundedAndRepeatsAreCounted(t *testing.T) {
	var ring Denials
	for i := range 2 * consoleDenials {
		ring.Add(auth.Denial{Name: fmt.Sprint(i, strings.Repeat("x", 30_000))})
	}
	expect(t, "the allocations of a repeat", testing.AllocsPerRun(499, func() { ring.Add(auth.Denial{Name: "again"}) }), 0)
	list := ring.list()
	expect(t, "the length", len(list), consoleDenials)
	expect(t, "the count of the repeat", list[len(list)-1].Count, 500)
	expect(t, "the oldest name", list[0].Name, "101"+strings.Repeat("x", consoleNameBytes-3))
}

func TestQuantilesAreWithinAnEighth(t *testing.T) {
	for took := 10 * time.Microsecond; took < time.Minute; took += took / 7 {
		var l Latency
		l.Observe(time.Hour) // nobody looks yet
		l.wanted.Store(true)
		l.Observe(took)
		if got := quantile(new(l.read()), 0.99); math.Abs(got/took.Seconds()-1) > 0.126 {
			t.Errorf("%v is shown as %v s", took, got)
		}
	}
}

func TestFormats(t *testing.T) {
	as := func(format, data string) string { return excerptOf([]byte(data), limits.ConsoleValueBytes).As(format) }
	deep := strings.Repeat("[", 8000) + strings.Repeat("]", 8000)
	for _, c := range [][2]string{
		{formatBytes(1536), "1.5 KiB"}, {formatBytes(1023), "1 KiB"}, {formatBytes(0), "0 B"}, {formatSeconds(0.00123), "1.23 ms"},
		{formatSeconds(7200), "2 h"}, {formatShort(math.NaN()), unknown}, {formatCount(1234567), "1,234,567"},
		{as("auto", `{"a":1}`), "{\n  \"a\": 1\n}"}, {as("text", `{"a":1}`), `{"a":1}`}, {as("json", "{no"), "{no"}, {as("json", deep), deep},
		{as("auto", "\x00\xff")[:15], "00000000  00 ff"}, {as("text", "\x1b\xff\u202eé"), `\x1b\xff\u202eé`},
		{excerptOf([]byte("a€"), 3).As("auto"), `a\xe2\x82`},
	} {
		expect(t, "the text", c[0], c[1])
	}
}

func TestTablesSortAndPage(t *testing.T) {
	for query, want := range map[string]string{
		"": "0", "t.page=2": "50", "t.page=999": "100", "t.page=-1": "0", "t.page=x&t.sort=x": "0", "t.sort=n": "119", "t.sort=-n&t.page=2": "50",
	} {
		var rows []int64
		for n := range int64(120) {
			rows = append(rows, n)
		}
		values, _ := url.ParseQuery(query)
		got := pagedTable("t", "", values, rows, countColumn("N", func(n int64) int64 { return n }))
		expect(t, "the first row of "+query, got.Rows[0][0].Text, want)
	}
}

func TestRatesSurviveRestartsAndSilentBrokers(t *testing.T) {
	now := time.Now()
	of := func(node int32, started, bytesIn int64) reply {
		return reply{node: node, answer: answer{Summary: &summary{Started: time.Unix(started, 0), Topics: map[string]Totals{"t": {BytesIn: bytesIn}}}}}
	}
	s := nextSnapshot(nil, now, []reply{of(0, 1, 1000), of(1, 1, 1000)})
	for i, step := range []struct {
		replies []reply
		want    float64
	}{
		{[]reply{of(0, 1, 1100), of(1, 1, 1300)}, 200},
		{[]reply{of(0, 1, 1200), {node: 1, err: errTimeout}}, 50},
		{[]reply{of(0, 1, 1300), of(1, 1, 9000)}, 50},
		{[]reply{of(0, 1, 5), of(1, 2, 99_000)}, 0},
	} {
		s = nextSnapshot(s, s.time.Add(2*time.Second), step.replies)
		expect(t, fmt.Sprint("rate ", i), s.ratesOf("t").bytesIn, step.want)
	}
	drawn := drawPlot("", s.history, 1024, formatByteRate, series{"in", func(p *point) float64 { return p.total.bytesIn }})
	if svg := fmt.Sprint(drawn.SVG); strings.Contains(svg, "style") || !strings.Contains(svg, `class="ink1"`) || !strings.Contains(svg, "200 B/s") {
		t.Errorf("the plot is %s", svg)
	}
}

// manyGroups is a broker that counts how often it is sampled.
type manyGroups struct {
	Broker
	samples chan struct{}
}

func (b manyGroups) Partitions() []Partition { b.samples <- struct{}{}; return nil }

func (manyGroups) ConsumerLag() (groups []lag.Group) {
	for i := range consoleSeries + 1 {
		groups = append(groups, lag.Group{ID: fmt.Sprint(i)})
	}
	return groups
}

func TestSamplingRunsOnlyWhileAConsoleIsOpen(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		broker, latency := manyGroups{samples: make(chan struct{}, 10_000)}, &Latency{}
		c := New(Options{Config: &config.Broker{}, Health: &obs.Health{}, Broker: broker, ProduceLatency: latency})
		defer c.Close()
		time.Sleep(time.Hour)
		expect(t, "the samples before the first page", len(broker.samples), 0)
		for range 2 {
			c.snapshot()
			time.Sleep(limits.ConsoleHistory * 2 / 3)
		}
		history := c.snapshot().history
		expect(t, "the history's length", len(history), int(limits.ConsoleHistory/consoleSampleInterval))
		expect(t, "the groups of a point", len(history[0].groups), consoleSeries)
		time.Sleep(limits.ConsoleHistory + time.Minute)
		samples := len(broker.samples)
		time.Sleep(time.Hour)
		expect(t, "the samples after the last page", len(broker.samples), samples)
		expect(t, "whether latencies are counted", latency.wanted.Load(), false)
		expect(t, "the history of the next visit", len(c.snapshot().history), 0)
	})
}

func TestBrokerThatHangsIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := manyGroups{samples: make(chan struct{})}
		c := New(Options{Config: &config.Broker{}, Health: &obs.Health{}, Broker: broker, ProduceLatency: &Latency{}})
		if err := c.snapshot().replies[0].err; !errors.Is(err, errTimeout) {
			t.Errorf("the error is %v", err)
		}
		c.Close()
		synctest.Wait()
		for len(c.answers) > 0 {
			<-broker.samples
			synctest.Wait()
		}
	})
}
