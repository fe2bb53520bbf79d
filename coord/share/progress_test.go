package share

import "testing"

// The time lag of a share group is the age of its first unfinished record.
func TestSummaryTellsTheFirstUnfinishedRecord(t *testing.T) {
	for want, batches := range map[int64][]StateBatch{
		10: {{11, 19, Acknowledged, 1}},
		13: {{10, 12, Acknowledged, 1}, {13, 13, Available, 2}, {14, 19, Acknowledged, 1}},
		20: {{10, 12, Acknowledged, 1}, {13, 19, Archived, 5}, {21, 30, Acknowledged, 1}},
	} {
		summary := (&State{StartOffset: 10, Batches: batches}).progress()
		if got := summary.FirstUnfinished(); got != want || summary.StartOffset != 10 {
			t.Errorf("%v: the first unfinished offset is %d, want %d; the summary is %+v", batches, got, want, summary)
		}
	}
}
