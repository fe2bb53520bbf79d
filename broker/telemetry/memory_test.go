package telemetry

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func TestClientMetricsKeepWithinTheShare(t *testing.T) {
	for _, series := range []int{0, 50} {
		f := newFixture(t)
		share := budget.New(128 << 20).Console
		f.Memory = share
		f.Service = New(f.Options)
		var metrics [][]byte
		for i := range series {
			metrics = append(metrics, gauge(fmt.Sprint("app.consumer.fetch.manager.", i), 1, "topic", "orders"))
		}
		before := testutil.LiveHeapBytes()
		for range 20_000 / (series + 2) {
			f.send(f.get(meta.UUID{}, nil), kmsg.PushTelemetryRequest{Metrics: metricsData(metrics...)}, nil)
		}
		grown, u := testutil.LiveHeapBytes()-before, share.Usage()
		if grown > u.UsedBytes*5/4 || grown < u.UsedBytes/2 || u.UsedBytes > u.LimitBytes || u.Refusals+u.Evictions == 0 {
			t.Errorf("%d series each: the heap has grown by %d bytes: %+v", series, grown, u)
		}
		f.now = f.now.Add(time.Hour)
		f.Collect(func(string, float64, ...string) {})
		if used := share.UsedBytes(); used != 0 {
			t.Errorf("%d bytes are left", used)
		}
	}
}
