package server

import (
	"fmt"
	"strings"
	"testing"

	"kaas/internal/limits"
	"kaas/mirror/report"
	"kaas/obs"
)

func scrapeMirror(t *testing.T, r *report.Report) string {
	t.Helper()
	registry, calls := obs.NewRegistry(), 0
	current := func() *report.Report {
		calls++
		return r
	}
	mirrorMetrics(registry, current, func() int64 { return 77 })
	var text strings.Builder
	registry.Write(&text)
	if calls != 1 {
		t.Errorf("a scrape has built %d reports", calls)
	}
	return text.String()
}

func TestMirrorMetrics(t *testing.T) {
	t.Parallel()
	pageHas(t, scrapeMirror(t, nil), "!kaas_mirror")
	pageHas(t, scrapeMirror(t, &report.Report{Broker: 1}), "!kaas_mirror")
	text := scrapeMirror(t, &report.Report{
		Source: "kafka:9092", Problem: "refused",
		Sync: &report.Sync{GroupsAgeMs: 1500, GroupsProblem: "refused", Problems: []string{"a name is taken"}},
		Partitions: []report.Partition{
			{Topic: "a", Index: 1, State: report.Following, End: 5, SourceEnd: 8, BehindMs: 2000, ContactAgeMs: 250},
			{Topic: "a", Index: 4, State: report.Following, End: 5, SourceEnd: 9, BehindMs: 500, SkippedOffsets: 3},
			{Topic: "b", State: report.Waiting, SourceEnd: -1, ContactAgeMs: -1, BehindMs: 9000},
			{Topic: "c", State: report.Promoted, PromotedAt: 4, End: 20, SourceEnd: 6},
		},
	})
	for _, want := range []string{
		`copied_bytes_total 77`, `problems 2`, `group_offsets_age_seconds 1.5`,
		`partitions{state="following"} 2`, `partitions{state="stopped"} 0`,
		`lag_offsets{topic="a"} 7`, `behind_seconds{topic="a"} 2`, `last_contact_seconds{topic="a"} 0.25`,
		`skipped_offsets{topic="a"} 3`, `behind_seconds{topic="b"} 9`, `left_behind_offsets{topic="c"} 2`,
	} {
		pageHas(t, text, "\nkaas_mirror_"+want+"\n")
	}
	pageHas(t, text, `!lag_offsets{topic="b"}`, `!last_contact_seconds{topic="b"}`)
	for _, f := range obs.Families {
		if strings.HasPrefix(f.Help, "Mirroring:") {
			pageHas(t, text, "\n"+f.Name)
		}
	}
}

func TestMirrorMetricsKeepTheTopicsThatAreBehind(t *testing.T) {
	t.Parallel()
	r := &report.Report{}
	for i := range limits.MetricsTopics + 5 {
		r.Partitions = append(r.Partitions, report.Partition{Topic: fmt.Sprintf("t%05d", i), State: report.Following})
	}
	r.Partitions = append(r.Partitions, report.Partition{Topic: "z", State: report.Following, BehindMs: 1000})
	text := scrapeMirror(t, r)
	pageHas(t, text, `kaas_mirror_behind_seconds{topic="z"} 1`)
	if n := strings.Count(text, "\nkaas_mirror_behind_seconds{"); n != limits.MetricsTopics {
		t.Errorf("%d topics have a series", n)
	}
}
