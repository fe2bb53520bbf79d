package recovery_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/logstore/layout"
	"kaas/logstore/logtest"
)

// oldPaddingBytes is the most zeros that earlier releases left after the end of a log.
const oldPaddingBytes = 96 << 10

func firstLog(p *logstore.Partition) string { return layout.SegmentFile(p.Path(), 0, layout.LogSuffix) }

func TestTornTailsAreCut(t *testing.T) {
	t.Parallel()
	h := logtest.Start(t, logtest.OnDisk(t))
	wrong := logtest.Records("torn")
	wrong[len(wrong)-1] ^= 0xff
	large := logtest.Records(strings.Repeat("x", 200<<10))
	interrupted := append(bytes.Clone(large[:100<<10]), make([]byte, 150<<10)...)
	rotten := bytes.Clone(large)
	rotten[len(rotten)-1] ^= 0xff
	tails := map[string]struct {
		bytes      []byte
		unfinished bool // the log says so, and does not warn
	}{
		"half":        {logtest.Records(strings.Repeat("x", 200))[:90], true},
		"length":      {logtest.Records("torn")[:12], true},
		"zeroes":      {make([]byte, 1<<20), true}, // more than a broker has behind the end of a log that it serves
		"interrupted": {interrupted, true},         // zeros, then a part of the batch over them
		"crc":         {wrong, false},
		"rotten":      {rotten, false},
		"followed":    {append(bytes.Clone(wrong), logtest.Records("behind it")...), false},
		"none":        {nil, false},
		"text":        {[]byte(strings.Repeat("no batch at all ", 20)), false},
	}
	for name := range tails {
		p := h.Partition(name)
		for i := range 5 {
			logtest.Put(t, p, logtest.Records(fmt.Sprint("good-", i)))
		}
	}
	h.Kill()
	for name, tail := range tails {
		f, err := os.OpenFile(filepath.Join(h.Options.Dirs[0], name+"-0", "00000000000000000000.log"), os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		v := batch.View(bytes.Clone(tail.bytes))
		if len(v) > 8 && name != "zeroes" && name != "text" {
			v.SetBaseOffset(5)
		}
		if _, err := f.Write(v); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	h.Open()
	for name, tail := range tails {
		p := h.Partition(name)
		if p.LogEndOffset() != 5 {
			t.Fatalf("%s: end is %d", name, p.LogEndOffset())
		}
		if r := logtest.Put(t, p, logtest.Records("after")); r.BaseOffset != 5 {
			t.Fatalf("%s: %+v", name, r)
		}
		logtest.Expect(t, p, "good-0", "good-1", "good-2", "good-3", "good-4", "after")
		if len(tail.bytes) == 0 {
			continue
		}
		want := `level=WARN msg="log tail truncated"`
		if tail.unfinished {
			want = `level=INFO msg="truncated an unfinished append that was never acknowledged as durable"`
		}
		want += " file=" + filepath.Join(h.Options.Dirs[0], name+"-0", "00000000000000000000.log") + " bytes=" + fmt.Sprint(len(tail.bytes))
		if !strings.Contains(h.Logs.String(), want) {
			t.Fatalf("%s: no line says what was cut, and how much:\n%s", name, h.Logs)
		}
	}
}

// TestZerosThatWereCutStayCut: a start that has nothing else to do than to cut the zeros behind the end makes that durable, so that a
// power failure after the next clean stop finds the file as it was noted.
func TestZerosThatWereCutStayCut(t *testing.T) {
	t.Parallel()
	h := logtest.Start(t)
	powerFailure := func(stop func()) { // stop comes too late to change anything
		clone, err := h.Volume.Clone(nil)
		if err != nil {
			t.Fatal(err)
		}
		stop()
		h.Mount(clone)
	}
	fileBytes := func(name string) int64 {
		st, err := h.Volume.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		return st.SizeBytes
	}
	p := h.Partition("t")
	logtest.Put(t, p, logtest.Records("value"))
	h.Checkpoint()
	name, size := firstLog(p), p.SizeBytes()
	f, err := h.Volume.OpenFile(name, 0)
	testutil.Must(t, err)
	testutil.Must(t, f.WriteSync(make([]byte, oldPaddingBytes), size))
	testutil.Must(t, f.Close())
	powerFailure(h.Kill)
	if bytes := fileBytes(name); bytes <= size {
		t.Fatalf("the file has %d bytes: no zeros behind %d of the log", bytes, size)
	}
	h.Open()
	h.Stop()
	powerFailure(func() {})
	if bytes := fileBytes(name); bytes != size {
		t.Errorf("the file has %d bytes, want %d", bytes, size)
	}
	h.Open()
	logtest.Expect(t, h.Partition("t"), "value")
	if logs := h.Logs.String(); strings.Contains(logs, "the log changed after a clean stop") {
		t.Error(logs)
	}
}

// TestTimestampsOfCutRecordsAreForgotten: the largest timestamp after a recovery is that of a record which is there.
func TestTimestampsOfCutRecordsAreForgotten(t *testing.T) {
	t.Parallel()
	h := logtest.Start(t, logtest.OnDisk(t))
	p := h.Partition("t", func(c *logstore.Config) { c.IndexIntervalBytes = 1 })
	logtest.Put(t, p, logtest.Stamped(3000, "a"))
	logtest.Put(t, p, logtest.Stamped(2000, "b"))
	h.Checkpoint()
	logtest.Put(t, p, logtest.Stamped(9000, "c"))
	logtest.Put(t, p, logtest.Stamped(9500, "d"))
	file := layout.SegmentFile(p.Path(), 0, layout.LogSuffix)
	h.Kill()
	st, err := h.Options.FS.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	f, err := h.Options.FS.OpenFile(file, 0)
	if err == nil {
		err = errors.Join(f.Truncate(st.SizeBytes-int64(len(logtest.Stamped(1, "d")))-1), f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, again := range []func(){h.Open, h.Restart, h.Crash} {
		again()
		p = h.Partition("t")
		got, ok, err := p.Reader().MaxTimestamp(context.Background(), logstore.ReadUncommitted)
		if err != nil || !ok || got.Offset != 0 || got.TimestampMs != 3000 {
			t.Fatalf("%+v %v %v", got, ok, err)
		}
		if got, ok, err := p.Reader().OffsetForTimestamp(context.Background(), 3001, logstore.ReadUncommitted); err != nil || ok {
			t.Fatalf("%+v %v", got, err)
		}
	}
	logtest.Put(t, p, logtest.Stamped(4000, "e"))
	if got, _, err := p.Reader().MaxTimestamp(context.Background(), logstore.ReadUncommitted); err != nil || got.Offset != 2 {
		t.Fatalf("%+v %v", got, err)
	}
}
