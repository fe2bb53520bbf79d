package server

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/logstore"
	"kaas/obs"
)

func TestVolumeMetrics(t *testing.T) {
	t.Parallel()
	registry := obs.NewRegistry()
	volumeMetrics(registry, func() []logstore.VolumeLoad {
		return []logstore.VolumeLoad{{
			Dir: "/d", Latency: 2 * time.Millisecond, BytesPerSecond: 125, Bytes: 7, Operations: 3,
			LimitedByBytes: 5 * time.Second, LimitedByOperations: time.Minute,
		}}
	})
	var page strings.Builder
	registry.Write(&page)
	pageHas(t, page.String(),
		`kaas_volume_latency_seconds{volume="/d"} 0.002`,
		`kaas_volume_bandwidth_bytes_per_second{volume="/d"} 125`,
		`kaas_volume_io_bytes_total{volume="/d"} 7`,
		`kaas_volume_io_operations_total{volume="/d"} 3`,
		`kaas_volume_limited_seconds_total{volume="/d",limit="bytes"} 5`,
		`kaas_volume_limited_seconds_total{volume="/d",limit="operations"} 60`)
}

func TestVolumesAreNamedAsInLogDirs(t *testing.T) {
	t.Parallel()
	volume := t.TempDir()
	dir := filepath.Join(volume, "incarnations", "7")
	c := startIn(t, dir, "http.address=127.0.0.1:0")
	pageHas(t, c.page(200, "/metrics"), fmt.Sprintf("kaas_volume_io_bytes_total{volume=%q}", dir))
	pageHas(t, c.page(200, "/console/brokers"), "<td>"+dir+"</td>")
	clustered := &Server{store: c.store, incarnation: &incarnation{}}
	if loads := clustered.volumeLoads(); len(loads) != 1 || loads[0].Dir != volume {
		t.Errorf("in cluster mode: %+v, want %s", loads, volume)
	}
}
