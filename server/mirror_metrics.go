package server

import (
	"cmp"
	"slices"

	"kaas/internal/limits"
	"kaas/mirror/report"
	"kaas/obs"
)

// mirrorMetrics registers the series of mirroring. current may return nil.
func mirrorMetrics(registry *obs.Registry, current func() *report.Report, copiedBytes func() int64) {
	registry.Collect(func(add obs.Add) {
		r := current()
		if r.Empty() {
			return
		}
		add("kaas_mirror_copied_bytes_total", float64(copiedBytes()))
		add("kaas_mirror_problems", float64(countMirrorProblems(r)))
		if r.Sync != nil && r.Sync.GroupsAgeMs >= 0 {
			add("kaas_mirror_group_offsets_age_seconds", float64(r.Sync.GroupsAgeMs)/1000)
		}
		counts := map[report.State]int{}
		for i := range r.Partitions {
			counts[r.Partitions[i].State]++
		}
		for _, state := range report.States {
			add("kaas_mirror_partitions", float64(counts[state]), string(state))
		}
		for _, t := range mirrorTopicsWithSeries(r) {
			addMirrorTopic(add, t)
		}
	})
}

// countMirrorProblems includes those of following and promoted partitions, which no other series shows.
func countMirrorProblems(r *report.Report) int {
	problems := report.Merge([]*report.Report{r}, nil).Problems
	following := 0 // their reasons differ in offsets, and count as one
	for i := range r.Partitions {
		p := &r.Partitions[i]
		if p.State == report.Following && p.Reason != "" {
			following = 1
		}
		if p.State == report.Promoted && p.Reason != "" && !slices.Contains(problems, p.Reason) {
			problems = append(problems, p.Reason)
		}
	}
	return len(problems) + following
}

// mirrorTopicsWithSeries keeps those that an alert is about, if there are too many.
func mirrorTopicsWithSeries(r *report.Report) []report.Topic {
	topics := r.Topics()
	if len(topics) <= limits.MetricsTopics {
		return topics
	}
	slices.SortStableFunc(topics, func(a, b report.Topic) int {
		return cmp.Or(cmp.Compare(b.LeftBehind, a.LeftBehind), cmp.Compare(b.BehindMs, a.BehindMs))
	})
	return topics[:limits.MetricsTopics]
}

// addMirrorTopic leaves out the figures that are not known, because 0 would mean caught up.
func addMirrorTopic(add obs.Add, t report.Topic) {
	if t.Lag >= 0 {
		add("kaas_mirror_lag_offsets", float64(t.Lag), t.Name)
	}
	if t.BehindMs >= 0 {
		add("kaas_mirror_behind_seconds", float64(t.BehindMs)/1000, t.Name)
	}
	if t.ContactAgeMs >= 0 {
		add("kaas_mirror_last_contact_seconds", float64(t.ContactAgeMs)/1000, t.Name)
	}
	add("kaas_mirror_skipped_offsets", float64(t.SkippedOffsets), t.Name)
	add("kaas_mirror_left_behind_offsets", float64(t.LeftBehind), t.Name)
}
