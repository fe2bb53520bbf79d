package compaction

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/segment"
)

// TestTurn: a turn ends when its time is over and not before, whatever the work consists of.
func TestTurn(t *testing.T) {
	for _, tc := range []struct {
		what string
		step int           // bytes of a record
		cost time.Duration // that a record takes
	}{
		{"map entries", 0, 100 * time.Nanosecond},
		{"small records", 100, 200 * time.Nanosecond},
		{"large records", 1 << 20, 300 * time.Microsecond},
	} {
		var now time.Time
		var offers int
		var begun, longest time.Duration
		at := func() time.Duration { return now.Sub(time.Time{}) }
		x := yielder{now: func() time.Time { return now }}
		x.offer = func() {
			offers++
			longest, begun = max(longest, at()-begun), at()
		}
		for at() < 100*time.Millisecond {
			now = now.Add(tc.cost)
			x.worked(tc.step)
		}
		between := max(tc.cost, time.Duration(yieldCheckBytes/(tc.step+recordWorkBytes)+1)*tc.cost) // two looks at the clock
		if longest >= yieldInterval+between {
			t.Errorf("%s: a turn of %v", tc.what, longest)
		}
		if most := int(100*time.Millisecond/yieldInterval) + 1; offers > most {
			t.Errorf("%s: %d offers in 100 ms, not more than %d are needed", tc.what, offers, most)
		}
	}
}

// TestRoundGivesWay: both passes of a round offer their turn in the middle of a batch, too, and what a round writes does not depend on it.
func TestRoundGivesWay(t *testing.T) {
	const batches, records = 4, 200
	fsys := vfs.NewMem()
	write := func(name string, b []byte) vfs.File {
		f, err := fsys.OpenFile(name, vfs.Create)
		if err == nil {
			_, err = f.WriteAt(b, 0)
		}
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	if err := fsys.MkdirAll("/d"); err != nil {
		t.Fatal(err)
	}
	var log []byte
	for i := range batches {
		b := batch.Builder{Compression: batch.LZ4, BaseOffset: int64(i * records)}
		for k := range records {
			key := fmt.Appendf(nil, "key-%d", k)
			if k == 0 { // a batch that keeps no record would not be decoded again
				key = fmt.Appendf(nil, "batch-%d", i)
			}
			b.Append(1000, key, []byte(strings.Repeat("v", 1000)))
		}
		var err error
		if log, err = b.Build(log); err != nil {
			t.Fatal(err)
		}
	}
	env := segment.NewEnv(fsys, slog.New(slog.DiscardHandler), time.Now, new(segment.LookupCounters))
	g := segment.New(env, "/d", 0)
	if err := write(g.Path(layout.LogSuffix), log).Close(); err != nil {
		t.Fatal(err)
	}
	g.SizeBytes.Store(int64(len(log)))
	g.EndOffset.Store(batches * records)
	source := []*segment.Segment{g}
	clean := func(step time.Duration) (written string, ofMap, ofClean int) {
		var now time.Time
		offers := 0
		r := cleaner{nowMs: 1, deleteRetentionMs: 1, loadFactor: 0.9, mapBytes: 1 << 20, bufferBytes: 64 << 10}
		r.yielder = yielder{now: func() time.Time { now = now.Add(step); return now }, offer: func() { offers++ }}
		if _, err := r.buildMap(context.Background(), source, 0, 0); err != nil {
			t.Fatal(err)
		}
		ofMap = offers
		o := output{Cleaned: segment.Cleaned{File: write("/d/out", nil)}, builder: index.NewBuilder(0, 4096)}
		if err := r.clean(context.Background(), source, &o); err != nil {
			t.Fatal(err)
		}
		b := make([]byte, o.SizeBytes)
		if _, err := o.File.ReadAt(b, 0); err != nil {
			t.Fatal(err)
		}
		return string(b), ofMap, offers - ofMap
	}
	want, none, still := clean(0)
	if none+still > 1 { // the first turn began at the beginning of time
		t.Errorf("%d and %d offers while no time passes", none, still)
	}
	got, ofMap, ofClean := clean(yieldInterval)
	if got != want || recordsOf(got) != records+batches-1 {
		t.Errorf("%d bytes, %d records; %d bytes without a clock, want %d records", len(got), recordsOf(got), len(want), records+batches-1)
	}
	// Every yieldCheckBytes of records, at least.
	if least := batches * records * 1000 / yieldCheckBytes; ofMap < least || ofClean < least {
		t.Errorf("%d offers while the map was built, %d while the log was cleaned; want %d at least", ofMap, ofClean, least)
	}
}

// recordsOf is how many records the batches of a log have.
func recordsOf(log string) (records int) {
	for v, rest, err := batch.Next([]byte(log)); err == nil; v, rest, err = batch.Next(rest) {
		records += int(v.RecordCount())
	}
	return records
}
