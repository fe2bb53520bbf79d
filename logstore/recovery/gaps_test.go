package recovery

import (
	"os"
	"reflect"
	"slices"
	"testing"
)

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
