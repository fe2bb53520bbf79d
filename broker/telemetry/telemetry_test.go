package telemetry

import (
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

type fixture struct {
	*Service
	t       testing.TB
	now     time.Time
	configs meta.NamedConfigs
	client  client
}

func newFixture(t testing.TB, settings ...string) *fixture {
	t.Helper()
	cfg, _, err := config.LoadBroker(nil, nil, settings)
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, now: time.Unix(1_800_000_000, 0), configs: meta.NamedConfigs{"app": {"metrics": "app.", "interval.ms": "1000"}},
		client: client{principal: "User:a", id: "shop", software: "java", version: "4.4", address: "127.0.0.1", port: 4000}}
	f.Service = New(Options{Config: cfg, Logger: slog.New(slog.DiscardHandler),
		Subscriptions: func() meta.NamedConfigs { return f.configs }, Clock: func() time.Time { return f.now }})
	return f
}

type answer = kmsg.GetTelemetrySubscriptionsResponse

func (f *fixture) check(code int16, want error) {
	f.t.Helper()
	if got := kerr.ErrorForCode(code); got != want {
		f.t.Fatalf("got %v, want %v", got, want)
	}
}

func (f *fixture) get(id meta.UUID, want error) *answer {
	f.t.Helper()
	a := f.getSubscriptions(&f.client, &kmsg.GetTelemetrySubscriptionsRequest{ClientInstanceID: id}).(*answer)
	f.check(a.ErrorCode, want)
	return a
}

func (f *fixture) send(a *answer, request kmsg.PushTelemetryRequest, want error) {
	f.t.Helper()
	request.ClientInstanceID = a.ClientInstanceID
	request.SubscriptionID += a.SubscriptionID
	f.check(f.push(&f.client, &request).(*kmsg.PushTelemetryResponse).ErrorCode, want)
}

// later pushes when the interval has passed.
func (f *fixture) later(a *answer, metrics ...[]byte) {
	f.t.Helper()
	f.now = f.now.Add(time.Second)
	f.send(a, kmsg.PushTelemetryRequest{Metrics: metricsData(metrics...)}, nil)
}

// shows compares the clients' values and the counters of dropped points that are not 0.
func (f *fixture) shows(want ...string) {
	f.t.Helper()
	var got []string
	f.Collect(func(family string, value float64, labels ...string) {
		if kind, ok := strings.CutPrefix(family, "kaas_client_metric_"); ok {
			got = append(got, strings.Join(strings.Fields(fmt.Sprint(kind, " ", labels[0], " ", strings.Join(labels[3:], " "), " ", value)), " "))
		} else if family == "kaas_client_points_dropped_total" && value > 0 {
			got = append(got, fmt.Sprint("dropped ", labels[0], " ", value))
		}
	})
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		f.t.Fatalf("got  %q\nwant %q", got, want)
	}
}

func TestMatchingSubscriptionsAreJoined(t *testing.T) {
	t.Parallel()
	f, id := newFixture(t), meta.UUID{7}
	for _, c := range []struct{ match, want string }{
		{"", "[a b c] 500"},
		{"client_id=sh.p,client_software_name=java,client_software_version=4\\..*", "[a b c] 500"},
		{"client_source_address=127.0.0.1,client_source_port=4000,client_instance_id=" + id.String(), "[a b c] 500"},
		{"client_id=other,client_id=shop", "[a b c] 500"},
		{"client_id=sho", "[a b] 300000"},
		{"client_id=shop,client_source_port=1", "[a b] 300000"},
	} {
		f.configs = meta.NamedConfigs{"all": {"metrics": "b, a", "interval.ms": "3600000"}, "some": {"metrics": "c,b", "interval.ms": "500", "match": c.match}}
		if a := f.get(id, nil); fmt.Sprint(a.RequestedMetrics, a.PushIntervalMillis) != c.want {
			t.Errorf("%s: %v every %d ms", c.match, a.RequestedMetrics, a.PushIntervalMillis)
		}
	}
	f.configs = meta.NamedConfigs{"a": {"metrics": "a"}, "all": {"metrics": "*"}, "invalid": {"match": "x=y"}}
	if a := f.get(id, nil); !slices.Equal(a.RequestedMetrics, []string{"*"}) {
		t.Errorf("with *: %v", a.RequestedMetrics)
	}
	f.configs = nil
	if a := f.get(meta.UUID{}, nil); len(a.RequestedMetrics) != 0 || a.PushIntervalMillis != 300000 || a.ClientInstanceID == [16]byte{} {
		t.Errorf("without subscriptions: %+v", a)
	}
}

func TestPaceOfRequests(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	a := f.get(meta.UUID{}, nil)
	f.get(a.ClientInstanceID, kerr.ThrottlingQuotaExceeded)
	f.send(a, kmsg.PushTelemetryRequest{}, nil)
	f.now = f.now.Add(999 * time.Millisecond)
	f.send(a, kmsg.PushTelemetryRequest{}, kerr.ThrottlingQuotaExceeded)
	f.now = f.now.Add(time.Millisecond)
	f.send(a, kmsg.PushTelemetryRequest{SubscriptionID: 1}, kerr.UnknownSubscriptionID)
	f.get(a.ClientInstanceID, nil)
	f.get(a.ClientInstanceID, kerr.ThrottlingQuotaExceeded)
	f.send(a, kmsg.PushTelemetryRequest{Terminating: true}, nil)
	f.now = f.now.Add(time.Second)
	f.send(a, kmsg.PushTelemetryRequest{}, kerr.InvalidRequest)
	f.send(&answer{}, kmsg.PushTelemetryRequest{}, kerr.InvalidRequest)
}

func TestRefusedLastPushCanBeSentAgain(t *testing.T) {
	t.Parallel()
	for refusal, request := range map[*kerr.Error]kmsg.PushTelemetryRequest{
		kerr.UnknownSubscriptionID:      {SubscriptionID: 1},
		kerr.UnsupportedCompressionType: {CompressionType: 9},
		kerr.TelemetryTooLarge:          {Metrics: make([]byte, 101)},
		kerr.InvalidRecord:              {Metrics: []byte{0xff}},
	} {
		f := newFixture(t, "telemetry.max.bytes=100")
		a := f.get(meta.UUID{}, nil)
		request.Terminating = true
		f.send(a, request, refusal)
		f.later(a)
		f.send(a, request, refusal)
		last := kmsg.PushTelemetryRequest{Terminating: true, Metrics: metricsData(gauge("app.a", 1))}
		f.send(a, last, nil)
		f.shows("value app.a 1")
		f.send(a, last, kerr.InvalidRequest)
		f.send(a, last, kerr.InvalidRequest)
	}
}

func TestAnotherBrokerTakesThePush(t *testing.T) {
	t.Parallel()
	a, other := newFixture(t).get(meta.UUID{}, nil), newFixture(t)
	other.later(a, gauge("app.a", 1))
	other.shows("value app.a 1")
}

func TestAnotherUserCannotPushForAnInstance(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	a := f.get(meta.UUID{}, nil)
	f.client.principal = "User:b"
	f.send(a, kmsg.PushTelemetryRequest{Metrics: metricsData(gauge("app.a", 1))}, kerr.InvalidRequest)
	f.get(a.ClientInstanceID, kerr.InvalidRequest)
	f.shows()
}

func TestPayloadIsBounded(t *testing.T) {
	t.Parallel()
	fits, large := metricsData(gauge("app.a", 1)), metricsData(gauge("app."+strings.Repeat("a", 200), 1))
	f := newFixture(t, "telemetry.max.bytes=100")
	for _, c := range []struct {
		compression batch.Compression
		data        []byte
		want        error
	}{
		{batch.Snappy, snappy.Encode(nil, fits), nil},
		{batch.Snappy, snappy.Encode(nil, large), kerr.InvalidRecord},
		{0, large, kerr.TelemetryTooLarge},
		{0, fits[:len(fits)-1], kerr.InvalidRecord},
		{batch.Gzip, fits, kerr.InvalidRecord},
		{5, fits, kerr.UnsupportedCompressionType},
	} {
		f.send(f.get(meta.UUID{}, nil), kmsg.PushTelemetryRequest{CompressionType: int8(c.compression), Metrics: c.data}, c.want)
	}
	f.shows("value app.a 1")
}

func TestGaugesAreReplacedAndSumsAddUp(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	a := f.get(meta.UUID{}, nil)
	f.later(a, gauge("app.g", 1.5, "z", "1", "topic", "t", "b", "2", "partition", "3", "node.id", "4"), gauge("app.none", math.NaN()),
		sum("app.delta", 1, true, 2), sum("app.delta", 1, true, 1), sum("app.cumulative", 2, true, 5), sum("app.level", 1, false, -1))
	f.shows("value app.g t 3 4 b=2,z=1 1.5", "total app.delta 3", "total app.cumulative 5", "value app.level -1")
	f.later(a, sum("app.delta", 1, true, 4), sum("app.delta", 1, true, 1), sum("app.cumulative", 2, true, 6), sum("app.delta", 1, true, -1),
		gauge("other", 1), nested(2, text(1, "app.histogram"), nested(9, nested(1), nested(1))))
	f.shows("total app.delta 8", "total app.cumulative 6", "value app.level -1", "dropped not subscribed 1", "dropped unsupported 3")

	f.configs = meta.NamedConfigs{"app": {"metrics": "app.d"}}
	f.send(a, kmsg.PushTelemetryRequest{}, kerr.UnknownSubscriptionID)
	f.shows("total app.delta 8", "dropped not subscribed 1", "dropped unsupported 3")
}

func TestValuesExpire(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "metrics.client.max.series=2")
	f.configs["app"]["interval.ms"] = "30000"
	f.later(f.get(meta.UUID{}, nil), gauge("app.silent", 1))
	f.send(f.get(meta.UUID{}, nil), kmsg.PushTelemetryRequest{Terminating: true, Metrics: metricsData(gauge("app.closed", 1))}, nil)
	f.now = f.now.Add(59 * time.Second)
	f.shows("value app.silent 1", "value app.closed 1")
	f.now = f.now.Add(time.Second)
	f.shows("value app.silent 1")
	f.now = f.now.Add(30 * time.Second) // no scrape follows before the next push
	f.later(f.get(meta.UUID{}, nil), gauge("app.a", 1), gauge("app.b", 1))
	f.shows("value app.a 1", "value app.b 1")
}

func TestSeriesAndInstancesAreBounded(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "metrics.client.max.series=3", "metrics.client.max.instances=2")
	first := f.get(meta.UUID{}, nil)
	f.later(first, gauge("app.a", 1), gauge("app.b", 1))
	for range 10 { // instances without values give way
		f.get(meta.UUID{}, nil)
	}
	f.later(f.get(meta.UUID{}, nil), gauge("app.c", 1), gauge("app.d", 1))
	f.later(f.get(meta.UUID{}, nil), gauge("app.e", 1))
	f.later(first, gauge("app.new", 2), gauge("app.a", 2), gauge("app.b", 2))
	f.shows("value app.a 2", "value app.b 2", "value app.c 1", "dropped series 2", "dropped instances 1")
}

func TestOneInstanceIsBounded(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	a := f.get(meta.UUID{}, nil)
	for push := range 2 {
		var sums [][]byte
		for i := range telemetryInstanceSeries + 1 {
			sums = append(sums, sum(fmt.Sprint("app.", push, ".", i), 1, true, 1))
		}
		f.later(a, sums...)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if series, dropped := f.instances.series, f.instances.dropped[dropSeries]; series != telemetryInstanceSeries || dropped != telemetryInstanceSeries+2 {
		t.Errorf("%d series, %d dropped", series, dropped)
	}
}

func TestClientsTextStaysText(t *testing.T) {
	t.Parallel()
	f, long := newFixture(t), strings.Repeat("x", telemetryLabelBytes+1)
	f.client.id = "a" + strings.Repeat("é", 1000)
	a := f.get(meta.UUID{}, nil)
	f.later(a, gauge("app.\"} 1\nkaas_ready 0", 1), gauge("app.\xff", 1), gauge("app.\xfe", 2), gauge("app."+long, 1),
		gauge("app.a", 1, "topic", long), gauge("app.a", 1, long, "v"), gauge("app.a", 1, slices.Repeat([]string{"k"}, 2*telemetryAttributes+2)...))
	f.shows("value app.\"} 1\uFFFDkaas_ready 0 1", "value app.\uFFFD 2", "dropped labels 4")
	registry, scrape := obs.NewRegistry(), &strings.Builder{}
	registry.Collect(f.Collect)
	registry.Write(scrape)
	for _, want := range []string{`{name="app.\"} 1`, `kaas_client_info{client_id="a` + strings.Repeat("é", 127) + `",`, `group_id="readers"`} {
		if !strings.Contains(scrape.String(), want) {
			t.Errorf("no %s in\n%s", want, scrape)
		}
	}
}
