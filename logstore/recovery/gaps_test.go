package recovery

import (
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"kaas/logstore/checkpoint"
)

var gapsNow = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)

func TestGapsFormat(t *testing.T) {
	content, err := os.ReadFile("testdata/kaas-gaps")
	if err != nil {
		t.Fatal(err)
	}
	want := Gaps{Due: true, LeaderEpoch: 194486400, Ranges: []Range{{From: 10, To: 796616294400000}}}
	got, err := DecodeGaps(content)
	if err != nil || !reflect.DeepEqual(got, want) || string(want.Encode()) != string(content) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	content[7] ^= 1
	if got, err := DecodeGaps(content); err == nil || !got.Due {
		t.Errorf("a damaged file: %+v, %v", got, err)
	}
}

// Each restore comes a minute after the one before, which has served a million records a second
// and has had ten failovers. It takes the first backup, or one of an earlier restore.
func TestEveryRestoreIsAboveAllEarlierOnes(t *testing.T) {
	type state struct {
		end   int64
		epoch int32
	}
	backups, seen := []state{{10, 0}}, state{60, 3}
	for i, backup := range []int{0, 0, 2, 2, 0, 4} {
		now, from := gapsNow.Add(time.Duration(i)*time.Minute), backups[backup]
		next := state{gapEnd(from.end, now.UnixMilli()), checkpoint.SkippedEpoch(from.epoch, now)}
		if next.end <= seen.end || next.epoch <= seen.epoch {
			t.Fatalf("restore %d goes on at %+v, and clients have seen %+v", i, next, seen)
		}
		backups, seen = append(backups, next), state{next.end + 60e6, next.epoch + 10}
	}
}

func TestGapEndsWithAnyClock(t *testing.T) {
	for _, year := range []int{1960, 1970, 2021, 2026, 2080, 2200} {
		nowMs := gapsNow.AddDate(year-gapsNow.Year(), 0, 0).UnixMilli()
		for _, end := range []int64{0, 1 << 40, 1<<52 + 1} {
			if got := gapEnd(end, nowMs); got < end+1<<39 || got >= 1<<53 || !EndsGap(got) {
				t.Errorf("in %d, a log that ends at %d goes on at %d", year, end, got)
			}
		}
	}
}

func TestGapsAroundOffsets(t *testing.T) {
	g := Gaps{}.With(0, 10, 100).With(0, 105, 200).With(0, 107, 300) // the log has not passed the second
	want := []Range{{From: 5, To: 10}, {From: 100, To: 105}, {From: 300, To: 301}}
	if got := g.Outside(5, 301); !slices.Equal(got, want) {
		t.Errorf("outside: %v, want %v", got, want)
	}
	got := []int64{g.Past(9), g.Past(10), g.Past(100), g.Past(250), g.Before(100), g.Before(101)}
	if want := []int64{9, 100, 100, 300, 10, 101}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := g.With(101, 300, 400).Ranges; len(got) != 2 || got[0].To != 300 {
		t.Errorf("after the log start has passed a gap: %v", got)
	}
}
