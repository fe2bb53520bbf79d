package lag

import (
	"runtime"
	"testing"
)

func TestReportKeepsOnlyTheWorstSeries(t *testing.T) {
	const offsets, maxSeries = 50_000, 100
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	groups := make([]Group, offsets/100)
	for i := range groups {
		groups[i].Partitions = make([]Partition, 100)
	}
	Resolve(groups, func(positions []Position) []Backlog {
		backlogs := make([]Backlog, len(positions))
		for i := range backlogs {
			backlogs[i].HighWatermark = int64(i * 7919 % offsets)
		}
		return backlogs
	})
	worst := 0
	Report(groups, maxSeries, func(family string, value float64, _ ...string) {
		if family == "kaas_group_partition_lag_offsets" && value >= offsets-maxSeries {
			worst++
		}
	})
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / offsets; each > 140 || worst != maxSeries {
		t.Errorf("%d of the worst series, with %d bytes for each offset", worst, each)
	}
}
