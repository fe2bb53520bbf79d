package undo

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/archive/backup"
	"kaas/archive/bucket"
	"kaas/cluster/trash"
	"kaas/codec/batch"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
)

var ordersID = meta.UUID{0: 7, 15: 7}

// fixture is a bucket whose cut the test writes, and an empty broker of the same cluster.
type fixture struct {
	t      *testing.T
	store  *membucket.Store
	writer *bucket.Writer
	cut    bucket.Cut
	home   string
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{t: t, store: new(membucket.Store), home: testutil.MemoryDir(t)}
	place := testutil.MemoryDir(t)
	var err error
	f.writer, err = bucket.Claim(t.Context(), f.store, bucket.Place{Volume: vfs.VolumeAt(vfs.OS, place), Dir: place, ClusterID: "one"}, bucket.Options{})
	testutil.Must(t, err)
	testutil.Must(t, os.Mkdir(filepath.Join(f.home, layout.ResourcesName), 0o755))
	f.setCluster("one")
	return f
}

func (f *fixture) setCluster(id string) {
	testutil.Must(f.t, checkpoint.WriteMeta(vfs.OS, f.home, checkpoint.MetaProperties{ClusterID: id, DirectoryID: checkpoint.NewUUIDString()}))
}

// add gives the cut a partition with one segment object.
func (f *fixture) add(name string, id meta.UUID, batches ...[]byte) bucket.ObjectID {
	for offset, b := range batches {
		batch.View(b).SetBaseOffset(int64(offset))
		batch.View(b).SetPartitionLeaderEpoch(0)
	}
	log := slices.Concat(batches...)
	s, err := f.writer.PutSegment(f.t.Context(), bucket.SegmentSource{SizeBytes: int64(len(log)), Log: bytes.NewReader(log)})
	testutil.Must(f.t, err)
	s.ModifiedMs = time.Now().UnixMilli()
	f.cut.Partitions = append(f.cut.Partitions, &bucket.Partition{Name: name, TopicID: id, Tiered: true, CleanedTo: -1, Segments: []*bucket.Segment{s}})
	return s.Extents[0].Object
}

// record returns a batch, which is transactional if it has a producer.
func record(producerID int64, key, value []byte) []byte {
	b := batch.Builder{Transactional: producerID > 0, HasProducer: producerID > 0, ProducerID: producerID}
	b.Append(time.Now().UnixMilli(), key, value)
	v, _ := b.Build(nil) // only compression can fail
	return v
}

func marker(producerID int64, commit bool) []byte {
	return batch.EndTxnMarker(nil, producerID, 0, commit, 0, time.Now().UnixMilli())
}

func transaction(producerID int64, state kmsg.TransactionState) []byte {
	value := kmsg.TxnMetadataValue{ProducerID: producerID, State: state, Topics: []kmsg.TxnMetadataValueTopic{
		{Topic: "orders", Partitions: []int32{0}}, {Topic: meta.ConsumerOffsetsTopic, Partitions: []int32{0}},
	}}
	return record(0, (&kmsg.TxnMetadataKey{TransactionalID: fmt.Sprint(producerID)}).AppendTo(nil), value.AppendTo(nil))
}

// commit is a tombstone if the offset is negative.
func commit(producerID int64, group, topic string, id meta.UUID, offset int64) []byte {
	var value []byte
	if offset >= 0 {
		value = (&kmsg.OffsetCommitValue{Version: 4, Offset: offset, TopicID: id}).AppendTo(nil)
	}
	return record(producerID, (&kmsg.OffsetCommitKey{Version: 1, Group: group, Topic: topic}).AppendTo(nil), value)
}

// undo also checks that the bucket is only read, and that the work directory is removed.
func (f *fixture) undo(wanted string) (Result, error) {
	f.cut.Time = time.Now()
	testutil.Must(f.t, f.writer.Commit(f.t.Context(), &f.cut))
	readOnly := objstore.Intercept(f.store, func(_ context.Context, op objstore.Op, key string, call func() error) error {
		if op != objstore.OpGet && op != objstore.OpList {
			f.t.Errorf("%s of %s", op, key)
		}
		return call()
	})
	r, err := Topic(f.t.Context(), backup.Options{Bucket: readOnly, LogDirs: []string{f.home}}, wanted)
	if _, err := os.Stat(filepath.Join(f.home, layout.TrashName, workName, "logs")); err == nil {
		f.t.Error("the work directory is left")
	}
	return r, err
}

// serve opens the first partition as a restore from the trash does.
func (f *fixture) serve(e *trash.Entry) *logstore.Partition {
	t := f.t
	store, err := logstore.Open(t.Context(), logstore.Options{Dirs: []string{f.home}, JournalBytes: -1, Logger: slog.New(slog.DiscardHandler)})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, store.Close(context.Background())) })
	if len(store.All()) != 0 || e.ID() == ordersID {
		t.Fatalf("%d partitions are in place, and the topic has the id %s", len(store.All()), e.ID())
	}
	p, err := store.Ensure("orders", e.ID(), 0, logstore.DefaultConfig())
	testutil.Must(t, err)
	return p
}

func offsetsOf(e *trash.Entry) string {
	var offsets []string
	for _, o := range e.Offsets {
		offsets = append(offsets, fmt.Sprintf("%s=%d", o.Group, o.Offset))
	}
	return strings.Join(offsets, " ")
}

func TestOpenTransactionsEndAsTheCutDecided(t *testing.T) {
	f := newFixture(t)
	const decided, ongoing, aborting, again, completed = 1, 2, 3, 4, 5
	x := []byte("x")
	f.add("orders-0", ordersID, record(decided, nil, x), record(ongoing, nil, x), record(aborting, nil, x), record(again, nil, x))
	f.add("__transaction_state-0", meta.UUID{1: 1},
		transaction(decided, kmsg.TransactionStateOngoing), transaction(decided, kmsg.TransactionStatePrepareCommit),
		transaction(ongoing, kmsg.TransactionStateOngoing), transaction(aborting, kmsg.TransactionStatePrepareAbort),
		transaction(again, kmsg.TransactionStatePrepareCommit), transaction(again, kmsg.TransactionStateCompleteCommit), transaction(again, kmsg.TransactionStateOngoing))
	f.add("__consumer_offsets-0", meta.UUID{1: 2},
		commit(0, "decided", "orders", ordersID, 1), commit(decided, "decided", "orders", ordersID, 2),
		commit(0, "ongoing", "orders", meta.UUID{}, 1), commit(ongoing, "ongoing", "orders", ordersID, 2),
		commit(completed, "completed", "orders", ordersID, 3), commit(completed, "overtaken", "orders", ordersID, 1),
		commit(0, "overtaken", "orders", ordersID, 4), marker(completed, true),
		commit(completed, "aborted", "orders", ordersID, 1), marker(completed, false),
		commit(0, "deleted", "orders", ordersID, 1), commit(decided, "deleted", "orders", ordersID, 2), commit(0, "deleted", "orders", ordersID, -1),
		commit(0, "other topic", "other", meta.UUID{}, 1), commit(0, "other id", "orders", meta.UUID{9}, 1))
	r, err := f.undo("orders")
	testutil.Must(t, err)
	if got, want := offsetsOf(r.Entry), "completed=3 decided=2 ongoing=1 overtaken=4"; got != want {
		t.Errorf("got the offsets %s, want %s", got, want)
	}

	p := f.serve(r.Entry)
	var aborted []int64
	transactions, err := p.Reader().Aborted(nil, 0, 8, nil)
	testutil.Must(t, err)
	for _, a := range transactions {
		aborted = append(aborted, a.ProducerID)
	}
	if slices.Sort(aborted); p.LastStableOffset() != 8 || !slices.Equal(aborted, []int64{ongoing, aborting, again}) {
		t.Errorf("the log is stable up to %d, and the producers %v are aborted", p.LastStableOffset(), aborted)
	}
}

func TestTopicThatWasInTheTrashAtTheCut(t *testing.T) {
	f := newFixture(t)
	e := trash.NewSetAsideEntry("orders", ordersID, 1, time.Now(), 0)
	e.SetAside, e.Offsets = false, []trash.Offset{{Group: []byte("saved"), Offset: 1}}
	dir := trash.Dir{FS: vfs.OS, Path: testutil.MemoryDir(t)}
	testutil.Must(t, dir.Write(e))
	content, err := os.ReadFile(filepath.Join(dir.Path, e.FileName()))
	testutil.Must(t, err)
	f.cut.Files = []bucket.File{{Path: "trash/" + e.FileName(), Mode: 0o644, Content: content}}
	f.add(layout.AsideDir("orders", 0, ordersID, layout.StrayDirSuffix), ordersID, record(0, nil, nil))
	f.add("__consumer_offsets-0", meta.UUID{1: 2}, commit(0, "newer", "orders", meta.UUID{}, 1))
	check := func(wanted, offsets string, setAside bool) {
		t.Helper()
		r, err := f.undo(wanted)
		if testutil.Must(t, err); offsetsOf(r.Entry) != offsets || r.Entry.SetAside != setAside || !r.Entry.Item().Keep {
			t.Errorf("%s: got %+v", wanted, r.Entry)
		}
	}
	check("orders", "saved=1", false)
	f.add("orders-0", meta.UUID{9}, record(0, nil, nil)) // a newer topic of the name, without a resource
	check("orders", "newer=1", true)
	check(ordersID.String(), "saved=1", false)
}

func TestRefusalsLeaveNothing(t *testing.T) {
	f := newFixture(t)
	object := f.add("orders-0", ordersID, record(0, nil, nil))
	f.add("__consumer_offsets-0", meta.UUID{1: 2})
	refuses := func(wanted, reason string) {
		t.Helper()
		_, err := f.undo(wanted)
		if err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: got %v, want %q", wanted, err, reason)
		}
		if left, _ := filepath.Glob(filepath.Join(f.home, "*-stray")); len(left) > 0 {
			t.Errorf("%s: %v is left", wanted, left)
		}
	}
	refuses("../orders", "--at")
	refuses("", "has no topic")
	refuses(meta.ConsumerOffsetsTopic, "cannot be restored alone")
	refuses(meta.UUID{1: 2}.String(), "cannot be restored alone")

	f.setCluster("two")
	refuses("orders", `belongs to cluster "two"`)
	f.setCluster("one")

	lock, err := vfs.OS.Lock(filepath.Join(f.home, layout.TrashName, workName, "lock"))
	testutil.Must(t, err)
	refuses("orders", "another kaas restore --topic")
	testutil.Must(t, lock.Unlock())

	testutil.Must(t, f.store.Delete(t.Context(), []string{object.Key()}))
	refuses("orders", object.Key())

	huge := &bucket.Segment{End: 1, SizeBytes: 1 << 49, Extents: []bucket.Extent{{Object: object, SizeBytes: 1 << 49}}, TableBytes: 1}
	f.cut.Partitions[0] = &bucket.Partition{Name: "orders-0", TopicID: ordersID, Segments: []*bucket.Segment{huge}}
	refuses("orders", "more free space")
}

// Kafka's cleaner leaves offsets unused between segments, and a volume may have lost some.
func TestRecordsAfterAGapStay(t *testing.T) {
	for _, cleanedTo := range []int64{-1, 5} {
		t.Run(fmt.Sprint(cleanedTo), func(t *testing.T) {
			f := newFixture(t)
			f.add("orders-0", ordersID, record(0, nil, nil))
			later := batch.View(record(0, nil, nil))
			later.SetBaseOffset(5)
			s, err := f.writer.PutSegment(t.Context(), bucket.SegmentSource{Base: 5, SizeBytes: int64(len(later)), Log: bytes.NewReader(later)})
			testutil.Must(t, err)
			p := f.cut.Partitions[0]
			p.Segments, p.CleanedTo = append(p.Segments, s), cleanedTo
			r, err := f.undo("orders")
			testutil.Must(t, err)
			if log := f.serve(r.Entry); log.LogEndOffset() != 6 || log.SizeBytes() != 2*s.SizeBytes+batch.HeaderBytes { // an empty batch fills the gap
				t.Errorf("the log has %d bytes up to offset %d", log.SizeBytes(), log.LogEndOffset())
			}
		})
	}
}
