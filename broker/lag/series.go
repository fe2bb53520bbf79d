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
	topics, partitions := newRankings(maxSeries), newRankings(maxSeries)
	unknown := 0
	var sums []series
	for _, g := range groups {
		sums = sums[:0]
		for _, p := range g.Partitions {
			if p.Offsets == Unknown {
				unknown++
				continue
			}
			partitions.add(series{g.ID, p.Topic, p.Partition, p.Offsets, p.Seconds})
			if len(sums) == 0 || sums[len(sums)-1].topic != p.Topic {
				sums = append(sums, series{group: g.ID, topic: p.Topic, seconds: Unknown})
			}
			t := &sums[len(sums)-1]
			t.offsets, t.seconds = t.offsets+p.Offsets, max(t.seconds, p.Seconds)
		}
		for _, sum := range sums {
			topics.add(sum)
		}
	}
	add("kaas_group_lag_unknown_partitions", float64(unknown))
	add("kaas_group_lag_omitted", float64(max(topics.count-maxSeries, 0)), "topic")
	add("kaas_group_lag_omitted", float64(max(partitions.count-maxSeries, 0)), "partition")
	for _, s := range topics.byOffsets.worst() {
		add("kaas_group_lag_offsets", float64(s.offsets), s.group, s.topic)
	}
	for _, s := range topics.bySeconds.worst() {
		add("kaas_group_lag_seconds", s.seconds, s.group, s.topic)
	}
	for _, s := range partitions.byOffsets.worst() {
		add("kaas_group_partition_lag_offsets", float64(s.offsets), s.group, s.topic, strconv.Itoa(int(s.partition)))
	}
	for _, s := range partitions.bySeconds.worst() {
		add("kaas_group_partition_lag_seconds", s.seconds, s.group, s.topic, strconv.Itoa(int(s.partition)))
	}
}

// rankings has one for each unit: a stuck consumer of a quiet topic is behind by few offsets.
type rankings struct {
	byOffsets, bySeconds ranking
	count                int
}

func newRankings(most int) rankings {
	return rankings{byOffsets: ranking{most: most}, bySeconds: ranking{most: most}}
}

func (r *rankings) add(s series) {
	r.byOffsets.add(ranked{s, float64(s.offsets), r.count})
	r.bySeconds.add(ranked{s, s.seconds, r.count})
	r.count++
}

// ranking finds the series with the largest known values, without keeping all. Among equal ones the
// earlier wins, so that scrapes of an idle broker have the same series.
type ranking struct {
	most int
	kept []ranked
	// full says that kept begins with the last result of worst, in order.
	full bool
}

type ranked struct {
	series
	value float64
	at    int
}

func (r *ranking) add(s ranked) {
	if s.value == Unknown || r.most == 0 || r.full && s.value <= r.kept[r.most-1].value {
		return
	}
	r.kept = append(r.kept, s)
	if len(r.kept) > r.most+r.most/2 {
		r.worst()
	}
}

// worst drops all others.
func (r *ranking) worst() []ranked {
	if len(r.kept) > r.most {
		slices.SortFunc(r.kept, func(a, b ranked) int {
			return cmp.Or(cmp.Compare(b.value, a.value), cmp.Compare(a.at, b.at))
		})
		r.kept = r.kept[:r.most]
		r.full = true
	}
	return r.kept
}
