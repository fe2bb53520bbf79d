package bench

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/bench/goals"
)

func TestPageGroupMeasuresExactlyTheRowsOfThePages(t *testing.T) {
	t.Parallel()
	needed := map[string]bool{goals.Jobs: true}
	for _, table := range goals.PageTables {
		for _, row := range table.Rows {
			name := row.Command()
			if strings.HasPrefix(name, readmeGroup) {
				load, _, _ := strings.Cut(row.Figure, ": ")
				name += "/" + load
			}
			needed[name] = true
		}
	}
	chosen, err := selected(pageGroup)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range chosen {
		got = append(got, s.name)
	}
	slices.Sort(got)
	if want := slices.Sorted(maps.Keys(needed)); !slices.Equal(got, want) {
		t.Errorf("the group runs\n%q\nand the rows need\n%q", got, want)
	}
}

func TestEachPartOfThePageTakesAtMostTwentyMinutes(t *testing.T) {
	t.Parallel()
	for i := range goals.PageParts {
		part := fmt.Sprint("page-", i+1)
		chosen, err := selected(part)
		if err != nil {
			t.Fatal(err)
		}
		var total time.Duration
		for _, s := range chosen {
			runs := 1
			if isSustained(s.name) {
				runs = defaultLoadRuns(part)
			}
			total += time.Duration(runs) * s.usually(usualRounds)
		}
		t.Logf("%s takes %v", part, total)
		if total > 20*time.Minute {
			t.Errorf("%s takes %v; move a scenario to another part", part, total)
		}
	}
	for _, rows := range []string{"page-0", "page-99", "page-x"} {
		if _, err := selected(rows); err == nil || !strings.Contains(err.Error(), "page-1 to") {
			t.Errorf("%s: got the error %v", rows, err)
		}
	}
}

func TestPageGroupRepeatsEachSide(t *testing.T) {
	t.Parallel()
	for rows, want := range map[string]int{"page": 3, "disk,page-2": 3, "readme": 1, "": 1} {
		if got := defaultLoadRuns(rows); got != want {
			t.Errorf("--rows %q has %d runs, want %d", rows, got, want)
		}
	}
	got := 0
	s := scenario{run: func(o options, _ io.Writer) ([]figure, error) {
		got = o.Rounds
		return nil, nil
	}}
	for rounds, want := range map[int]int{2: 4, 6: 6} {
		if _, err := s.withRounds(4).run(options{Rounds: rounds}, io.Discard); err != nil || got != want {
			t.Errorf("--rounds %d: got %d rounds and the error %v, want %d", rounds, got, err, want)
		}
	}
}
