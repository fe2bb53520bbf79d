package recovery_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/logtest"
)

func readFile(t *testing.T, h *logtest.Harness, name string) []byte {
	t.Helper()
	content, err := vfs.ReadFile(h.Options.FS, name, 1<<24)
	testutil.Must(t, err)
	return content
}

func writeFile(t *testing.T, h *logtest.Harness, name string, content []byte) {
	t.Helper()
	testutil.Must(t, vfs.WriteFileAtomic(h.Options.FS, name, filepath.Dir(name), content))
}

// TestDamageBelowTheRecoveryPoint: what was synced is not cut because a header there says nothing any more. The partition
// is offline, others are not, and the error names the place and the repair.
func TestDamageBelowTheRecoveryPoint(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		bit  int
	}{{"length", 8 * 9}, {"magic", 8 * 16}, {"base offset, forwards", 8*7 + 4}, {"base offset, far away", 8 * 2}} {
		h := logtest.Start(t)
		m := h.Volume
		p := h.Partition("t")
		logtest.Put(t, h.Partition("other"), logtest.Records("y"))
		var at [6]int64
		for i := range at {
			at[i] = p.SizeBytes()
			logtest.Put(t, p, logtest.Records(fmt.Sprint(i)))
		}
		h.Checkpoint()
		logtest.Put(t, p, logtest.Records("behind the checkpoint"))
		file := layout.SegmentFile(p.Path(), 0, layout.LogSuffix)
		h.Kill()
		const damaged = 3
		whole := readFile(t, h, file)
		flipped := bytes.Clone(whole)
		flipped[int(at[damaged])+tc.bit/8] ^= 1 << (tc.bit % 8)
		writeFile(t, h, file, flipped)
		h.Open()
		_, err := h.Store.Ensure("t", logtest.TopicID, 0, logstore.DefaultConfig())
		if !errors.Is(err, logstore.ErrStorage) || !strings.Contains(err.Error(), file) || !strings.Contains(err.Error(), "kaas doctor --repair") {
			t.Fatalf("%s: %v", tc.name, err)
		}
		logtest.Expect(t, h.Partition("other"), "y")
		if st, err := m.Stat(file); err != nil || st.SizeBytes != int64(len(whole)) {
			t.Fatalf("%s: the log has %d bytes, had %d, %v", tc.name, st.SizeBytes, len(whole), err)
		}
		var size int64
		_, command, _ := strings.Cut(strings.Replace(err.Error(), ",", " ", 1), " from byte ")
		if _, err := fmt.Sscan(command, &size); err != nil || size < at[damaged] || size > at[damaged+1] {
			t.Fatalf("%s: %q: the damaged batch stands at %d, %v", tc.name, command, at[damaged], err)
		}
		h.Kill()
		if err := vfs.WriteFileAtomic(m, file, "/data", whole); err != nil { // the copy
			t.Fatal(err)
		}
		h.Open()
		logtest.Expect(t, h.Partition("t"), "0", "1", "2", "3", "4", "5", "behind the checkpoint")
		h.Stop()
	}
}

// TestDamageBelowTheLogStart: what was deleted, and came back damaged, takes nothing with it that was not; what came back whole before it
// goes, too.
func TestDamageBelowTheLogStart(t *testing.T) {
	t.Parallel()
	for _, x := range []struct {
		name       string
		checkpoint int  // after so many records
		indexes    bool // come back with it, and the log has to be read for its epochs
	}{
		{"crash", 0, false}, {"crash after a checkpoint", 6, false}, {"crash after a checkpoint at its end", 2, true}, {"epochs lost", 6, true},
	} {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			h := logtest.Start(t, logtest.OnDisk(t))
			p := h.Partition("t", func(c *logstore.Config) { c.SegmentBytes, c.FileDeleteDelayMs = 100, 0 })
			for i := range 6 {
				logtest.Put(t, p, logtest.Records(fmt.Sprint(i)))
				if i+1 == x.checkpoint {
					h.Checkpoint()
				}
			}
			back := map[string][]byte{}
			damaged := p.Segments().All[1].Path(layout.LogSuffix)
			for _, g := range p.Segments().All[:2] {
				for _, suffix := range []string{layout.LogSuffix, layout.IndexSuffix, layout.TimeIndexSuffix} {
					if b, err := os.ReadFile(g.Path(suffix)); err == nil && (x.indexes || suffix == layout.LogSuffix) {
						back[g.Path(suffix)] = b
					} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
						t.Fatal(err)
					}
				}
			}
			clear(back[damaged])
			if _, err := p.DeleteRecords(3); err != nil {
				t.Fatal(err)
			}
			testutil.Eventually(t, func() error { // its unlinking may be on its way
				for name := range back {
					if _, err := os.Stat(name); err == nil {
						return fmt.Errorf("%s is there", name)
					}
				}
				return nil
			})
			h.Kill()
			for name, b := range back {
				if err := os.WriteFile(name, b, 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if x.indexes {
				if err := os.Remove(filepath.Join(filepath.Dir(damaged), checkpoint.EpochsName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
					t.Fatal(err)
				}
			}
			h.Open()
			p = h.Partition("t", func(c *logstore.Config) { c.SegmentBytes = 100 })
			if p.LogStartOffset() != 3 || p.LogEndOffset() != 6 {
				t.Errorf("the log goes from %d to %d, want 3 to 6\n%s", p.LogStartOffset(), p.LogEndOffset(), h.Logs)
			}
			if got := strings.Join(logtest.Values(t, p), " "); got != "3 4 5" {
				t.Errorf("read %q", got)
			}
			for name := range back {
				if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
					t.Errorf("%s: %v", name, err)
				}
			}
			h.Restart()
		})
	}
}

// TestDamageBelowAWrongLogStart: a log start beyond the end is not believed, so it does not make damaged records deleted ones.
func TestDamageBelowAWrongLogStart(t *testing.T) {
	t.Parallel()
	h := logtest.Start(t, logtest.OnDisk(t))
	config := func(c *logstore.Config) { c.SegmentBytes = 100 }
	p := h.Partition("t", config)
	for i := range 6 {
		logtest.Put(t, p, logtest.Records(fmt.Sprint(i)))
	}
	h.Checkpoint()
	damaged, dir := p.Segments().All[1].Path(layout.LogSuffix), p.Path()
	h.Kill()
	var wrong checkpoint.Offsets
	wrong.Add("t", 0, 100)
	err := wrong.Write(vfs.OS, filepath.Dir(dir), layout.LogStartName)
	if err = errors.Join(err, os.WriteFile(damaged, make([]byte, len(readFile(t, h, damaged))), 0o644), os.Remove(filepath.Join(dir, checkpoint.EpochsName))); err != nil {
		t.Fatal(err)
	}
	h.Open()
	if _, err := h.Store.Ensure("t", logtest.TopicID, 0, logstore.DefaultConfig()); err == nil || !strings.Contains(err.Error(), damaged) {
		t.Errorf("%v: %s", err, h.Logs)
	}
	if _, err := os.Stat(damaged); err != nil {
		t.Error(err)
	}
}

func TestSealedSegmentCutInsideABatchIsReported(t *testing.T) {
	t.Parallel()
	h := logtest.Start(t, logtest.OnDisk(t))
	size := int64(len(logtest.Records("a")))
	small := func(c *logstore.Config) { c.SegmentBytes = int32(3 * size) }
	p := h.Partition("t", small)
	for range 7 {
		logtest.Put(t, p, logtest.Records("a"))
	}
	file := layout.SegmentFile(p.Path(), 3, layout.LogSuffix)
	h.Stop()
	testutil.Must(t, os.Truncate(file, size+10))
	h.Open()
	if want := fmt.Sprint("intactBytes=", size, " "); h.Store.Losses().Gaps != 1 || !strings.Contains(h.Logs.String(), want) {
		t.Fatalf("losses %+v, and no %q in %s", h.Store.Losses(), want, h.Logs)
	}
	h.Stop()
	testutil.Must(t, os.Truncate(file, size))
	h.Open()
	var last batch.View
	for _, g := range h.Partition("t", small).Segments().All {
		log := readFile(t, h, g.Path(layout.LogSuffix))[:g.SizeBytes.Load()]
		for len(log) > 0 {
			var err error
			last, log, err = batch.Next(log)
			testutil.Must(t, err)
		}
	}
	if last.LastOffset() != 6 {
		t.Errorf("the last batch ends at offset %d", last.LastOffset())
	}
}

// TestDamagedPartitionMetadata: only the topic id is lost, and whoever asks for the partition knows it.
func TestDamagedPartitionMetadata(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]string{"empty": "", "zeroes": string(make([]byte, 40)), "another text": "version: 0\ntopic_id: short\n"} {
		h := logtest.Start(t, logtest.OnDisk(t))
		logtest.Put(t, h.Partition("t"), logtest.Records("x"))
		logtest.Put(t, h.Partition("other"), logtest.Records("y"))
		dir := h.Partition("t").Path()
		h.Stop()
		if err := vfs.WriteFileAtomic(h.Options.FS, filepath.Join(dir, checkpoint.MetadataName), dir, []byte(content)); err != nil {
			t.Fatal(err)
		}
		h.Open()
		logtest.Expect(t, h.Partition("t"), "x")
		logtest.Expect(t, h.Partition("other"), "y")
		if id, err := checkpoint.ReadPartitionMetadata(h.Options.FS, dir); err != nil || id != logtest.TopicID {
			t.Errorf("%s: the file says %v, %v", name, id, err)
		}
		h.Crash()
		if p := h.Store.Get("t", 0); p == nil || p.TopicID != logtest.TopicID {
			t.Errorf("%s: after another start", name)
		}
	}
}

// TestSegmentsOfTermsAreForeign: a file with a leader epoch in its name is no part of the log. It is left alone.
func TestSegmentsOfTermsAreForeign(t *testing.T) {
	t.Parallel()
	h := logtest.Start(t, logtest.OnDisk(t))
	p := h.Partition("t")
	logtest.Put(t, p, logtest.Records("0", "1"))
	name := filepath.Join(p.Path(), "00000000000000000000.3.log")
	h.Kill()
	if err := vfs.WriteFileAtomic(h.Options.FS, name, p.Path(), logtest.Records("deposed")); err != nil {
		t.Fatal(err)
	}
	h.Open()
	logtest.Expect(t, h.Partition("t"), "0", "1")
	if _, err := h.Options.FS.Stat(name); err != nil || !strings.Contains(h.Logs.String(), name) {
		t.Errorf("the file is gone (%v), or is not named in:\n%s", err, h.Logs)
	}
}
