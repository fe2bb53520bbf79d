package server

import (
	"path/filepath"

	"kaas/logstore"
	"kaas/obs"
)

// volumeLoads returns the store's loads with each Dir as an element of log.dirs. In cluster mode
// the store works in incarnations/N below that, and N changes with each start. Series with such a
// name could be neither followed over time nor summed over the brokers of a volume.
func (s *Server) volumeLoads() []logstore.VolumeLoad {
	var loads []logstore.VolumeLoad
	for _, load := range s.store.VolumeLoads() {
		if s.incarnation != nil {
			load.Dir = filepath.Dir(filepath.Dir(load.Dir))
		}
		loads = append(loads, load)
	}
	return loads
}

// volumeMetrics registers the series that say whether a volume is the limit.
func volumeMetrics(registry *obs.Registry, loads func() []logstore.VolumeLoad) {
	registry.Collect(func(add obs.Add) {
		for _, load := range loads() {
			add("kaas_volume_latency_seconds", load.Latency.Seconds(), load.Dir)
			add("kaas_volume_bandwidth_bytes_per_second", load.BytesPerSecond, load.Dir)
			add("kaas_volume_io_bytes_total", float64(load.Bytes), load.Dir)
			add("kaas_volume_io_operations_total", float64(load.Operations), load.Dir)
			add("kaas_volume_limited_seconds_total", load.LimitedByBytes.Seconds(), load.Dir, "bytes")
			add("kaas_volume_limited_seconds_total", load.LimitedByOperations.Seconds(), load.Dir, "operations")
		}
	})
}
