package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"kaas/internal/clock"
	"kaas/mirror/report"
)

type mirrorStatus struct {
	// Source is empty without mirror.source.config.
	Source string `json:"source"`
	Groups int    `json:"groups"`
	// GroupsAgeMs is -1 before the first complete copy of the group offsets.
	GroupsAgeMs int64          `json:"groupsAgeMs"`
	Problems    []string       `json:"problems"`
	Warnings    []string       `json:"warnings"`
	Topics      []report.Topic `json:"topics"`
}

// MirrorStatus prints the progress of the named topics, or of all mirrored ones. It returns an
// error if something needs action.
func (s *Session) MirrorStatus(ctx context.Context, topics []string, byPartition bool) error {
	topics = distinct(topics)
	view, err := s.observeMirror(ctx, topics)
	if err != nil {
		return err
	}
	return s.printMirrorStatus(view, topics, byPartition || len(topics) > 0)
}

func (s *Session) printMirrorStatus(view *mirrorView, topics []string, byPartition bool) error {
	merged := view.status()
	status := mirrorStatus{
		Source: strings.Join(merged.Sources, " and "), GroupsAgeMs: -1, Warnings: []string{},
		Problems: orEmpty(slices.Concat(view.gaps, merged.Problems, merged.PartitionProblems())),
		Topics:   orEmpty(merged.Topics),
	}
	if sync := merged.Sync; sync != nil {
		status.Groups, status.GroupsAgeMs, status.Warnings = sync.Groups, sync.GroupsAgeMs, orEmpty(sync.Warnings)
	}
	var failed failures
	failed.add(notMirrored(merged, topics))
	switch {
	case s.JSON:
		failed.add(s.print(status))
	case status.Source == "" && len(status.Topics)+len(status.Problems) == 0:
		s.notice("nothing is mirrored; the brokers have no mirror.source.config")
	default:
		failed.add(s.printMirrorText(status, byPartition))
	}
	switch n := len(status.Problems); {
	case n == 1:
		failed.add(errors.New("mirroring has a problem"))
	case n > 1:
		failed.add(fmt.Errorf("mirroring has %d problems", n))
	}
	return failed.err()
}

func (s *Session) printMirrorText(status mirrorStatus, byPartition bool) error {
	source := table{heading: "SOURCE GROUPS GROUP-OFFSETS-AGE"}
	source.add(status.Source, status.Groups, shownAge(status.GroupsAgeMs))
	rows := mirrorTopicTable(status.Topics)
	if byPartition {
		rows = mirrorPartitionTable(status.Topics)
	}
	if err := s.print(nil, source, rows); err != nil {
		return err
	}
	// The causes stand below the table, so that one which many partitions share is said once.
	var messages strings.Builder
	for _, text := range status.Warnings {
		messages.WriteString("\nwarning: " + Escape(text))
	}
	for _, text := range status.Problems {
		messages.WriteString("\nproblem: " + Escape(text))
	}
	if messages.Len() == 0 {
		return nil
	}
	_, err := fmt.Fprintln(s.Out, messages.String())
	return err
}

func mirrorTopicTable(topics []report.Topic) table {
	rows := table{heading: "TOPIC PARTITIONS STATE LAG BEHIND LAST-CONTACT SKIPPED LEFT-BEHIND"}
	for _, t := range topics {
		rows.add(t.Name, len(t.Partitions), t.State, shownCount(t.Lag), shownAge(t.BehindMs),
			shownAge(t.ContactAgeMs), t.SkippedOffsets, t.LeftBehind)
	}
	return rows
}

func mirrorPartitionTable(topics []report.Topic) table {
	rows := table{heading: "TOPIC PARTITION STATE END SOURCE-END LAG BEHIND LAST-CONTACT OPEN-TRANSACTIONS SKIPPED LEFT-BEHIND"}
	for _, t := range topics {
		for _, p := range t.Partitions {
			rows.add(p.Topic, p.Index, p.State, shownCount(p.End), shownCount(p.SourceEnd), shownCount(p.Lag()),
				shownAge(p.BehindMs), shownAge(p.ContactAgeMs), p.OpenTransactions, p.SkippedOffsets, p.LeftBehind())
		}
	}
	return rows
}

// shownCount returns nil for a figure that is not known.
func shownCount(n int64) *int64 {
	if n < 0 {
		return nil
	}
	return &n
}

// shownAge returns "" for an age that is not known.
func shownAge(ageMs int64) string {
	age := clock.FromMillis(ageMs)
	switch {
	case ageMs < 0:
		return ""
	case age < 10*time.Second:
		return age.Round(100 * time.Millisecond).String()
	}
	return age.Round(time.Second).String()
}
