package logstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

// claiming lets a batch say that it has count records.
func claiming(count int32, b []byte) []byte {
	binary.BigEndian.PutUint32(b[23:], uint32(count-1))
	binary.BigEndian.PutUint32(b[57:], uint32(count))
	return fixCRC(b)
}

// TestRecordCountsThatDoNotFit: a batch that claims more records than its bytes can hold would move the log end by them.
// Kafka answers INVALID_RECORD (e2e, TestLogAsKafkas).
func TestRecordCountsThatDoNotFit(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	h := start(t, inMemory(t))
	p := h.partition("t")
	two := func(codec batch.Compression, value string) []byte {
		b := batch.Builder{Compression: codec}
		b.Append(1000, nil, []byte(value))
		b.Append(1000, nil, []byte(value))
		return build(&b)
	}
	refused := func(what string, b []byte) {
		t.Helper()
		if r, err := p.AppendRecords(b, AppendOptions{}); !errors.Is(err, ErrInvalidRecord) {
			t.Errorf("%s: %+v %v", what, r, err)
		}
		if p.LogEndOffset() != 0 {
			t.Fatalf("%s: the log ends at %d", what, p.LogEndOffset())
		}
	}
	for codec := range batch.Zstd + 1 {
		for _, count := range []int32{1 << 30, 1<<31 - 1, 1 << 20, 1000} {
			refused(fmt.Sprintf("codec %d, %d records claimed", codec, count), claiming(count, two(codec, "v")))
		}
	}
	refused("three records claimed of two", claiming(3, two(0, "")))
	for _, count := range []int32{1, 3, 5, 10} {
		refused(fmt.Sprint(count, " records claimed of two that have the bytes of more"), claiming(count, two(0, strings.Repeat("v", 200))))
	}
	for what, change := range map[string]func(b []byte) []byte{
		"bytes that are no records": func(b []byte) []byte { copy(b[batch.HeaderBytes:], bytes.Repeat([]byte{0x55, 0xaa}, 25)); return b },
		"a byte behind the records": func(b []byte) []byte { return append(b, 0) },
		"a record cut short":        func(b []byte) []byte { return b[:len(b)-1] },
		"a record without fields":   func(b []byte) []byte { return append(b, 4, 0, 0) },
		"a length without an end":   func(b []byte) []byte { return append(b, 0xff) },
	} {
		b := change(two(0, strings.Repeat("v", 200)))
		binary.BigEndian.PutUint32(b[8:], uint32(len(b)-batch.LogOverheadBytes))
		refused(what, fixCRC(b))
	}
	mostPacked := []byte(strings.Repeat("\x00", 16<<20))
	refused("too many to be counted", claiming(5<<20, two(batch.Zstd, string(mostPacked))))

	honest := batch.Builder{Compression: batch.Zstd}
	const many = 50_000
	for range many {
		honest.Append(1000, nil, nil)
	}
	if r := put(t, p, build(&honest)); r.LastOffset != many-1 {
		t.Fatalf("an honest batch: %+v", r)
	}
	if h.s.counters.CountCheckBatches.Load() == 0 {
		t.Error("the batch was not counted as decompressed")
	}
}

// putUnvalidated stores a batch as it is, like a release of kaas that did not look into records.
func putUnvalidated(t testing.TB, p *Partition, b []byte) AppendResult {
	t.Helper()
	v := batch.View(b)
	unchecked := Checked{
		Records:      b,
		Offsets:      int64(v.LastOffsetDelta()) + 1,
		MaxTimestamp: v.MaxTimestamp(),
		Producers:    v.HasProducerID(),
	}
	r, err := p.Append(&unchecked, &AppendOptions{})
	if err != nil {
		t.Fatal(err)
	}
	await(t, p, r.LastOffset+1)
	return r
}

// TestGarbageDoesNotFailLookups: a batch that was stored without validation may hold anything. Nobody gets a record of it, and lookups
// by time find those of the others.
func TestGarbageDoesNotFailLookups(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t))
	p := h.partition("t")
	garbage := func(codec batch.Compression, ms int64) []byte {
		b := stamped(ms, strings.Repeat("x", 50))
		garbage := b[batch.HeaderBytes:]
		if codec == batch.None { // the lengths are looked at
			garbage = garbage[1:]
		}
		copy(garbage, bytes.Repeat([]byte{0x55, 0xaa}, 25))
		b[22] = byte(codec)
		return fixCRC(b)
	}
	put(t, p, stamped(1000, "a"))
	for codec := range batch.Zstd + 1 {
		putUnvalidated(t, p, garbage(codec, 2000+int64(codec)))
	}
	want := put(t, p, stamped(1500, "b")).BaseOffset
	last := put(t, p, stamped(1800, "c")).BaseOffset
	putUnvalidated(t, p, garbage(0, 9000))
	ctx := context.Background()
	for _, tc := range []struct{ ms, offset int64 }{{900, 0}, {1001, want}, {1600, last}, {2001, -1}, {9000, -1}} {
		got, ok, err := p.Reader().OffsetForTimestamp(ctx, tc.ms, ReadUncommitted)
		if !ok {
			got.Offset = -1
		}
		if err != nil || got.Offset != tc.offset {
			t.Errorf("lookup of %d: offset %d, want %d, %v", tc.ms, got.Offset, tc.offset, err)
		}
	}
	if got, ok, err := p.Reader().MaxTimestamp(ctx, ReadUncommitted); err != nil || !ok || got.Offset != last || got.TimestampMs != 1800 {
		t.Errorf("largest timestamp: %+v %v %v, want that of offset %d", got, ok, err, last)
	}
	if h.s.counters.UndecodableBatches.Load() == 0 {
		t.Error("the counter of undecodable batches did not move")
	}
}

// TestHeaderThatLiesAboutTime: the largest timestamp is that of a record, whatever a header says.
func TestHeaderThatLiesAboutTime(t *testing.T) {
	t.Parallel()
	p := start(t, inMemory(t)).partition("t")
	want := put(t, p, stamped(5000, "a")).BaseOffset
	lie := stamped(1000, "b")
	binary.BigEndian.PutUint64(lie[35:], 9000)
	putUnvalidated(t, p, fixCRC(lie))
	if got, ok, err := p.Reader().MaxTimestamp(context.Background(), ReadUncommitted); err != nil || !ok || got.Offset != want || got.TimestampMs != 5000 {
		t.Errorf("%+v %v %v", got, ok, err)
	}
}

// TestDamagedProducerIDs: whatever becomes of the file, an id that was given out is not given out again, and the broker
// starts.
func TestDamagedProducerIDs(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]string{
		"a digit is missing": "0\n300", "whole lines, no end": "0\n3000", "zeroes": string(make([]byte, 7)), "empty": "",
		"garbage": "x", "only the version": "0\n", "negative": "0\n-5\n", "another version": "1\n3000\n", "missing": "-",
		"never used": "0\n0\n",
	} {
		// The loop below takes ids faster than clients can, so its store is a minute in the past.
		h := start(t, func(o *Options) { o.Clock = func() time.Time { return time.Now().Add(-time.Minute) } })
		put(t, h.partition("t"), records("x"))
		highest := int64(-1)
		for range 2500 {
			id, err := h.s.NextProducerID()
			if err != nil || id <= highest {
				t.Fatalf("%s: %d after %d, %v", name, id, highest, err)
			}
			highest = id
		}
		h.kill()
		h.o.Clock = nil
		file := filepath.Join(h.o.Dirs[0], checkpoint.ProducerIDsName)
		err := vfs.WriteFileAtomic(h.s0(), file, h.o.Dirs[0], []byte(content))
		if content == "-" {
			err = h.s0().Remove(file)
		}
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			h.open()
			id, err := h.s.NextProducerID()
			if err != nil || id <= highest {
				t.Errorf("%s: %d after %d, %v", name, id, highest, err)
			}
			highest = id
			h.kill()
		}
		h.open()
	}
}

// TestReadBeyondTheDurableEnd: what a commit has not covered may be cut off under a reader, so it is never handed out as
// mapped memory, whose end would raise SIGBUS.
func TestReadBeyondTheDurableEnd(t *testing.T) {
	t.Parallel()
	var failing atomic.Bool
	hold := make(chan struct{})
	fsys := &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if failing.Load() && op.Kind == vfs.OpDatasync {
			<-hold
			return unix.EIO
		}
		return nil
	}}
	h := start(t, func(o *Options) { o.FS, o.ReopenIntervalMs = fsys, 1 })
	p := h.partition("t")
	big := strings.Repeat("x", 20_000)
	put(t, p, records(big))
	s, err := readAt(p, 0, 1<<20, true, ReadLogEnd)
	if err != nil || s.Mem == nil {
		t.Fatalf("durable bytes are mapped: %v", err)
	}
	defer s.Release()
	failing.Store(true)
	lost, err := p.AppendRecords(records(big), AppendOptions{})
	if err != nil {
		t.Fatal(err)
	}
	tail, err := readAt(p, 1, 1<<20, true, ReadLogEnd)
	if err != nil || tail.Len < len(big) || tail.Mem != nil {
		t.Fatalf("%d bytes, mapped %v, %v", tail.Len, tail.Mem != nil, err)
	}
	defer tail.Release()
	close(hold)
	if err := awaitAppend(p, lost); !errors.Is(err, ErrStorage) {
		t.Fatal(err)
	}
	failing.Store(false)
	for r, err := p.AppendRecords(records("again"), AppendOptions{}); ; r, err = p.AppendRecords(records("again"), AppendOptions{}) {
		if err == nil && r.BaseOffset == 1 && awaitAppend(p, r) == nil {
			break
		}
		if err != nil && !errors.Is(err, ErrStorage) {
			t.Fatal(err)
		}
	}
	b := make([]byte, tail.Len)
	if n, err := (&osRead{tail.FD}).ReadAt(b, tail.Offset); err == nil && n == tail.Len {
		t.Error("the cut bytes are still there: the test proves nothing")
	}
	if v, _, err := batch.Next(s.Mem); err != nil || v.Validate() != nil {
		t.Errorf("the durable part: %v", err)
	}
}

// TestStopIsParallel: partitions are finished side by side, so a stop waits for the slowest disk operation and not for the sum.
func TestStopIsParallel(t *testing.T) {
	t.Parallel()
	const partitions = 20
	var stopping atomic.Bool
	var inside, most atomic.Int32
	all := make(chan struct{})
	fsys := &vfs.Faulty{FS: memoryVolume(t), Before: func(op vfs.Op) error {
		if !stopping.Load() || op.Kind != vfs.OpCreate || !strings.HasSuffix(op.Name, layout.SnapshotSuffix+layout.TemporarySuffix) {
			return nil
		}
		if n := inside.Add(1); n == partitions {
			close(all)
		}
		<-all // each waits for all the others: one after the other would never end
		most.Add(1)
		return nil
	}}
	h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, fsys })
	for i := range partitions {
		put(t, h.partition(fmt.Sprint("t", i)), produced(7, 0, 0, false, "x"))
	}
	stopping.Store(true)
	h.stop()
	if most.Load() != partitions {
		t.Errorf("%d snapshots were written", most.Load())
	}
	stopping.Store(false)
	h.open()
	for i := range partitions {
		expect(t, h.partition(fmt.Sprint("t", i)), "x")
	}
	if n := h.s.counters.RecoveredBytes.Load(); n != 0 {
		t.Errorf("a clean stop, and %d bytes were scanned", n)
	}
}

// futureDirs counts copies that are not complete.
func futureDirs(t *testing.T, fsys vfs.FS, dirs ...string) (n int) {
	t.Helper()
	for _, d := range dirs {
		entries, err := fsys.List(d)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		for _, e := range entries {
			if strings.HasSuffix(e.Name, layout.FutureDirSuffix) {
				n++
			}
		}
	}
	return n
}

// TestMoveGoesOnAfterARestart: a move that a stop or a kill interrupts is begun again by the next start, at the rate of now.
func TestMoveGoesOnAfterARestart(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	dirs := []string{"/a", "/b"}
	h := start(t, func(o *Options) { o.Dirs, o.FS, o.MoveMaxBytesPerSecond = dirs, m, 1 })
	p := h.partition("t", func(c *Config) { c.SegmentBytes = 300 })
	var want []string
	for i := range 20 {
		want = append(want, fmt.Sprint(i))
		put(t, p, records(fmt.Sprint(i)))
	}
	to := map[string]string{"/a": "/b", "/b": "/a"}[p.Dir().Path]
	if err := h.s.MoveTo("t", 0, to); err != nil {
		t.Fatal(err)
	}
	for futureDirs(t, m, dirs...) == 0 { // made by the move's goroutine
		if dir, _, _ := p.Future(); dir == "" {
			t.Fatal("the move ended")
		}
	}
	for name, again := range map[string]func(){"stop": h.restart, "kill": h.crash} {
		again()
		p = h.partition("t")
		if dir, _, _ := p.Future(); dir != to || p.Dir().Path == to {
			t.Fatalf("after a %s it lies in %s and is moved to %q", name, p.Dir().Path, dir)
		}
		for futureDirs(t, m, dirs...) == 0 {
			if dir, _, _ := p.Future(); dir == "" {
				t.Fatal("the move ended")
			}
		}
	}
	h.s.SetMoveMaxBytesPerSecond(0)
	settled(p)
	if p.Dir().Path != to {
		t.Fatalf("it lies in %s", p.Dir().Path)
	}
	expect(t, p, want...)
	h.crash()
	expect(t, h.partition("t"), want...)
	if n := futureDirs(t, m, dirs...); n != 0 {
		t.Errorf("%d copies are left", n)
	}
}

// TestCleanerConfigChangesWhileItRuns: a round that would take years at the old rate ends at the new one, and threads come
// and go.
func TestCleanerConfigChangesWhileItRuns(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t), func(o *Options) { o.Cleaner = CleanerOptions{BackoffMs: 1, IOMaxBytesPerSecond: 0.001} })
	p, clock := h.partition("c", compacted), h.partition("clock")
	for n := range 60 {
		put(t, p, keyed(batch.Zstd, h.s.nowMs(), fmt.Sprintf("k%d=%d %s", n%3, n, strings.Repeat("x", 300))))
	}
	inRound := func() bool {
		_, inRound := h.s.compactor.Status(&p.Compaction)
		return inRound
	}
	for !inRound() {
		put(t, clock, records("tick")) // the thread takes the log meanwhile
	}
	h.s.SetCleanerConfig(CleanerOptions{Threads: 3, BackoffMs: 1})
	for h.s.counters.CleanerRounds.Load() == 0 {
		put(t, clock, records("tick"))
	}
	threads := func() int {
		threads, _ := h.s.compactor.Status(&p.Compaction)
		return threads
	}
	if n := threads(); n != 3 {
		t.Errorf("%d threads run, 3 are configured", n)
	}
	h.s.SetCleanerConfig(CleanerOptions{Threads: 1, BackoffMs: 1})
	for threads() != 1 {
		put(t, clock, records("tick"))
	}
	if o := h.s.CleanerConfig(); o.Threads != 1 || o.DedupeBufferBytes != 128<<20 {
		t.Errorf("%+v", o)
	}
}

// TestSilentProducersAreForgotten: after producer.id.expiration.ms a producer is unknown, unless its transaction is open.
func TestSilentProducersAreForgotten(t *testing.T) {
	t.Parallel()
	var j jumping
	advance := j.upMs.Add
	h := start(t, inMemory(t), j.options, func(o *Options) { o.ProducerIDExpirationMs = 10_000 })
	p := h.partition("t", func(c *Config) { c.RetentionMs = -1 })
	put(t, p, produced(1, 0, 0, false, "silent"))
	put(t, p, produced(2, 0, 0, true, "open"))
	advance(6000)
	put(t, p, produced(3, 0, 0, false, "heard"))
	advance(6000)
	h.s.ApplyRetention()
	known := map[int64]bool{}
	for _, producer := range p.Producers().List() {
		known[producer.ID] = true
	}
	if known[1] || !known[2] || !known[3] {
		t.Fatalf("known: %v", known)
	}
	if p.LastStableOffset() != 1 {
		t.Errorf("stable offset %d", p.LastStableOffset())
	}
	if r, err := p.AppendRecords(produced(1, 0, 0, false, "again"), AppendOptions{}); err != nil || r.Duplicate {
		t.Errorf("a forgotten producer begins anew: %+v %v", r, err)
	}
}

// TestRecoveryIsParallel: num.recovery.threads.per.data.dir logs are recovered at the same time.
func TestRecoveryIsParallel(t *testing.T) {
	t.Parallel()
	const threads = 5
	var opening atomic.Bool
	var inside atomic.Int32
	all := make(chan struct{})
	fsys := &vfs.Faulty{FS: memoryVolume(t), Before: func(op vfs.Op) error {
		if opening.Load() && op.Kind == vfs.OpOpen && strings.HasSuffix(op.Name, layout.LogSuffix) {
			if inside.Add(1) == threads {
				close(all)
			}
			<-all // each waits for the others
		}
		return nil
	}}
	h := start(t, func(o *Options) { o.Dirs, o.FS, o.NumRecoveryThreadsPerDataDir = []string{"/data"}, fsys, threads })
	for i := range threads {
		put(t, h.partition(fmt.Sprint("t", i)), records("x"))
	}
	h.kill()
	opening.Store(true)
	h.open()
	opening.Store(false)
	for i := range threads {
		expect(t, h.partition(fmt.Sprint("t", i)), "x")
	}
}

// TestIndexMapsOutliveARecovery: a lookup in a segment as it was before a recovery in place goes on in the old index files,
// also when the new ones are shorter.
func TestIndexMapsOutliveARecovery(t *testing.T) {
	t.Parallel()
	var failing atomic.Bool
	fsys := &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if failing.Load() && op.Kind == vfs.OpDatasync {
			return unix.EIO
		}
		return nil
	}}
	h := start(t, func(o *Options) { o.FS, o.ReopenIntervalMs = fsys, 1 })
	dense := func(c *Config) { c.SegmentBytes, c.IndexIntervalBytes = 150_000, 0 }
	p := h.partition("t", dense)
	for i := range 2500 { // the index of the first segment has more than a page of entries
		if _, err := p.AppendRecords(records(fmt.Sprint(i)), AppendOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	await(t, p, 2500)
	if err := partition.WriteSeals(&p.Log); err != nil {
		t.Fatal(err)
	}
	g := p.Segments().All[0]
	if !g.Acquire() {
		t.Fatal("the segment is gone")
	}
	defer g.Release()
	want, err := g.Index.PositionBefore(1500)
	if err != nil || g.Index.Writable() != nil || g.Index.SizeBytes() < 2*4096 {
		t.Fatalf("not mapped: %v", err)
	}
	p.SetConfig(func() Config { c := *p.Config(); c.IndexIntervalBytes = 100_000; return c }())
	p.Progress.RecoveryPoint.Store(0) // all of it is scanned, and indexed sparsely
	failing.Store(true)
	lost, err := p.AppendRecords(records("lost"), AppendOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := awaitAppend(p, lost); !errors.Is(err, ErrStorage) {
		t.Fatal(err)
	}
	failing.Store(false)
	for r, err := p.AppendRecords(records("again"), AppendOptions{}); ; r, err = p.AppendRecords(records("again"), AppendOptions{}) {
		if err == nil && awaitAppend(p, r) == nil {
			break
		}
		if err != nil && !errors.Is(err, ErrStorage) {
			t.Fatal(err)
		}
	}
	if err := partition.WriteSeals(&p.Log); err != nil {
		t.Fatal(err)
	}
	if st, err := fsys.Stat(g.Path(layout.IndexSuffix)); err != nil || st.SizeBytes > 100 {
		t.Fatalf("the index was to become short: %d bytes, %v", st.SizeBytes, err)
	}
	if got, err := g.Index.PositionBefore(1500); err != nil || got != want {
		t.Errorf("position %d, want %d, %v", got, want, err)
	}
}
