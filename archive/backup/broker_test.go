package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/meta"
)

// This file has the archiver beside a real log store, and beside a broker that is faster than a cut.

func openStoreAt(t *testing.T, dirs ...string) *logstore.Store {
	s, err := logstore.Open(t.Context(), logstore.Options{Dirs: dirs, JournalBytes: -1, Logger: slog.New(slog.DiscardHandler), Cleaner: logstore.CleanerOptions{Disabled: true}})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, s.Close(context.Background())) })
	return s
}

// restoredKeys returns the last offset of each key of t-0 in the bucket.
func (a *archived) restoredKeys() map[string]int64 {
	a.t.Helper()
	into := testutil.MemoryDir(a.t)
	_, err := Restore(a.t.Context(), Options{Bucket: a.memory, LogDirs: []string{into}, RestoreOptions: RestoreOptions{Copy: true}})
	testutil.Must(a.t, err)
	s := openStoreAt(a.t, into)
	keys, err := lastOffsets(s.Get("t", 0))
	if testutil.Must(a.t, err); s.Losses() != (logstore.Losses{}) {
		a.t.Fatalf("the restored store reports %+v", s.Losses())
	}
	return keys
}

func TestLossThatAStartAcceptsStaysInTheBucket(t *testing.T) {
	segment := func(base int64) string { return layout.SegmentFile("", base, layout.LogSuffix) }
	for name, damage := range map[string]func(dir string) error{
		"first segment":   func(dir string) error { return os.Remove(filepath.Join(dir, segment(0))) },
		"middle segment":  func(dir string) error { return os.Remove(filepath.Join(dir, segment(2))) },
		"last segment":    func(dir string) error { return os.Remove(filepath.Join(dir, segment(4))) },
		"its last record": func(dir string) error { return os.Truncate(filepath.Join(dir, segment(4)), 400) },
		"directory":       os.RemoveAll,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := startVictim(t)
			p := v.create("abcdef")
			a := archive(t, nil, v.dirs...)
			a.settle()
			a.stop()
			testutil.Must(t, v.store.Close(t.Context()))
			testutil.Must(t, damage(filepath.Join(p.Dir().Path, "t-0")))

			v.store = openStoreAt(t, v.dirs...)
			p = v.create("gh")
			a.settle()
			a.isStale("", "")
			if got := a.restoredKeys(); fmt.Sprint(got) != fmt.Sprint(v.latest) {
				t.Fatalf("restored %v, want %v", got, v.latest)
			}
			_, err := p.DeleteRecords(v.latest["h"])
			testutil.Must(t, err)
			if a.settle(); fmt.Sprint(a.restoredKeys()) != fmt.Sprintf("map[h:%d]", v.latest["h"]) {
				t.Errorf("after DeleteRecords the bucket has %v", a.restoredKeys())
			}
		})
	}
}

// The volume loses records that the bucket has, and some that it never got.
func TestRecordsOnBothSidesOfAGapAreRestored(t *testing.T) {
	v := startVictim(t)
	v.create("abc")
	a := archive(t, nil, v.dirs...)
	a.settle()
	a.stop()
	p := v.create("de")
	testutil.Must(t, v.store.Close(t.Context()))
	testutil.Must(t, os.RemoveAll(filepath.Join(p.Dir().Path, "t-0")))
	v.store = openStoreAt(t, v.dirs...)
	v.create("f")
	a.settle()

	into := testutil.MemoryDir(t)
	_, err := Restore(t.Context(), Options{Bucket: a.memory, LogDirs: []string{into}, RestoreOptions: RestoreOptions{Copy: true}})
	testutil.Must(t, err)
	if keys, err := lastOffsets(openStoreAt(t, into).Get("t", 0)); err != nil || fmt.Sprint(keys) != fmt.Sprintf("map[a:0 b:1 c:2 f:%d]", v.latest["f"]) {
		t.Errorf("restored %v: %v", keys, err)
	}
}

func TestArchiverBesideALogStore(t *testing.T) {
	v := startVictim(t)
	p := v.create("abacadaef")
	a := archive(t, nil, v.dirs...)
	a.archiver.options.patience = time.Minute
	restores := func(what string) {
		t.Helper()
		a.settle()
		a.isStale("", "")
		if got := a.restoredKeys(); fmt.Sprint(got) != fmt.Sprint(v.latest) {
			t.Fatalf("after %s: restored %v, want %v", what, got, v.latest)
		}
	}
	restores("the first round")

	sizeBytes, config := a.cut().SizeBytes(), *p.Config()
	config.CleanupCompact, config.CleanupDelete, config.SegmentBytes = true, false, 1600
	p.SetConfig(config)
	testutil.Await(t, "the compacted segments are in the bucket", func() bool {
		restores("a compaction")
		return a.cut().SizeBytes() < sizeBytes && a.cut().SizeBytes() == p.SizeBytes()
	})

	other := v.dirs[0]
	if strings.HasPrefix(p.Dir().Path, other) {
		other = v.dirs[1]
	}
	uploaded := a.recordBytes(func() {
		testutil.Must(t, v.store.MoveTo("t", 0, other))
		testutil.Await(t, "the move", func() bool { restores("a move"); return v.store.Get("t", 0).Dir().Path == other })
		testutil.Must(t, v.store.SetAside("t", [16]byte{1}, 0))
		a.settle()
	})
	if c := a.cut(); uploaded != 0 || len(c.Partitions) != 1 || !strings.HasSuffix(c.Partitions[0].Name, layout.StrayDirSuffix) {
		t.Errorf("a move and the trash have cost %d bytes, and left %+v", uploaded, c.Partitions)
	}
	testutil.Must(t, v.store.Purge("t", [16]byte{1}, 0))
	if a.settle(); len(a.cut().Partitions) != 0 {
		t.Errorf("a purge leaves %+v", a.cut().Partitions[0])
	}
}

// hooked lets a test act between the steps of a cut.
type hooked struct {
	source
	beforeLocate, beforeRead func()
	change                   func(*place)
}

func (h hooked) pollJournals() error {
	if h.beforeRead != nil {
		h.beforeRead()
	}
	return h.source.pollJournals()
}

func (h hooked) locate(ctx context.Context) (map[string]place, error) {
	if h.beforeLocate != nil {
		h.beforeLocate()
	}
	places, err := h.source.locate(ctx)
	for name, p := range places {
		if h.change != nil {
			h.change(&p)
			places[name] = p
		}
	}
	return places, err
}

func TestTopicsThatComeAndGoDoNotStarveTheCut(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	a.follows()
	created := 0
	a.term.source = hooked{source: a.term.source, beforeLocate: func() {
		old := fmt.Sprint("new", created-2, "-0")
		testutil.Must(t, errors.Join(f.notes().NotePurged(idOf(old)), os.RemoveAll(filepath.Join(f.data, old))))
		created++
		f.append(fmt.Sprint("new", created, "-0"), 0, batches(0, 1))
	}}
	a.term.descriptors.limit = 1 << 10
	for range 3 {
		before := created
		a.round()
		if a.isStale("", ""); created > before+3 || a.cut().Partition(fmt.Sprint("new", before+1, "-0")) == nil {
			t.Fatalf("the cut has looked %d times, and has %v", created-before, a.stored())
		}
	}
}

func prepared(topic string) []byte {
	value := kmsg.TxnMetadataValue{State: kmsg.TransactionStatePrepareCommit, Topics: []kmsg.TxnMetadataValueTopic{{Topic: topic, Partitions: []int32{0}}}}
	return value.AppendTo(nil)
}

func TestCutIncludesANewPartitionThatATransactionNames(t *testing.T) {
	f := newFixture(t)
	f.append(meta.TransactionStateTopic+"-0", 0, nil)
	a := archive(t, nil, f.data)
	a.follows()
	var located, ended int64
	a.term.source = hooked{source: a.term.source, beforeLocate: func() {
		if located++; located == 2 {
			f.append("first-0", 0, nil)
		}
	}, beforeRead: func() {
		if located >= 2 && ended < located-1 && ended < 4 {
			topic := fmt.Sprint("new", ended)
			f.append(topic+"-0", 0, batches(0, 1))
			f.append(meta.TransactionStateTopic+"-0", 0, oneBatch(ended, []byte("id"), prepared(topic)))
			ended++
		}
	}}
	if a.follows(); ended != 4 {
		t.Errorf("%d transactions have ended", ended)
	}
}

func TestHoldEndsTheSearchForACut(t *testing.T) {
	f := newFixture(t)
	f.append(meta.TransactionStateTopic+"-0", 0, nil)
	a := archive(t, nil, f.data)
	var held bool
	var holds, ended int64
	a.archiver.options.Hold = func(context.Context) func() {
		held, holds = true, holds+1
		return func() { held = false }
	}
	a.follows()
	a.term.source = hooked{source: a.term.source, beforeRead: func() {
		if !held {
			f.append("orders-0", 3, batches(5+ended, 6+ended))
			f.append(meta.TransactionStateTopic+"-0", 0, oneBatch(ended, []byte("id"), prepared("orders")))
			ended++
		}
	}}
	if a.follows(); holds != 1 || held {
		t.Errorf("%d holds; still held: %v", holds, held)
	}
}

// On a network volume, acknowledged records may be only in the journal and in their broker's page cache.
func TestRecordsInAnotherMachinesJournal(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	a.follows()
	s := a.term.source.(*standalone)
	d := s.scanner.dirs[f.data]
	d.blank.journal, d.stamps, a.term.logs = new(journal.Follower), nil, nil
	j, err := journal.Create(vfs.OS, f.data, 3*journal.Alignment, 1)
	testutil.Must(t, err)
	defer func() { testutil.Must(t, j.Close()) }()
	want, written := contents(t, f.data), int64(5)
	for end := int64(6); end < 16; end++ {
		if j.Room() == 0 { // the half that is begun again was written back
			f.append("orders-0", 3, batches(written, max(written, end-4)))
			written = max(written, end-4)
			j.Turn()
		}
		var b journal.Block
		b.Reset()
		records := batches(end-1, end)
		copy(b.Add(&journal.Entry{Topic: "orders", TopicID: idOf("orders-0"), BaseOffset: 3, Position: int64(len(batches(3, end-1))), EndOffset: end}, len(records)), records)
		testutil.Must(t, j.Write(&b))
		if want["/orders-0/00000000000000000003.log"] = string(batches(3, end)); end%4 != 0 {
			a.round()
			a.isStale("", "")
			a.has(want)
		}
	}
}

func TestRoundReadsOnlyWhatHasChanged(t *testing.T) {
	f := newFixture(t)
	for base := int64(5); base < 200; base++ {
		f.append("orders-0", base, batches(base, base+1))
	}
	a := archive(t, nil, f.data)
	a.round()
	a.stop()
	a.round()
	a.term.background.Wait()
	var opened sync.Map
	var most atomic.Int64
	counting := &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if strings.HasSuffix(op.Name, layout.LogSuffix) {
			opened.Store(op.Name, true)
		}
		most.Store(max(most.Load(), a.term.descriptors.open.Load()))
		return nil
	}}
	a.term.source, a.term.descriptors.limit = hooked{source: a.term.source, change: func(p *place) { p.volume.FS = counting }}, 4
	for base := int64(200); base < 220; base++ {
		f.append("orders-0", base, batches(base, base+1))
	}
	a.follows()
	a.term.background.Wait()
	for name := range opened.Range {
		if name.(string) < f.path("orders-0", 199) {
			t.Fatalf("the round has used %s", name)
		}
	}
	if most.Load() == 0 || most.Load() > 5 {
		t.Errorf("%d segments were open at once", most.Load())
	}
}
