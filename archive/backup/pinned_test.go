package backup

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
	"kaas/meta"
)

// deletedTopic is a volume whose tiered topic orders was purged after the cut at o.At.
type deletedTopic struct {
	*archived
	f       *fixture
	o       Options
	part    Part
	want    map[string]string
	hours   atomic.Int64
	workDir string
}

var returnedID = meta.UUID{15: 1}

func newDeletedTopic(t *testing.T) *deletedTopic {
	d := &deletedTopic{f: newFixture(t), workDir: testutil.MemoryDir(t)}
	d.f.append("orders-0", 5, batches(5, 6))
	d.f.write(layout.SegmentFile("orders-0", 5, layout.SnapshotSuffix), producer.New().Encode())
	d.f.seal("orders-0", 0, 3)
	d.archived = archive(t, nil, d.f.data)
	d.archiver.options.clock = func() time.Time { return time.Now().Add(time.Duration(d.hours.Load()) * time.Hour) }
	d.settle()
	d.evict(d.f, 5)
	d.settle()
	d.want = d.stored()
	d.o = Options{Bucket: d.memory, RestoreOptions: RestoreOptions{At: d.cut().Time}}
	testutil.Await(t, "the next millisecond", func() bool { return time.Now().UnixMilli() > d.o.At.UnixMilli() })
	d.purge(idOf("orders-0"))
	d.part = Part{For: d.term.place, Admit: func(int64) error { return nil }, Choose: func(c *bucket.Cut) (*bucket.Cut, error) {
		c.Partitions[0].TopicID = returnedID
		return c, nil
	}}
	return d
}

func (d *deletedTopic) purge(id meta.UUID) {
	testutil.Must(d.t, os.WriteFile(d.term.notes.PurgedPath(id), nil, 0o644))
	testutil.Must(d.t, os.RemoveAll(filepath.Join(d.f.data, "orders-0")))
	d.settle()
}

// pass makes a round every 13 hours, so that each chain becomes the floor in turn.
func (d *deletedTopic) pass(rounds int) {
	for range rounds {
		d.hours.Add(13)
		d.settle()
	}
}

func TestObjectsOfAReturnedTopicAreKept(t *testing.T) {
	for name, c := range map[string]struct {
		roundsBefore int // between the extraction and the partition's arrival
		failOnce     bool
		restart      bool
	}{
		"at once":                   {},
		"after the window":          {roundsBefore: 6},
		"a commit fails":            {roundsBefore: 6, failOnce: true},
		"and the archiver restarts": {roundsBefore: 6, failOnce: true, restart: true},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDeletedTopic(t)
			d.pass(1)
			var admittedBytes int64
			d.part.Admit = func(sizeBytes int64) error {
				admittedBytes = sizeBytes
				return nil
			}
			s, _, err := Extract(t.Context(), d.o, d.workDir, d.part)
			testutil.Must(t, err)
			if want := int64(len(batches(5, 6))); s.CopiedBytes != want || admittedBytes != want {
				t.Fatalf("downloaded %d bytes and asked for room for %d, want %d", s.CopiedBytes, admittedBytes, want)
			}
			d.pass(c.roundsBefore)
			testutil.Must(t, os.Rename(filepath.Join(d.workDir, "orders-0"), filepath.Join(d.f.data, "orders-0")))
			var fail atomic.Bool
			d.around(func(_ context.Context, op objstore.Op, key string, call func() error) error {
				if op == objstore.OpGet && strings.HasPrefix(key, "segments/") {
					t.Errorf("the archiver downloads %s", key)
				}
				if op == objstore.OpPut && strings.HasPrefix(key, "manifests/") && fail.Swap(false) {
					return errInjected
				}
				return call()
			})
			fail.Store(c.failOnce)
			if err := d.try(); (err != nil) != c.failOnce {
				t.Fatalf("the round ends with %v", err)
			}
			if c.restart {
				d.stop()
			}
			d.settle()
			d.f.append("orders-0", 5, batches(6, 7))
			d.want["/orders-0/00000000000000000005.log"] += string(batches(6, 7))
			for range 6 {
				d.pass(1)
				d.isStale("", "")
				d.has(d.want)
			}
			if manifests := d.objects("manifests/"); len(manifests) > 8 {
				t.Errorf("deletion has not resumed: %v", manifests)
			}
			d.purge(returnedID)
			d.pass(6)
			if left := d.objects("segments/"); len(left) > 0 {
				t.Errorf("after the second deletion the bucket has %v", left)
			}
		})
	}
}

func TestTieredTopicIsDownloadedForBrokersOfAnotherBucket(t *testing.T) {
	for name, change := range map[string]func(*deletedTopic){
		"another URL": func(d *deletedTopic) { d.o.BrokerURL = "s3://other" },
		"a copy":      func(d *deletedTopic) { d.o.BrokerURL, d.part.For.Dir = "s3://memory", t.TempDir() },
	} {
		d := newDeletedTopic(t)
		change(d)
		if s, pin, err := Extract(t.Context(), d.o, d.workDir, d.part); err != nil || pin != nil || s.CopiedBytes != s.SizeBytes {
			t.Errorf("%s: got %+v, %v, %v", name, s, pin, err)
		}
	}
}

func TestTruncatedObjectOfADeletedTopicIsNamed(t *testing.T) {
	d := newDeletedTopic(t)
	cut, err := bucket.Load(t.Context(), d.memory, d.o.At)
	testutil.Must(t, err)
	key := cut.Partitions[0].Segments[0].Extents[0].Object.Key()
	testutil.Must(t, d.memory.Put(t.Context(), key, bytes.NewReader([]byte("x")), 1))
	s, _, err := Extract(t.Context(), d.o, d.workDir, d.part)
	fails(t, key)(s, err)
}

func TestCutThatExpiresBeforeItsPinIsRefused(t *testing.T) {
	d := newDeletedTopic(t)
	d.part.Choose = func(c *bucket.Cut) (*bucket.Cut, error) {
		d.pass(6)
		return c, nil
	}
	s, _, err := Extract(t.Context(), d.o, d.workDir, d.part)
	fails(t, "has just left the restore window")(s, err)
}

func TestSegmentObjectWaitsForTheSnapshotOfItsRoll(t *testing.T) {
	f := newFixture(t)
	f.append("orders-0", 5, nil)
	f.checkpoint(layout.RecoveryPointName, 5)
	a := archive(t, nil, f.data)
	a.settle()
	want := producer.New().Encode()
	f.write(layout.SegmentFile("orders-0", 5, layout.SnapshotSuffix), want)
	a.stop()
	a.settle()
	locator, _ := a.cut().Partitions[0].Segment(3).Locator()
	if _, got, err := bucket.ReadTrailer(t.Context(), a.memory, locator); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the object has the snapshot %x, %v", got, err)
	}
}

func TestPinOfAKilledCommandExpires(t *testing.T) {
	d := newDeletedTopic(t)
	d.f.write("kaas-bucket/pins/AAAAAAAAAAAAAAAAAAAAAQ.3.1000.00000001-00000002-00000003-00000004.000000000000001f", nil)
	term := bucket.Term{Restore: 1, RestoreID: 2, Counter: 3, Suffix: 4}
	want := bucket.Pin{TopicID: returnedID, Partitions: 3, TimeMs: 1000, Cut: bucket.CutID{Term: term, Number: 31}}
	if pins, err := d.term.place.Pins(); err != nil || len(pins) != 1 || pins[0] != want {
		t.Fatalf("got %+v, %v", pins, err)
	}
	d.pass(6)
	if pins, err := d.term.place.Pins(); err != nil || len(pins) > 0 || len(d.objects("segments/")) > 0 {
		t.Errorf("the pins %v and the objects %v are left: %v", pins, d.objects("segments/"), err)
	}
}
