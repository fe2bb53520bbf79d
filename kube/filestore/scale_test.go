package filestore

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
)

// These tests count allocations of the whole process, so none of them is parallel.

// work is what a piece of code cost, in units that do not depend on the machine.
type work struct{ allocations, bytes, opens, renames float64 }

// countedDisk is a file system in memory that counts operations.
type countedDisk struct {
	vfs.FS
	opens, renames atomic.Int64
}

const countedDir = "/data/resources"

func newCountedDisk(t *testing.T) *countedDisk {
	d := &countedDisk{}
	d.FS = &vfs.Faulty{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		switch op.Kind {
		case vfs.OpOpen, vfs.OpCreate:
			d.opens.Add(1)
		case vfs.OpRename:
			d.renames.Add(1)
		}
		return nil
	}}
	if err := d.MkdirAll(countedDir); err != nil {
		t.Fatal(err)
	}
	return d
}

func (d *countedDisk) write(t *testing.T, name, text string) {
	t.Helper()
	if err := replaceFile(d, filepath.Join(countedDir, name), []byte(text), nil); err != nil {
		t.Fatal(err)
	}
}

func (d *countedDisk) measure(run func()) work {
	var before, after runtime.MemStats
	opens, renames := d.opens.Load(), d.renames.Load()
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return work{float64(after.Mallocs - before.Mallocs), float64(after.TotalAlloc - before.TotalAlloc), float64(d.opens.Load() - opens), float64(d.renames.Load() - renames)}
}

func (d *countedDisk) open(t *testing.T) *Store {
	t.Helper()
	s, err := Open(Options{Dir: countedDir, FS: d, Logger: slog.New(slog.DiscardHandler), NoNotify: true, RescanInterval: time.Hour, Debounce: time.Nanosecond})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func mustClose(t *testing.T, s *Store) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

func numberedManifests(n int) []string {
	texts := make([]string, n)
	for i := range texts {
		texts[i] = "---\n" + manifestOf(fmt.Sprint("t", i), "  partitions: 1\n")
	}
	return texts
}

// giveIDs writes a status to every topic, as the reconciler does.
func giveIDs(t *testing.T, s *Store) {
	t.Helper()
	topics, _, err := s.List(t.Context(), meta.KindTopic)
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range topics {
		topic.(*meta.KafkaTopic).Status.TopicID = meta.NewUUID()
	}
	for _, result := range s.UpdateStatusAll(t.Context(), topics) {
		if result.Err != nil {
			t.Fatal(result.Err)
		}
	}
}

// lifeOfTopics measures the steps of n topics, perFile of them in a file.
func lifeOfTopics(t *testing.T, n, perFile int) map[string]work {
	d, texts, steps := newCountedDisk(t), numberedManifests(n), map[string]work{}
	writeAll := func() {
		for i := 0; i < n; i += perFile {
			d.write(t, fmt.Sprint(i, ".yaml"), strings.Join(texts[i:i+perFile], ""))
		}
	}
	writeAll()
	var s *Store
	steps["first start"] = d.measure(func() { s = d.open(t); giveIDs(t, s) })
	id := mustTopic(t, s, "t0").Status.TopicID
	mustClose(t, s)
	steps["restart"] = d.measure(func() { s = d.open(t) })
	defer mustClose(t, s)
	writeAll()
	steps["checkout without status"] = d.measure(func() { look(s, time.Minute) })
	content, err := readFile(d, filepath.Join(countedDir, "0.yaml"), limits.ResourceFileBytes)
	if err != nil || !strings.Contains(string(content), id.String()) {
		t.Fatalf("the status is not back in the file: %v", err)
	}
	// The first settling after the store's own writes compares what was written.
	d.write(t, "0.yaml", strings.Replace(string(content), "partitions: 1", "partitions: 2", 1))
	look(s, time.Minute)
	d.write(t, "0.yaml", strings.Replace(string(content), "partitions: 1", "partitions: 12", 1))
	steps["one edit"] = d.measure(func() {
		s.writeMu.Lock()
		defer s.writeMu.Unlock()
		s.scanner.scan(time.Now().Add(time.Minute))
	})
	if got := *mustTopic(t, s, "t0").Spec.Partitions; got != 12 {
		t.Fatalf("%d partitions after the edit", got)
	}
	deletions := make([]meta.Deletion, n)
	for i := range deletions {
		deletions[i] = meta.Deletion{Kind: meta.KindTopic, Name: fmt.Sprint("t", i)}
	}
	steps["deletion of all"] = d.measure(func() { s.DeleteAll(t.Context(), deletions) })
	if left := names(t, s); left != "" {
		t.Fatal("not deleted:", left)
	}
	return steps
}

func TestWorkGrowsLinearlyWithTopics(t *testing.T) {
	testutil.SkipIfShort(t)
	testutil.SkipUnderRace(t)
	const few, many = 40, 320
	for _, layout := range []struct {
		name                    string
		perFileFew, perFileMany int
	}{{"a file each", 1, 1}, {"one file", few, many}} {
		t.Run(layout.name, func(t *testing.T) {
			small, large := lifeOfTopics(t, few, layout.perFileFew), lifeOfTopics(t, many, layout.perFileMany)
			const most = 1.4 * many / few
			for step, w := range large {
				if base := small[step]; w.allocations > most*base.allocations || w.bytes > most*base.bytes || w.opens > most*base.opens {
					t.Errorf("%s: %+v with %d topics, %+v with %d", step, base, few, w, many)
				}
				if files := float64(many / layout.perFileMany); w.renames > files+1 { // and the journal
					t.Errorf("%s: %v files were replaced, there are %v", step, w.renames, files)
				}
			}
			// An edit lists the directory, and parses and compares only what changed.
			if edit, restart := large["one edit"], large["restart"]; edit.allocations > restart.allocations/20 {
				t.Errorf("one edit: %+v, a restart: %+v", edit, restart)
			}
		})
	}
}

func TestRestartLeavesTheJournalAsItIs(t *testing.T) {
	d := newCountedDisk(t)
	d.write(t, "a.yaml", numberedManifests(1)[0])
	s := d.open(t)
	giveIDs(t, s)
	size := func() int64 {
		mustClose(t, s)
		stat, err := d.Stat(filepath.Join(countedDir, journalDir, journalFile))
		if err != nil {
			t.Fatal(err)
		}
		return stat.SizeBytes
	}
	before := size()
	s = d.open(t)
	if after := size(); after != before {
		t.Errorf("%d bytes before the restart, %d after it", before, after)
	}
}

func TestJournalDoesNotGrowWithHistory(t *testing.T) {
	testutil.SkipIfShort(t)
	d := newCountedDisk(t)
	d.write(t, "a.yaml", numberedManifests(1)[0])
	s := d.open(t)
	for range 5 * resourceJournalSlack {
		giveIDs(t, s)
	}
	id := mustTopic(t, s, "t0").Status.TopicID
	mustClose(t, s)
	content, err := readFile(d, filepath.Join(countedDir, journalDir, journalFile), 1<<30)
	if lines := strings.Count(string(content), "\n"); err != nil || lines > 2*resourceJournalSlack || !strings.Contains(string(content), id.String()) {
		t.Errorf("%d lines, %v", lines, err)
	}
}

// The message goes into a condition of every resource of the file.
func TestLossOfManyResourcesHasAShortMessage(t *testing.T) {
	d := newCountedDisk(t)
	d.write(t, "all.yaml", strings.Join(numberedManifests(100), ""))
	s := d.open(t)
	defer mustClose(t, s)
	d.write(t, "all.yaml", "\n")
	look(s, time.Minute)
	condition := meta.FindCondition(mustTopic(t, s, "t99").Status.Conditions, ConditionFileValid)
	if condition == nil || !strings.Contains(condition.Message, "and 95 more") {
		t.Errorf("%+v", condition)
	}
}
