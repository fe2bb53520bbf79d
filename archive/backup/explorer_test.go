package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
)

// history is what happens to a volume, with a round after each step.
var history = []func(*fixture){
	func(f *fixture) { f.append("other-0", 0, batches(0, 1)) },
	func(f *fixture) {
		f.seal("orders-0", 0)
		f.append("orders-0", 3, batches(5, 6))
		f.append("other-0", 0, batches(1, 2))
	},
	func(f *fixture) { // a roll
		f.append("orders-0", 3, batches(6, 7))
		f.append("orders-0", 7, batches(7, 9))
		f.seal("orders-0", 3)
	},
	func(f *fixture) { // a power failure
		testutil.Must(f.t, os.Truncate(f.path("orders-0", 7), int64(len(batches(7, 8)))))
		f.append("orders-0", 7, otherBatches(8, 10))
		f.write("resources/user.yaml", []byte("kind: KafkaUser # other keys"))
	},
	func(f *fixture) { // a compaction
		f.write("orders-0/00000000000000000003.log", batches(6, 7))
		f.checkpoint(layout.CleanedToName, 7)
	},
	func(f *fixture) { // retention
		f.checkpoint(layout.LogStartName, 3)
		testutil.Must(f.t, os.Remove(f.path("orders-0", 0)))
		f.append("orders-0", 7, batches(10, 11))
	},
	func(f *fixture) {
		testutil.Must(f.t, f.notes().NotePurged(idOf("other-0")))
		testutil.Must(f.t, os.RemoveAll(filepath.Join(f.data, "other-0")))
	},
	func(f *fixture) { f.append("orders-0", 7, batches(11, 12)) },
}

// fault is what becomes of one request.
type fault struct {
	name string
	// applied says that the store carries the request out, late that it does so two rounds later, and
	// crash that the process ends there.
	applied, late, crash bool
}

var errInjected = errors.New("injected")

// TestCrashExplorer puts each fault on each request of a history. The bucket must then restore a state that
// the volume has had, no earlier than the last reported cut, and the archiver must catch up.
func TestCrashExplorer(t *testing.T) {
	requests := explore(t, fault{}, -1)
	for _, fault := range []fault{
		{name: "failed"}, {name: "response lost", applied: true}, {name: "late", late: true},
		{name: "crash before", crash: true}, {name: "crash after", crash: true, applied: true}, {name: "crash and late", crash: true, late: true},
	} {
		t.Run(fault.name, func(t *testing.T) {
			t.Parallel()
			sampled := testutil.Sample(t, 7)
			for n := range requests {
				if sampled() {
					t.Run(fmt.Sprint(n), func(t *testing.T) { explore(t, fault, n) })
				}
			}
		})
	}
}

// exploration is one run of the history.
type exploration struct {
	*archived
	fault
	at, requests atomic.Int64
	hours        atomic.Int64
	deleted      atomic.Bool
	dead         atomic.Bool
	delayed      chan func()
}

func explore(t *testing.T, fault fault, at int64) (requests int64) {
	f, began := newFixture(t), time.Now()
	e := &exploration{fault: fault, delayed: make(chan func(), 1)}
	clock := func() time.Time { return began.Add(time.Duration(e.hours.Load()) * time.Hour) }
	e.archived = archive(t, &membucket.Store{Clock: clock}, f.data)
	e.archiver.options.clock, e.archiver.options.gatherRounds, e.archiver.options.RestoreWindow = clock, 2, time.Hour
	e.archiver.store.Store = latePuts{e.archiver.store.Store, e}
	e.at.Store(at)
	e.around(e.request)
	var states []map[string]string
	reported, due := -1, 0
	for step, change := range history {
		change(f)
		states = append(states, contents(t, f.data))
		e.hours.Add(1)
		if e.step() == nil {
			reported = step
		}
		if len(e.delayed) > 0 {
			if due++; due > 2 {
				(<-e.delayed)()
			}
		}
		e.restoresOneOf(states, reported)
	}
	requests = e.requests.Load()
	if e.at.Store(-1); len(e.delayed) > 0 {
		(<-e.delayed)()
	}
	for range 10 { // a failed job rests, and an upload that no cut has named stays for a day
		e.hours.Add(4)
		if err := e.step(); err != nil && !errors.Is(err, bucket.ErrDeposed) {
			t.Fatal(err)
		}
	}
	e.follows()
	if _, err := Verify(t.Context(), Options{Bucket: e.memory}); err != nil || !e.deleted.Load() || len(e.objects("packs/")) > 0 {
		t.Errorf("the bucket is left with %v: %v", e.objects(""), err)
	}
	return requests
}

func (e *exploration) request(_ context.Context, op objstore.Op, _ string, call func() error) error {
	if e.dead.Load() {
		return errInjected
	} else if e.requests.Add(1)-1 != e.at.Load() {
		e.deleted.CompareAndSwap(false, op == objstore.OpDelete)
		return call()
	}
	if e.dead.Store(e.crash); e.applied {
		return errors.Join(errInjected, call())
	} else if e.late {
		return errLate
	}
	return errInjected
}

var errLate = errors.New("injected, and carried out later")

// latePuts keeps the changes that the exploration delays.
type latePuts struct {
	objstore.Store
	e *exploration
}

func (s latePuts) Put(ctx context.Context, key string, body io.ReaderAt, sizeBytes int64) error {
	err := s.Store.Put(ctx, key, body, sizeBytes)
	if errors.Is(err, errLate) {
		content, readErr := io.ReadAll(io.NewSectionReader(body, 0, sizeBytes))
		s.e.delayed <- func() {
			testutil.Must(s.e.t, errors.Join(readErr, s.e.memory.Put(s.e.t.Context(), key, bytes.NewReader(content), sizeBytes)))
		}
	}
	return err
}

func (s latePuts) Delete(ctx context.Context, keys []string) error {
	err := s.Store.Delete(ctx, keys)
	if errors.Is(err, errLate) {
		s.e.delayed <- func() { testutil.Must(s.e.t, s.e.memory.Delete(s.e.t.Context(), keys)) }
	}
	return err
}

// step makes a round and what runs beside it. After a crash, the next one is that of a new process.
func (e *exploration) step() error {
	err := e.try()
	if e.term != nil {
		e.term.background.Wait()
	}
	if e.dead.Load() {
		e.stop()
		e.dead.Store(false)
	}
	return err
}

// restoresOneOf restores the newest cut, and checks the oldest of the window.
func (e *exploration) restoresOneOf(states []map[string]string, reported int) {
	t, into := e.t, testutil.MemoryDir(e.t)
	_, err := Restore(t.Context(), Options{Bucket: e.memory.Clone(), LogDirs: []string{into}, RestoreOptions: RestoreOptions{Force: true}})
	if reported < 0 && errors.Is(err, bucket.ErrEmpty) {
		return
	}
	testutil.Must(t, err)
	got := contents(t, into)
	const compacted = "/orders-0/00000000000000000003.log"
	if !slices.ContainsFunc(states[max(reported, 0):], func(want map[string]string) bool {
		// A compacted segment follows a round or two later.
		if want = maps.Clone(want); want[compacted] == string(batches(6, 7)) && got[compacted] == string(batches(3, 7)) {
			want[compacted] = got[compacted]
		}
		return maps.Equal(got, want)
	}) {
		t.Fatalf("after step %d, of which %d was reported, the bucket restores %q", len(states)-1, reported, got)
	}
	cuts, err := bucket.Cuts(t.Context(), e.memory)
	testutil.Must(t, err)
	_, err = Verify(t.Context(), Options{Bucket: e.memory, RestoreOptions: RestoreOptions{At: cuts[0].Time}})
	testutil.Must(t, err)
}
