package logstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/clock"
	"kaas/internal/crc32c"
	"kaas/internal/vfs"
	"kaas/logstore/commit"
	"kaas/logstore/partition"
)

var topicID = [16]byte{1, 2, 3}

// logBuffer collects log lines; slog handlers are called from several goroutines.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// harness is a store in a directory of its own that can be stopped, killed and started.
type harness struct {
	t    testing.TB
	o    Options
	s    *Store
	logs *logBuffer
}

func start(t testing.TB, change ...func(*Options)) *harness {
	t.Helper()
	logs := new(logBuffer)
	h := &harness{t: t, logs: logs, o: Options{JournalBytes: -1, ProbeIntervalMs: -1, Dirs: []string{t.TempDir()}, Logger: slog.New(slog.NewTextHandler(logs, nil))}}
	// The tests' records are from 1970, so retention would delete them in a test that runs for long.
	h.o.InitialDelayMs = clock.NeverMs
	for _, c := range change {
		c(&h.o)
	}
	h.open()
	t.Cleanup(func() {
		if h.s != nil {
			h.stop()
		}
	})
	return h
}

func (h *harness) open() {
	h.t.Helper()
	s, err := Open(context.Background(), h.o)
	if err != nil {
		h.t.Fatal(err)
	}
	h.s = s
}

func (h *harness) stop() {
	h.t.Helper()
	ctx := context.Background()
	if h.t.Failed() { // it may have left the disk blocked, and a hang would hide its message
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
	}
	if err := h.s.Close(ctx); err != nil {
		h.t.Error(err)
	}
	h.s = nil
}

// kill leaves everything as it is: no checkpoint, no snapshot, no clean mark.
func (h *harness) kill() {
	h.t.Helper()
	if err := h.s.kill(); err != nil {
		h.t.Error(err)
	}
	h.s = nil
}

// roll seals the active segment, and unlike retention asks for no commit.
func roll(p *Partition, nowMs int64) error { return partition.ForTests(&p.Log).Roll(nowMs) }

// advanceStart is only the first step of a deletion.
func advanceStart(p *Partition, offset int64) {
	edit := p.BeginEditAnyway()
	defer edit.End()
	edit.AdvanceStart(offset)
}

// smallJournal is the size of a half that wraps after a few blocks.
const smallJournal = 32 << 10

// makeJournals has the commit journal of every directory made, by a commit there.
func (h *harness) makeJournals() {
	h.t.Helper()
	for i := range h.s.dirs {
		put(h.t, h.partition(fmt.Sprint("warm", i)), records("x"))
	}
	for _, d := range h.s.dirs {
		awaitWriteBack(h.t, d.Commits)
		if state := d.Commits.Status().State; state != commit.JournalReady {
			h.t.Fatalf("no journal in %s: %d", d.path, state)
		}
	}
}

func (h *harness) restart() { h.t.Helper(); h.stop(); h.open() }
func (h *harness) crash()   { h.t.Helper(); h.kill(); h.open() }

func (h *harness) partition(topic string, change ...func(*Config)) *Partition {
	h.t.Helper()
	c := DefaultConfig()
	for _, f := range change {
		f(&c)
	}
	p, err := h.s.Ensure(topic, topicID, 0, c)
	if err != nil {
		h.t.Fatal(err)
	}
	return p
}

// records makes one batch of values.
func records(values ...string) []byte { return stamped(1000, values...) }

func stamped(ms int64, values ...string) []byte {
	var b batch.Builder
	for _, v := range values {
		b.Append(ms, nil, []byte(v))
	}
	return build(&b)
}

func produced(id int64, epoch int16, sequence int32, transactional bool, values ...string) []byte {
	b := batch.Builder{HasProducer: true, ProducerID: id, ProducerEpoch: epoch, BaseSequence: sequence, Transactional: transactional}
	for _, v := range values {
		b.Append(1000, nil, []byte(v))
	}
	return build(&b)
}

func build(b *batch.Builder) []byte {
	out, err := b.Build(nil)
	if err != nil {
		panic(err)
	}
	return out
}

func put(t testing.TB, p *Partition, b []byte) AppendResult {
	t.Helper()
	return putWith(t, p, b, AppendOptions{LeaderEpoch: p.LeaderEpoch()})
}

// readAt reads as a goroutine that may wait, and readNoWait as an event loop.
func readAt(p *Partition, offset int64, maxBytes int, minOneBatch bool, iso Isolation) (Slice, error) {
	return p.Reader().Read(ReadRequest{Offset: offset, MaxBytes: maxBytes, MinOneBatch: minOneBatch, Isolation: iso})
}

func readNoWait(p *Partition, offset int64, maxBytes int, minOneBatch bool, iso Isolation) (Slice, error) {
	q := ReadRequest{Offset: offset, MaxBytes: maxBytes, MinOneBatch: minOneBatch, Isolation: iso, NoWait: true}
	return p.Reader().Read(q)
}

// tryAppend appends as a request does.
func tryAppend(p *Partition, records []byte, o AppendOptions) (AppendResult, error) {
	checked, err := p.Validator().Check(records, o.Origin, nil)
	if err != nil {
		return AppendResult{}, err
	}
	return p.TryAppend(&checked, &o)
}

func putWith(t testing.TB, p *Partition, b []byte, o AppendOptions) AppendResult {
	t.Helper()
	r, err := p.AppendRecords(b, o)
	if err != nil {
		t.Fatal(err)
	}
	await(t, p, r.LastOffset+1)
	return r
}

func await(t testing.TB, p *Partition, offset int64) {
	t.Helper()
	if err := awaitErr(p, offset); err != nil {
		t.Fatal(err)
	}
}

func awaitErr(p *Partition, offset int64) error {
	done := make(chan error, 1)
	p.WhenCommitted(&Waiter{Offset: offset, Done: func(_ *Waiter, err error) { done <- err }})
	return <-done
}

// awaitAppend also returns if a recovery has truncated the records before the wait begins.
func awaitAppend(p *Partition, r AppendResult) error {
	done := make(chan error, 1)
	p.WhenCommitted(r.Waiter(func(err error) { done <- err }))
	return <-done
}

// content copies the bytes of a slice; what is not durable is not mapped.
func content(t testing.TB, s *Slice) []byte {
	t.Helper()
	if s.Mem != nil {
		return append(bytes.Clone(s.Mem), s.Buffered()...)
	}
	b := make([]byte, s.Len-len(s.Buffered()))
	if len(b) > 0 {
		if _, err := (&osRead{s.FD}).ReadAt(b, s.Offset); err != nil {
			t.Fatal(err)
		}
	}
	return append(b, s.Buffered()...)
}

// values reads everything from offset on.
func values(t testing.TB, p *Partition, offset int64, iso Isolation) []string {
	t.Helper()
	var out []string
	for {
		s, err := readAt(p, offset, 1<<20, true, iso)
		if err != nil {
			t.Fatal(err)
		}
		if s.Len == 0 {
			return out
		}
		for rest := content(t, &s); len(rest) > 0; {
			v, after, err := batch.Next(rest)
			if err != nil {
				t.Fatal(err)
			}
			if err := v.Validate(); err != nil {
				t.Fatal(err)
			}
			rest = after
			it, err := v.Records(1 << 20)
			if err != nil {
				t.Fatal(err)
			}
			for it.Next() {
				if r := it.Record(); r.Offset >= offset && !v.IsControl() {
					out = append(out, string(r.Value))
				}
			}
			it.Close()
			offset = v.LastOffset() + 1
		}
		s.Release()
	}
}

func expect(t testing.TB, p *Partition, want ...string) {
	t.Helper()
	got := values(t, p, p.LogStartOffset(), ReadUncommitted)
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("%s-%d holds %v, want %v", p.Topic, p.ID, got, want)
	}
}

func TestAppendCommitReadRestart(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("a")
	for i := range 10 {
		if r := put(t, p, records(fmt.Sprint(2*i), fmt.Sprint(2*i+1))); r.BaseOffset != int64(2*i) || r.LastOffset != int64(2*i+1) {
			t.Fatalf("append %d: %+v", i, r)
		}
	}
	want := []string{"0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11", "12", "13", "14", "15", "16", "17", "18", "19"}
	expect(t, p, want...)
	for name, again := range map[string]func(){"clean stop": h.restart, "kill": h.crash} {
		before := h.s.counters.RecoveredBytes.Load()
		again()
		p = h.partition("a")
		if p.LogEndOffset() != 20 || p.HighWatermark() != 20 || p.LastStableOffset() != 20 {
			t.Fatalf("%s: end %d, high watermark %d, stable %d", name, p.LogEndOffset(), p.HighWatermark(), p.LastStableOffset())
		}
		expect(t, p, want...)
		_ = before
	}
	h.restart()
	if n := h.s.counters.RecoveredBytes.Load(); n != 0 {
		t.Fatalf("a clean stop, and %d bytes were scanned", n)
	}
}

func TestSequenceWrapsInTheLog(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("a")
	for _, sequence := range []int32{1<<31 - 2, 0, 2} {
		if _, err := p.AppendRecords(produced(7, 0, sequence, false, "x", "y"), AppendOptions{}); err != nil {
			t.Fatalf("sequence %d: %v", sequence, err)
		}
	}
	if r, err := p.AppendRecords(produced(7, 0, 1<<31-2, false, "x", "y"), AppendOptions{}); err != nil || !r.Duplicate || r.BaseOffset != 0 {
		t.Fatalf("%+v %v", r, err)
	}
}

func TestBadBatches(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("a", func(c *Config) { c.MaxMessageBytes = 1000 })
	now := h.s.nowMs()
	changed := func(b []byte, f func(v batch.View)) []byte {
		f(batch.View(b))
		return b
	}
	change := func(f func(v batch.View)) []byte { return changed(stamped(now, "a", "b"), f) }
	large := func() []byte { return records(strings.Repeat("x", 1000)) }
	old := records("x")
	old[16] = 1
	for name, c := range map[string]struct {
		b    []byte
		want error
	}{
		"nothing":                {nil, ErrInvalidRecord},
		"flipped":                {change(func(v batch.View) { v[70] ^= 4 }), ErrCorruptMessage},
		"short":                  {records("x")[:65], ErrCorruptMessage},
		"magic 1":                {old, ErrUnsupportedMagic},
		"too large":              {large(), ErrMessageTooLarge},
		"two batches":            {append(records("x"), records("y")...), ErrInvalidRecord},
		"base offset":            {change(func(v batch.View) { v.SetBaseOffset(5) }), ErrInvalidRecord},
		"base offset, too large": {changed(large(), func(v batch.View) { v.SetBaseOffset(5) }), ErrInvalidRecord}, // looked at first
		"base offset, flipped":   {change(func(v batch.View) { v.SetBaseOffset(5); v[70] ^= 4 }), ErrInvalidRecord},
		"too large, flipped":     {changed(large(), func(v batch.View) { v[70] ^= 4 }), ErrMessageTooLarge},
		"future":                 {stamped(now+3_700_000, "x"), ErrInvalidTimestamp},
		"control":                {batch.EndTxnMarker(nil, 1, 0, true, 0, now), ErrInvalidRecord},
		"no sequence":            {produced(1, 0, -1, false, "x"), ErrInvalidRecord},
		"count":                  {recount(stamped(now, "a", "b"), 3), ErrInvalidRecord},
		"codec 5":                {recode(stamped(now, "a"), 5), ErrUnsupportedCompression},
		"codec 7":                {recode(stamped(now, "a"), 7), ErrUnsupportedCompression},
		"zero records":           {recount(stamped(now, "a"), 0), ErrInvalidRecord},
		"only a header":          {records("x")[:61], ErrCorruptMessage},
	} {
		_, err := p.AppendRecords(c.b, AppendOptions{})
		if !errors.Is(err, c.want) || !strings.Contains(fmt.Sprint(err), "a-0") {
			t.Errorf("%s: %v, want %v with the partition's name", name, err, c.want)
		}
	}
	if p.LogEndOffset() != 0 || p.SizeBytes() != 0 {
		t.Fatalf("end %d, %d bytes", p.LogEndOffset(), p.SizeBytes())
	}
	if r := put(t, p, records("good")); r.BaseOffset != 0 {
		t.Fatalf("%+v", r)
	}
	p.SetConfig(Config{SegmentBytes: 500, MaxMessageBytes: 2000, TimestampBeforeMaxMs: 1 << 62, TimestampAfterMaxMs: 1 << 62})
	if _, err := p.AppendRecords(large(), AppendOptions{}); !errors.Is(err, ErrBatchTooLarge) {
		t.Errorf("a batch larger than a segment: %v", err)
	}
}

func put32(b []byte, v int32) { binary.BigEndian.PutUint32(b, uint32(v)) }

func recount(b []byte, n int32) []byte { put32(b[57:], n); return fixCRC(b) }

func recode(b []byte, codec byte) []byte { b[22] |= codec; return fixCRC(b) }

// A transactional batch without a producer is in no transaction: Kafka appends it, and
// it holds nothing back.
func TestTransactionalWithoutProducer(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("topic")
	b := batch.Builder{Transactional: true}
	b.Append(1000, nil, []byte("x"))
	result, err := p.AppendRecords(build(&b), AppendOptions{Origin: OriginClient, Verify: true})
	if err != nil || result.BaseOffset != 0 {
		t.Fatalf("%+v, %v", result, err)
	}
	await(t, p, 1)
	if producers := p.Producers().List(); len(producers) != 0 || p.LastStableOffset() != p.LogEndOffset() {
		t.Errorf("%+v, stable %d of %d", producers, p.LastStableOffset(), p.LogEndOffset())
	}
}

func TestSecondBrokerIsRefused(t *testing.T) {
	t.Parallel()
	h := start(t)
	_, err := Open(context.Background(), h.o)
	var locked *vfs.LockedError
	if !errors.As(err, &locked) || locked.PID != os.Getpid() || !strings.Contains(err.Error(), fmt.Sprint(os.Getpid())) {
		t.Fatalf("%v", err)
	}
}

// A missing permission is no second broker.
func TestDirectoryThatCannotBeUsedSaysWhy(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Open(t.Context(), Options{Dirs: []string{file}, BrokerID: 1})
	if err == nil || !strings.Contains(err.Error(), file+" can't be used") || strings.Contains(err.Error(), "in use") {
		t.Fatalf("%v", err)
	}
}

func TestForeignFilesStay(t *testing.T) {
	t.Parallel()
	h := start(t)
	put(t, h.partition("a"), records("mine"))
	h.stop()
	dir := h.o.Dirs[0]
	for _, name := range []string{"lost+found", "old copy of topic"} {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name, "#123"), []byte("orphan"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "README.txt"), []byte("do not delete"), 0o644); err != nil {
		t.Fatal(err)
	}
	inside := []string{ // directories with names of files that a start removes, or takes for its own
		"a-0/backup.tmp", "a-0/00000000000000000007.log", "a-0/00000000000000000003.index.5.deleted", "a-0/00000000000000000000.log.swap",
		"a-0/00000000000000000004.index.swap", "a-0/00000000000000000000.log.cleaned", "a-0/00000000000000000009.snapshot",
		"a-0/00000000000000000001.5.log",
	}
	for _, name := range inside {
		if err := os.MkdirAll(filepath.Join(dir, name, "kept"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	h.open()
	expect(t, h.partition("a"), "mine")
	for _, name := range append([]string{"lost+found", "old copy of topic", "README.txt"}, inside...) {
		if n := strings.Count(h.logs.String(), name); n != 1 {
			t.Errorf("%s is named %d times in:\n%s", name, n, h.logs)
		}
	}
	h.crash()
	expect(t, h.partition("a"), "mine")
	h.stop()
	for _, name := range inside {
		if _, err := os.Stat(filepath.Join(dir, name, "kept")); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{"lost+found/#123", "old copy of topic/#123", "README.txt"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Error(err)
		}
	}
}

func TestProducerIDsAreNeverReused(t *testing.T) {
	t.Parallel()
	h := start(t)
	seen := map[int64]bool{}
	for range 4 {
		for range 600 {
			id, err := h.s.NextProducerID()
			if err != nil || seen[id] {
				t.Fatalf("%d %v", id, err)
			}
			seen[id] = true
		}
		h.crash()
	}
}

// fixCRC sums a batch up after a test changed it.
func fixCRC(b []byte) []byte {
	put32(b[17:], int32(crc32c.Sum(b[21:])))
	return b
}

// s0 is the file system under a stopped store.
func (h *harness) s0() vfs.FS {
	if h.o.FS != nil {
		return h.o.FS
	}
	return vfs.OS
}
