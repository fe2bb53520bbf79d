package bench

import (
	"io"
	"strings"
	"time"

	"kaas/bench/goals"
	"kaas/internal/testkit/clouddisk"
)

const (
	// cloudGuardLength takes a run well past the first seconds, in which the journal grows.
	cloudGuardLength = 15 * time.Second
	// cloudGuardTime is what each of these loads adds to guardTime.
	cloudGuardTime = 10 * time.Minute
	// cloudGuardMegabytes holds one run, with the files of 1,000 partitions.
	cloudGuardMegabytes = 3000
)

// cloudGuardLoads returns the guard's loads on the simulated disk whose names begin with prefix.
// They need root and take minutes, so an empty prefix selects none. The first run makes the disk.
func cloudGuardLoads(prefix string, disk *cloudVolume, base, now guardOptions) (loads []timedLoad) {
	add := func(name string, load clientLoad) {
		if prefix != "" && strings.HasPrefix(name, prefix) {
			loads = append(loads, cloudGuardLoad(name, load, disk, base, now))
		}
	}
	add("cloud-steady", steadyLoad)
	add("cloud-wide", wideLoad)
	return loads
}

func cloudGuardLoad(name string, load clientLoad, disk *cloudVolume, base, now guardOptions) timedLoad {
	rowName := func(figure string) string { return figure + ", " + name }
	rows := []*timedRow{
		{Name: rowName(goals.AckP50), Unit: "ms", Limit: 1.15, Gated: true},
		{Name: rowName(goals.AckP99), Unit: "ms", Limit: 1.5, Gated: true},
		{Name: rowName(goals.CPUShare), Unit: "%", Limit: 1.1, Gated: true},
		{Name: rowName(goals.DeviceBytes), Unit: "B/B", Limit: 1.1, Gated: true},
	}
	run := onCloud(comparing(nil, onKaas("kaas", load.latency)))
	paired := pairedLoad(name, rows, base, now, func(o options) ([]float64, error) {
		o.cloud = disk
		o.Volume = volumeOptions{Disk: clouddisk.Baseline(), LoadTime: cloudGuardLength, Runs: 1}
		o.Volume.Disk.Megabytes = cloudGuardMegabytes
		figures, err := run(o, io.Discard)
		measured := map[string]float64{}
		for _, f := range figures {
			measured[rowName(f.Name)] = f.Median
		}
		var values []float64
		for _, row := range rows {
			values = append(values, measured[row.Name])
		}
		return values, err
	})
	paired.Usual = runsPerRound * cloudGuardLength * 3 / 2 // with the start and the end of each run
	return paired
}
