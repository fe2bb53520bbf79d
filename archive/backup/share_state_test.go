package backup

import (
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
)

const sharesPartition = meta.ShareGroupStateTopic + "-0"

func (a *archived) partition(name string) (start, end int64) {
	for _, p := range a.cut().Partitions {
		if p.Name == name {
			return p.LogStart, p.End()
		}
	}
	return 0, 0
}

// Before each step of the cut a record is written and then accepted, so the state must never be the longer log.
func TestShareStateIsNotAheadOfItsRecords(t *testing.T) {
	for name, appearsLate := range map[string]bool{"known": false, "it appears during the cut": true} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.append(meta.TransactionStateTopic+"-0", 0, nil)
			if f.append("jobs-0", 0, nil); !appearsLate {
				f.append(sharesPartition, 0, nil)
			}
			a := archive(t, nil, f.data)
			a.round()
			var end int64
			a.term.source = hooked{source: a.term.source, beforeRead: func() {
				f.append("jobs-0", 0, batches(end, end+1))
				f.append(sharesPartition, 0, batches(end, end+1))
				end++
			}}
			a.round()
			_, records := a.partition("jobs-0")
			if _, accepted := a.partition(sharesPartition); accepted == 0 || accepted > records {
				t.Errorf("the cut has %d records, and %d accepted ones", records, accepted)
			}
		})
	}
}

// The snapshots that let the coordinator prune its log are written after the cut has read that log.
func TestCutIgnoresALaterPruningOfShareState(t *testing.T) {
	f := newFixture(t)
	f.append(sharesPartition, 0, batches(0, 3))
	a := archive(t, nil, f.data)
	a.round()
	located := 0
	a.term.source = hooked{source: a.term.source, beforeLocate: func() {
		if located++; located == 2 {
			f.append(sharesPartition, 0, batches(3, 4))
			var starts checkpoint.Offsets
			starts.Add(meta.ShareGroupStateTopic, 0, 3)
			testutil.Must(t, starts.Write(vfs.OS, f.data, layout.LogStartName))
		}
	}}
	for _, want := range [][2]int64{{0, 3}, {3, 4}} {
		a.round()
		if start, end := a.partition(sharesPartition); [2]int64{start, end} != want {
			t.Errorf("the cut has the offsets %d to %d, want %v", start, end, want)
		}
	}
}
