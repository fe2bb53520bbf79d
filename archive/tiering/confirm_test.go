package tiering

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"kaas/archive/bucket"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/remotelog"
)

func confirm(c *Cache, l *testLog, from int) <-chan int {
	count := make(chan int, 1)
	c.Confirm(l.Log, l.segments[from:], func(seen []remotelog.Segment) { count <- len(seen) })
	return count
}

func (f *fixture) keyOf(s remotelog.Segment) string {
	locator, err := bucket.ParseLocator([]byte(s.Locator))
	testutil.Must(f.t, err)
	return locator.Object.Key()
}

func TestConfirmStopsAtADamagedObject(t *testing.T) {
	for name, sizeBytes := range map[string]int64{"missing": -1, "short": 10, "overwritten": 1000, "changed": 0} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			l, c := f.upload(0, 40, 1, sized(1)), f.cache(1<<20)
			if n := <-confirm(c, l, 0); n != 40 || f.gets.Load() != 2*40 { // a table and a block each
				t.Fatalf("saw %d objects with %d requests", n, f.gets.Load())
			}
			key := f.keyOf(l.segments[20])
			content := make([]byte, max(sizeBytes, 0))
			if name == "changed" { // one bit of a record, which the block table does not show
				body, err := f.memory.Get(t.Context(), key, 0, -1)
				testutil.Must(t, err)
				content, err = io.ReadAll(body)
				testutil.Must(t, errors.Join(err, body.Close()))
				content[l.segments[20].SizeBytes-2] ^= 1
			}
			if testutil.Must(t, f.memory.Delete(t.Context(), []string{key})); sizeBytes >= 0 {
				testutil.Must(t, f.memory.Put(t.Context(), key, bytes.NewReader(content), int64(len(content))))
			}
			if n := <-confirm(c, l, 0); n != 20 {
				t.Fatalf("saw %d objects", n)
			}
			f.gets.Store(0)
			if n := <-confirm(c, l, 20); n != 0 || f.gets.Load() != 1 {
				t.Errorf("saw %d objects with %d requests", n, f.gets.Load())
			}
			if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, key) || !strings.Contains(log, "kaas backup --full") {
				t.Errorf("the log is %q", log)
			}
		})
	}
}

func TestConfirmOfOnePartitionHoldsUpNoOther(t *testing.T) {
	f := newFixture(t)
	slow, other, c := f.upload(0, 1, 1, sized(1)), f.upload(1, 3, 1, sized(1)), f.cache(1<<20)
	slowKey, failing := f.keyOf(slow.segments[0]), make(chan struct{})
	f.hook(func(_ context.Context, key string) error {
		if key != slowKey {
			return nil
		}
		<-failing
		return errors.New("timeout")
	})
	waiting := confirm(c, slow, 0)
	n := <-confirm(c, other, 0)
	close(failing)
	if failed := <-waiting; n != 3 || failed != 0 || strings.Contains(f.log.String(), "damaged") {
		t.Errorf("saw %d and %d objects; the log is %q", n, failed, f.log.String())
	}
}
