package logstore

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// TestOnlyItsOwnTopicMissesAPartition: a topic that is created again starts at offset 0, also in a
// directory whose checkpoints have no topic ids.
func TestOnlyItsOwnTopicMissesAPartition(t *testing.T) {
	t.Parallel()
	other := [16]byte{9}
	for name, tc := range map[string]struct {
		deleted, noInventory bool
		id                   [16]byte
		want                 int64
	}{
		"missing":                       {id: topicID, want: 2},
		"missing, no inventory":         {id: topicID, noInventory: true, want: 2},
		"new topic":                     {id: other},
		"new topic, no inventory":       {id: other, noInventory: true},
		"deleted":                       {id: other, deleted: true},
		"deleted, back with its old id": {id: topicID, deleted: true},
	} {
		m := memoryVolume(t)
		h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, m })
		put(t, h.partition("t"), records("a", "b"))
		h.s.checkpoint()
		if tc.deleted {
			succeed(t, h.s.Delete("t", 0))
		}
		h.kill()
		removeMatching(t, m, "/data", "t-0")
		if tc.noInventory {
			removeMatching(t, m, "/data", layout.InventoryName)
		}
		h.open()
		h.restart() // nobody has asked for the partition yet
		if tc.id == other {
			h.s.Known().Accepted(other, 0)
		}
		for _, missing := range []int64{min(tc.want, 1), 0} {
			p, err := h.s.Ensure("t", tc.id, 0, DefaultConfig())
			succeed(t, err)
			if p.LogStartOffset() != tc.want || p.LogEndOffset() != tc.want || h.s.Losses() != (Losses{MissingPartitions: missing}) {
				t.Errorf("%s: log from %d to %d, %+v\n%s", name, p.LogStartOffset(), p.LogEndOffset(), h.s.Losses(), h.logs)
			}
			h.crash()
		}
	}
}

// TestLostStartNamesTheRemedy: the next backup would drop the only copy of what is lost.
func TestLostStartNamesTheRemedy(t *testing.T) {
	t.Parallel()
	for dir, gone := range map[string]string{"/data": "t-0", "/data/t-0": "00000000000000000000.*"} {
		m := memoryVolume(t)
		h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, m })
		p := h.partition("t", func(c *Config) { c.SegmentBytes = 100 })
		put(t, p, records("a"))
		put(t, p, records("b"))
		h.stop()
		removeMatching(t, m, dir, gone)
		h.open()
		h.partition("t")
		if !strings.Contains(h.logs.String(), recovery.LostStartAdvice) {
			t.Errorf("without %s: %s", gone, h.logs)
		}
	}
}

func TestOriginalsOfARepairNeedNoRemark(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, m })
	succeed(t, m.Mkdir("/data/"+layout.RepairName))
	h.restart()
	if strings.Contains(h.logs.String(), layout.RepairName) {
		t.Error(h.logs)
	}
}

// TestJournaledRecordsWithoutAPlaceAreKept: the commit journal is removed by a start, but not before the
// records whose segment or directory is missing are set aside.
func TestJournaledRecordsWithoutAPlaceAreKept(t *testing.T) {
	t.Parallel()
	for gone, keptIn := range map[string]string{
		"/data/t-0":                          layout.AsideDir("t", 0, topicID, layout.KeptDirSuffix),
		"/data/t-0/00000000000000000000.log": "t-0",
	} {
		m := memoryVolume(t)
		h := start(t, func(o *Options) { o.Dirs, o.FS, o.JournalBytes = []string{"/data"}, m, 1<<20 })
		h.makeJournals()
		put(t, h.partition("t"), records("acknowledged"))
		h.kill()
		succeed(t, m.RemoveAll(gone))
		h.open()
		files := filesMatching(t, m, "/data/"+keptIn, "*.damaged")
		if len(files) != 1 || !bytes.Contains(contentOf(t, m, files[0]), []byte("acknowledged")) || h.partition("t").LogEndOffset() != 1 {
			t.Errorf("without %s: %v\n%s", gone, files, h.logs)
		}
	}
}

// TestKafkasDirectoryIsRefused: nothing is created or changed in any of the log directories.
func TestKafkasDirectoryIsRefused(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	fresh, empty, kafka := filepath.Join(root, "fresh"), filepath.Join(root, "empty"), filepath.Join(root, "kafka")
	succeed(t, os.Mkdir(empty, 0o755))
	succeed(t, os.MkdirAll(filepath.Join(kafka, layout.KafkaMetadataName), 0o755))
	_, err := Open(context.Background(), Options{Dirs: []string{fresh, empty, kafka}})
	if err == nil || !strings.Contains(err.Error(), kafka+" is Apache Kafka's") {
		t.Fatal(err)
	}
	if all, err := filepath.Glob(filepath.Join(root, "*", "*")); err != nil || len(all) != 1 || len(filesMatching(t, vfs.OS, root, "*")) != 2 {
		t.Errorf("files were created: %v, %v", all, err)
	}
	succeed(t, os.Mkdir(filepath.Join(kafka, layout.ResourcesName), 0o755))
	start(t, func(o *Options) { o.Dirs = []string{fresh, empty, kafka} })
}

func TestDirectoryRemovedUnderARunningStore(t *testing.T) {
	t.Parallel()
	for _, checkpointed := range []bool{false, true} {
		h := start(t)
		p := h.partition("t")
		put(t, p, records("a", "b"))
		if err := os.RemoveAll(p.Path()); err != nil {
			t.Fatal(err)
		}
		put(t, p, records("c"))
		if checkpointed {
			if h.s.checkpoint(); len(h.s.Offline()) != 1 {
				t.Errorf("offline after a checkpoint: %q", h.s.Offline())
			}
			h.kill()
		} else if err := h.s.Close(t.Context()); err == nil {
			t.Error("the stop reports no error")
		}
		h.open()
		if end := h.partition("t").LogEndOffset(); end != 3 || h.s.Losses().MissingPartitions != 1 {
			t.Errorf("checkpointed %v: the next offset is %d, losses %+v", checkpointed, end, h.s.Losses())
		}
	}
}
