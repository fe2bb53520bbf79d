package trash

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/meta"
	"kaas/obs"
)

type fakeLogs struct {
	fs      vfs.FS
	deleted bool
}

func (l *fakeLogs) TrashDir() (vfs.FS, string) { return l.fs, "/data/trash" }

func (l *fakeLogs) Locate(string, [16]byte, int32) ([]string, error) {
	if l.deleted {
		return nil, nil
	}
	return []string{"/data"}, nil
}

func newLogs(t *testing.T) *fakeLogs {
	t.Helper()
	fs := vfs.NewMem()
	if err := vfs.MakeDir(fs, "/data"); err != nil {
		t.Fatal(err)
	}
	return &fakeLogs{fs: fs}
}

var (
	removedAt = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	offsets   = []meta.CommittedOffset{{Group: "not\xffutf8", Partition: 1, Offset: 1<<62 + 1, LeaderEpoch: -1, Metadata: "\x00\xfe"}}
)

func ordersEntry() *Entry {
	topic := meta.NewKafkaTopic("orders")
	topic.Status = meta.KafkaTopicStatus{TopicID: meta.UUID{1}, TopicName: "orders", PartitionCount: 2}
	return NewEntry(topic, removedAt, 100, offsets)
}

func TestEntryKeepsOffsetsExactly(t *testing.T) {
	logs := newLogs(t)
	if err := Open(logs, obs.Discard()).Put(ordersEntry()); err != nil {
		t.Fatal(err)
	}
	got, err := Open(logs, obs.Discard()).Offsets(meta.UUID{1})
	if err != nil || !reflect.DeepEqual(got, offsets) {
		t.Errorf("offsets %+v, %v", got, err)
	}
}

// The literal is format version 1 and must stay readable.
func TestEntriesThatCanAndCannotBeRead(t *testing.T) {
	const good = `{"version":1,"removedAt":"2026-01-02T03:04:05Z","sizeBytes":7,"topic":{"apiVersion":"kaas.io/v1alpha1","kind":"KafkaTopic",` +
		`"metadata":{"name":"orders"},"spec":{},"status":{"topicId":"AQAAAAAAAAAAAAAAAAAAAA","topicName":"orders","partitionCount":2}},` +
		`"offsets":[{"group":"Zw==","partition":1,"offset":5,"leaderEpoch":0}]}`
	for name, text := range map[string]string{
		"good": good, "cut": good[:50], "empty": "", "null": "null",
		"newer":      strings.Replace(good, `"version":1`, `"version":2`, 1),
		"no time":    strings.Replace(good, "removedAt", "other", 1),
		"other id":   strings.Replace(good, "AQAA", "AgAA", 1),
		"path":       strings.Replace(good, `"topicName":"orders"`, `"topicName":"../x"`, 1),
		"partitions": strings.Replace(good, `"partitionCount":2`, `"partitionCount":2000000000`, 1),
	} {
		dir := Dir{newLogs(t).fs, "/data"}
		if err := vfs.WriteFileAtomic(dir.FS, dir.file(meta.UUID{1}, entrySuffix), dir.Path, []byte(text)); err != nil {
			t.Fatal(err)
		}
		entries, err := dir.List()
		if name != "good" {
			if len(entries) != 0 || err == nil || !strings.Contains(err.Error(), "AQAAAAAAAAAAAAAAAAAAAA.json") {
				t.Errorf("%s: %d entries, error %v", name, len(entries), err)
			}
		} else if err != nil || !entries[0].RemovedAt.Equal(removedAt) || entries[0].committedOffsets()[0] != (meta.CommittedOffset{Group: "g", Partition: 1, Offset: 5}) {
			t.Errorf("entries %+v, error %v", entries, err)
		}
	}
}

// The literal has the marks of format version 1.
func TestMarksAreReadAndWrittenWithTheOffsets(t *testing.T) {
	logs, id := newLogs(t), meta.UUID{1}
	bin := Open(logs, obs.Discard())
	if err := bin.Put(ordersEntry()); err != nil || bin.Returning("orders") == nil {
		t.Fatalf("the entry does not return: %v", err)
	}
	bin.Declare("orders")
	bin.Supersede(func(string) meta.UUID { return meta.UUID{2} })
	if err := bin.Flush(); err != nil {
		t.Fatal(err)
	}
	text, err := vfs.ReadFile(logs.fs, bin.dir.file(id, entrySuffix), limits.TrashEntryBytes)
	if err != nil || !strings.Contains(string(text), `"declared":true,"superseded":true`) {
		t.Errorf("the file has %s, %v", text, err)
	}
	bin = Open(logs, obs.Discard())
	got, err := bin.Offsets(id)
	if err != nil || !reflect.DeepEqual(got, offsets) || !bin.Get(id).Item().Keep || bin.Returning("orders") != nil {
		t.Errorf("entry %+v, offsets %+v, %v", bin.Get(id), got, err)
	}
}

func TestRestoreAndPurgeExcludeEachOther(t *testing.T) {
	logs, id := newLogs(t), meta.UUID{1}
	bin := Open(logs, obs.Discard())
	if err := bin.Put(ordersEntry()); err != nil || !bin.Restorable("orders", id, removedAt) {
		t.Fatalf("not restorable: %v", err)
	}
	failure := errors.New("disk fails")
	if err := bin.Purge(id, removedAt, func() error { return failure }); !errors.Is(err, ErrReserved) {
		t.Errorf("purge of a reserved entry: %v", err)
	}
	later := removedAt.Add(limits.TrashReservation)
	if err := bin.Purge(id, later, func() error { return failure }); !errors.Is(err, failure) {
		t.Errorf("purge: %v", err)
	}
	if bin.Restorable("orders", id, later) {
		t.Error("a topic that is partly deleted is restorable")
	}
}

func TestExpiryDoesNotOverflow(t *testing.T) {
	for retentionMs, want := range map[int64]bool{-1: false, 0: true, 86_400_000: true, 1<<63 - 1: false} {
		if at, ok := ordersEntry().Item().Expiry(retentionMs); ok != want || ok && at.Sub(removedAt).Milliseconds() != retentionMs {
			t.Errorf("%d ms: %v %v", retentionMs, at, ok)
		}
	}
}
