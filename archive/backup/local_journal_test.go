package backup

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/meta"
)

// buffering is a broker that commits to its journal, and writes to its logs only in flush.
type buffering struct {
	*fixture
	journal  *journal.Journal
	buffered map[string][]byte // by partition; each has one segment
}

func newBuffering(t *testing.T, halfBytes int64, partitions ...string) *buffering {
	f := newFixture(t)
	for _, name := range partitions {
		f.append(name, 0, nil)
	}
	j, err := journal.Create(vfs.OS, f.data, halfBytes, 1)
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, j.Close()) })
	return &buffering{fixture: f, journal: j, buffered: map[string][]byte{}}
}

func (b *buffering) commit(name string, records []byte, endOffset int64) {
	file, err := os.Stat(b.path(name, 0))
	testutil.Must(b.t, err)
	topic, index, _ := layout.ParsePartitionDir(name)
	entry := journal.Entry{
		Topic: topic, TopicID: idOf(name), Partition: index,
		Position: file.Size() + int64(len(b.buffered[name])), EndOffset: endOffset,
	}
	var block journal.Block
	block.Reset()
	copy(block.Add(&entry, len(records)), records)
	testutil.Must(b.t, b.journal.Write(&block))
	b.buffered[name] = append(b.buffered[name], records...)
}

func (b *buffering) flush(name string) {
	b.append(name, 0, b.buffered[name])
	delete(b.buffered, name)
}

// acknowledged returns what contents would after a flush of all logs.
func (b *buffering) acknowledged() map[string]string {
	files := contents(b.t, b.data)
	for name, records := range b.buffered {
		files[layout.SegmentFile("/"+name, 0, layout.LogSuffix)] += string(records)
	}
	return files
}

func TestBackupHasRecordsThatOnlyTheJournalHas(t *testing.T) {
	b := newBuffering(t, 64<<10, "empty-0", "torn-0")
	b.take(len(batches(0, 5)))
	b.commit("empty-0", batches(0, 2), 2)
	b.commit("torn-0", batches(0, 1), 1)
	b.commit("torn-0", batches(1, 3), 3)
	want := b.acknowledged()
	b.append("torn-0", 0, batches(0, 3)[:len(batches(0, 1))+100]) // the volume became full here
	b.take(len(batches(0, 2)) + len(batches(0, 3)))
	b.restores(want)
	b.take(0)
	b.flush("empty-0")
	b.take(0)
	b.restores(want)
}

func TestBackupRefusesALogThatEndsBeforeItsJournalBegins(t *testing.T) {
	b := newBuffering(t, 64<<10, "t-0")
	b.append("t-0", 0, batches(0, 2))
	b.commit("t-0", batches(2, 3), 3)
	testutil.Must(t, os.Truncate(b.path("t-0", 0), int64(len(batches(0, 1)))))
	fails(t, "records up to 3 were acknowledged")(Take(t.Context(), b.Options))
}

func TestBackupRefusesADeletedJournal(t *testing.T) {
	b := newBuffering(t, 64<<10, "t-0")
	testutil.Must(t, journal.SetMark(vfs.OS, b.data, 0))
	var logged lockedText
	b.Progress = &logged
	b.take(len(batches(0, 5)))
	b.commit("t-0", batches(0, 2), 2)
	b.take(len(batches(0, 2)))
	if strings.Contains(logged.String(), "WARN") {
		t.Fatalf("with a whole journal:\n%s", &logged)
	}
	b.flush("t-0")
	testutil.Must(t, os.Remove(filepath.Join(b.data, journal.Names[1])))
	if _, err := Take(t.Context(), b.Options); !errors.Is(err, journal.ErrLost) {
		t.Errorf("a backup without the journal: %v", err)
	}
}

func TestArchiverReadsTheJournalOnlyIfAFlushFails(t *testing.T) {
	b := newBuffering(t, 64<<10, "t-0")
	a := archive(t, nil, b.data)
	full := false
	a.archiver.options.Flush = func(_, topic string, index int32) bool {
		if !full {
			b.flush(layout.PartitionDir(topic, index))
		}
		return !full
	}
	end := int64(0)
	commitAndArchive := func() {
		t.Helper()
		records := batches(end, end+1)
		end++
		b.commit("t-0", records, end)
		if uploaded := a.recordBytes(a.round); uploaded != int64(len(records)) {
			t.Errorf("record %d has cost %d bytes, want %d", end-1, uploaded, len(records))
		}
		a.isStale("", "")
		a.has(b.acknowledged())
	}
	a.settle()
	commitAndArchive()
	if a.term.logs["t-0"].unwritten.used.Load() {
		t.Error("the journal was read although every flush succeeded")
	}
	full = true
	commitAndArchive()
	b.journal.Turn()
	commitAndArchive()
	a.stop() // the next term finds the bucket ahead of the file
	commitAndArchive()
	full = false
	commitAndArchive()
}

// A transaction ends before each step of a cut in turn, and only one of its logs is written.
func TestCutIsWholeWhileLogsLagByDifferentAmounts(t *testing.T) {
	const transactions, offsets = meta.TransactionStateTopic + "-0", meta.ConsumerOffsetsTopic + "-0"
	ending := kmsg.TxnMetadataValue{
		State: kmsg.TransactionStatePrepareCommit,
		Topics: []kmsg.TxnMetadataValueTopic{
			{Topic: meta.ConsumerOffsetsTopic, Partitions: []int32{0}},
			{Topic: "out", Partitions: []int32{0}},
		},
	}
	key := kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "in"}
	names := []string{transactions, offsets, "in-0", "out-0"}
	for _, written := range names {
		for endsAt := range 4 {
			b := newBuffering(t, 64<<10, names...)
			a := archive(t, nil, b.data)
			a.follows()
			step := 0
			a.term.source = hooked{source: a.term.source, beforeRead: func() {
				if step == endsAt {
					b.commit("in-0", batches(0, 1), 1)
					b.commit("out-0", batches(0, 1), 1)
					b.commit(offsets, oneBatch(0, key.AppendTo(nil), []byte{}), 1)
					b.commit(transactions, oneBatch(0, []byte("id"), ending.AppendTo(nil)), 1)
					b.flush(written)
				}
				step++
			}}
			a.round()
			if step <= endsAt || !maps.Equal(a.stored(), b.acknowledged()) {
				t.Errorf("with %s written before step %d of %d, the cut is torn", written, endsAt, step)
			}
		}
	}
}

func TestUnreadableJournalMakesItsPartitionsStale(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	a.follows()
	half := filepath.Join(f.data, journal.Names[0])
	testutil.Must(t, os.Mkdir(half, 0o755))
	a.round()
	a.isStale("orders-0", "the commit journal of")
	testutil.Must(t, os.Remove(half))
	a.follows()
}

func TestLocalJournalKeepsOnlyWhatTheFilesLack(t *testing.T) {
	const halfBytes, entryBytes = 12 << 20, 100_000
	b := newBuffering(t, halfBytes, "t-0")
	j := newLocalJournal(vfs.OS, b.data, nil)
	before := testutil.LiveHeapBytes()
	for i := range int64(100) {
		b.commit("t-0", make([]byte, entryBytes), i+1)
		if i >= 50 { // the first poll finds written entries, and each poll one that is written later
			j.expire()
			testutil.Must(t, j.poll())
		}
		b.flush("t-0")
	}
	if grown := testutil.LiveHeapBytes() - before; grown > 2<<20 {
		t.Errorf("the heap has grown by %d bytes", grown)
	}
	testutil.Must(t, j.poll()) // keeps it reachable
}
