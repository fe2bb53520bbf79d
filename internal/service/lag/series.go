package lag

import (
	"cmp"
	"slices"
	"strconv"

	"kaas/obs"
)

// series is the lag of a group in one partition, or in all partitions of a topic.
type series struct {
	group, topic string
	partition    int32
	offsets      int64
	seconds      float64
}

// Report adds the samples of a snapshot: at most maxSeries in each family, those with the largest lag.
// A topic's values cover all of its partitions whose lag is known, also those that are left out.
func Report(groups []Group, maxSeries int, add obs.Add) {
	var topics, partitions []series
	unknown := 0
	for _, g := range groups {
		id, first := g.ID, len(topics)
		for _, p := range g.Partitions {
			if p.Offsets == Unknown {
				unknown++
				continue
			}
			partitions = append(partitions, series{id, p.Topic, p.Partition, p.Offsets, p.Seconds})
			if len(topics) == first || topics[len(topics)-1].topic != p.Topic {
				topics = append(topics, series{group: id, topic: p.Topic, seconds: Unknown})
			}
			t := &topics[len(topics)-1]
			t.offsets, t.seconds = t.offsets+p.Offsets, max(t.seconds, p.Seconds)
		}
	}
	add("kaas_group_lag_unknown_partitions", float64(unknown))
	add("kaas_group_lag_omitted", float64(max(len(topics)-maxSeries, 0)), "topic")
	add("kaas_group_lag_omitted", float64(max(len(partitions)-maxSeries, 0)), "partition")
	// The two units are ranked separately: a stuck consumer of a quiet topic is behind by few offsets.
	byOffsets := func(s series) float64 { return float64(s.offsets) }
	bySeconds := func(s series) float64 { return s.seconds }
	for _, s := range worst(topics, maxSeries, byOffsets) {
		add("kaas_group_lag_offsets", float64(s.offsets), s.group, s.topic)
	}
	for _, s := range worst(topics, maxSeries, bySeconds) {
		add("kaas_group_lag_seconds", s.seconds, s.group, s.topic)
	}
	for _, s := range worst(partitions, maxSeries, byOffsets) {
		add("kaas_group_partition_lag_offsets", float64(s.offsets), s.group, s.topic, strconv.Itoa(int(s.partition)))
	}
	for _, s := range worst(partitions, maxSeries, bySeconds) {
		add("kaas_group_partition_lag_seconds", s.seconds, s.group, s.topic, strconv.Itoa(int(s.partition)))
	}
}

// worst returns the n series with the largest known values. Among equal ones the earlier wins, so that
// scrapes of an idle broker have the same series.
func worst(all []series, n int, value func(series) float64) []series {
	type ranked struct {
		value float64
		at    int
	}
	ranks := make([]ranked, 0, len(all))
	for i, s := range all {
		if v := value(s); v != Unknown {
			ranks = append(ranks, ranked{v, i})
		}
	}
	if len(ranks) > n {
		slices.SortFunc(ranks, func(a, b ranked) int { return cmp.Or(cmp.Compare(b.value, a.value), cmp.Compare(a.at, b.at)) })
		ranks = ranks[:n]
	}
	kept := make([]series, len(ranks))
	for i, r := range ranks {
		kept[i] = all[r.at]
	}
	return kept
}
