package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"kaas/logstore/commit"
)

// volumeLimitedShare is the share of the time between two samples above which a volume counts as
// the limit. The alert KaasVolumeSaturated has the same threshold.
const volumeLimitedShare = 0.5

// volumeRemedies has what helps against each limit.
var volumeRemedies = map[commit.Limit]string{
	commit.LimitedByBytes:      "Give it more throughput, or let producers compress and send batches of 50 KB or more.",
	commit.LimitedByOperations: "Give it more IOPS, write to fewer partitions, or raise the producers' linger.ms and batch.size.",
}

// volumeLoad is a logstore.VolumeLoad as it travels between brokers.
type volumeLoad struct {
	Dir                                 string
	Latency                             time.Duration
	BytesPerSecond                      float64
	Bytes, Operations                   int64
	LimitedByBytes, LimitedByOperations time.Duration
}

func (c *Console) volumeLoads() (loads []volumeLoad) {
	if c.Volumes == nil {
		return nil
	}
	for _, v := range c.Volumes() {
		loads = append(loads, volumeLoad{v.Dir, v.Latency, v.BytesPerSecond, v.Bytes, v.Operations, v.LimitedByBytes, v.LimitedByOperations})
	}
	return loads
}

// volumeRow is one broker's use of a volume. Its rates are NaN until there are two samples.
type volumeRow struct {
	volumeLoad
	node                    int32
	byteRate, operationRate float64
	limit                   commit.Limit
}

// volumeRows compares the volumes with those of the previous snapshot, which may be nil.
func (s *snapshot) volumeRows(previous *snapshot) (rows []volumeRow) {
	for _, r := range s.replies {
		if r.Summary == nil {
			continue
		}
		var earlier []volumeLoad
		var elapsed time.Duration
		if previous != nil {
			if before := previous.summaryOf(r.node); before != nil && before.Started.Equal(r.Summary.Started) {
				earlier, elapsed = before.Volumes, s.time.Sub(previous.time)
			}
		}
		for _, load := range r.Summary.Volumes {
			row := volumeRow{load, r.node, math.NaN(), math.NaN(), commit.NotLimited}
			if at := slices.IndexFunc(earlier, func(v volumeLoad) bool { return v.Dir == load.Dir }); at >= 0 {
				row.compare(earlier[at], elapsed.Seconds())
			}
			rows = append(rows, row)
		}
	}
	return rows
}

func (v *volumeRow) compare(before volumeLoad, seconds float64) {
	v.byteRate = known(float64(v.Bytes-before.Bytes) / seconds)
	v.operationRate = known(float64(v.Operations-before.Operations) / seconds)
	byBytes := v.LimitedByBytes - before.LimitedByBytes
	byOperations := v.LimitedByOperations - before.LimitedByOperations
	if (byBytes + byOperations).Seconds() <= volumeLimitedShare*seconds {
		return
	}
	v.limit = commit.LimitedByBytes
	if byOperations > byBytes {
		v.limit = commit.LimitedByOperations
	}
}

func (v volumeRow) limitText() string {
	if math.IsNaN(v.byteRate) {
		return unknown
	}
	return v.limit.String()
}

// noticeVolumeLimits gives one notice for each volume and limit, however many brokers meet it.
func (p *page) noticeVolumeLimits(rows []volumeRow) {
	if !p.seesCluster() {
		return
	}
	noticed := map[string]bool{}
	for _, v := range rows {
		text := fmt.Sprintf("The volume of %s is at its limit of %s per second.", v.Dir, v.limit)
		if remedy, limited := volumeRemedies[v.limit]; limited && !noticed[text] {
			noticed[text] = true
			p.notice("%s %s", text, remedy)
		}
	}
}

// showVolumes adds the notices and the table of the volumes.
func (p *page) showVolumes(rows []volumeRow) {
	if !p.seesCluster() || len(rows) == 0 {
		return
	}
	p.noticeVolumeLimits(rows)
	measured := func(v float64) float64 { return cmp.Or(v, math.NaN()) }
	p.Tables = append(p.Tables, pagedTable("volumes", "Volumes", p.Query, slices.Clone(rows),
		textColumn("Broker", func(v volumeRow) string { return fmt.Sprint(v.node) }),
		textColumn("Directory", func(v volumeRow) string { return v.Dir }),
		textColumn("Limit", volumeRow.limitText).
			toned(func(v volumeRow) string { return toneIf(v.limit != commit.NotLimited, "warn") }),
		numberColumn("Traffic", formatByteRate, func(v volumeRow) float64 { return v.byteRate }),
		numberColumn("Estimated bandwidth", formatByteRate, func(v volumeRow) float64 { return measured(v.BytesPerSecond) }),
		numberColumn("Operations/s", formatShort, func(v volumeRow) float64 { return v.operationRate }),
		numberColumn("Write latency", formatSeconds, func(v volumeRow) float64 { return measured(v.Latency.Seconds()) }),
	))
}
