package report

import (
	"slices"
	"testing"
)

func following(topic string, index int32, end, sourceEnd int64) Partition {
	return Partition{Topic: topic, Index: index, State: Following, End: end, SourceEnd: sourceEnd}
}

func states(t Topic) (list []State) {
	for _, p := range t.Partitions {
		list = append(list, p.State)
	}
	return list
}

func TestMergeSumsTheBrokers(t *testing.T) {
	t.Parallel()
	slow := following("a", 1, 10, 17)
	slow.BehindMs, slow.ContactAgeMs, slow.SkippedOffsets = 900, 40, 5
	s := Merge([]*Report{
		{Broker: 1, Source: "s:1", Sync: &Sync{GroupsAgeMs: -1}, Partitions: []Partition{slow, following("hidden", 0, 0, 0)}},
		{Broker: 2, Source: "s:1", Sync: &Sync{GroupsAgeMs: 70}, Partitions: []Partition{following("a", 0, 1, 4), following("a", 1, 17, 17)}},
	}, map[string]Layout{"a": {Leaders: []int32{2, 1}, Following: true}, "local": {Leaders: []int32{-1}}})
	if len(s.Topics) != 1 || len(s.Sources) != 1 || s.Sync.GroupsAgeMs != 70 || len(s.PartitionProblems()) > 0 {
		t.Fatalf("got %+v", s)
	}
	a := s.Topics[0]
	if a.State != Following || a.Lag != 10 || a.BehindMs != 900 || a.ContactAgeMs != 40 || a.SkippedOffsets != 5 {
		t.Errorf("got %+v", a)
	}
}

func TestUnreportedPartitionsAreNeverCaughtUp(t *testing.T) {
	t.Parallel()
	promoted := Partition{Topic: "a", State: Promoted}
	for name, c := range map[string]struct {
		layout   Layout
		reported []Partition
		want     []State
	}{
		"no leader":      {Layout{Leaders: []int32{1, -1}, Following: true}, []Partition{following("a", 0, 1, 1)}, []State{Following, Unreported}},
		"none reported":  {Layout{Leaders: []int32{1}, Following: true}, nil, []State{Unreported}},
		"key removed":    {Layout{Leaders: []int32{1, 1, 2}}, []Partition{following("a", 1, 1, 1)}, []State{Unreported, Following, Unreported}},
		"silent leader":  {Layout{Leaders: []int32{1, 2}, Promoted: true}, []Partition{promoted}, []State{Promoted, Unreported}},
		"added later on": {Layout{Leaders: []int32{1, 1}}, []Partition{promoted}, []State{Promoted}},
		"not opened yet": {Layout{Leaders: []int32{1, 1}, Promoted: true}, []Partition{promoted}, []State{Promoted, Unreported}},
	} {
		s := Merge([]*Report{{Broker: 1, Partitions: c.reported}}, map[string]Layout{"a": c.layout})
		a, incomplete := s.Topics[0], slices.Contains(c.want, Unreported)
		if !slices.Equal(states(a), c.want) {
			t.Errorf("%s: got %v, want %v", name, states(a), c.want)
		}
		if (a.Lag < 0) != incomplete || (a.State == Unreported) != incomplete || (len(s.PartitionProblems()) > 0) != incomplete {
			t.Errorf("%s: got %+v and %q", name, a, s.PartitionProblems())
		}
	}
}

func TestEachCauseIsSaidOnce(t *testing.T) {
	t.Parallel()
	var reports []*Report
	for id := range int32(5) {
		reports = append(reports, &Report{Broker: id, Problem: "wrong login", Partitions: []Partition{
			{Topic: "a", Index: id, State: Waiting},
			{Topic: "b", Index: id, State: Stopped, Reason: "diverged"},
			{Topic: "c", Index: id, State: Waiting, Reason: "wrong login"},
		}})
	}
	reports[0].Sync = &Sync{GroupsProblem: "wrong login", Problems: []string{"d exists"}}
	s := Merge(reports, map[string]Layout{"a": {}, "b": {}, "c": {}})
	got := slices.Concat(s.Problems, s.PartitionProblems())
	if want := []string{"wrong login", "d exists", "b-0, b-1, b-2 and 2 more: stopped: diverged"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
