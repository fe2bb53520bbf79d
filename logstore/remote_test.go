package logstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/base/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/recovery"
	"kaas/logstore/segment"
)

// heapFiles holds segment files as byte slices, so nothing of them has a descriptor.
type heapFiles struct {
	byName  sync.Map
	open    atomic.Int64
	failing atomic.Bool
}

type heapFile struct {
	b     []byte
	files *heapFiles
}

var errHeapRead = errors.New("the source does not answer")

func (h *heapFiles) Open(name string) (vfs.Readable, error) {
	b, ok := h.byName.Load(name)
	if !ok {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	h.open.Add(1)
	return heapFile{b.([]byte), h}, nil
}

func (f heapFile) ReadAt(b []byte, at int64) (int, error) {
	if f.files.failing.Load() {
		return 0, errHeapRead
	}
	return bytes.NewReader(f.b).ReadAt(b, at)
}

func (f heapFile) Size() (int64, error) { return int64(len(f.b)), nil }
func (f heapFile) Close() error         { f.files.open.Add(-1); return nil }

// take moves the files of p's sealed segments from the volume to h. The new segments know only their offsets
// and sizes, so everything else has to be read.
func (h *heapFiles) take(t *testing.T, p *Partition) {
	t.Helper()
	p.syncFiles()
	succeed(t, p.writeOut())
	p.headMu.Lock()
	defer p.headMu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.segments.Load().All
	all := slices.Clone(old)
	for i, g := range old[:len(old)-1] {
		if _, err := p.store.fs.Stat(g.Path(layout.LogSuffix)); err == nil { // else it was taken before
			for _, suffix := range layout.SegmentSuffixes {
				name := g.Path(suffix)
				h.byName.Delete(name)
				if b, err := vfs.ReadFile(p.store.fs, name, 1<<20); !errors.Is(err, fs.ErrNotExist) {
					succeed(t, errors.Join(err, p.store.fs.Remove(name)))
					h.byName.Store(name, b)
				}
			}
		}
		all[i] = segment.Recovered(p.store.segments, p.path(), &recovery.Segment{
			BaseOffset: g.BaseOffset, EndOffset: g.EndOffset.Load(), SizeBytes: g.SizeBytes.Load(), Sealed: true,
			CreatedMs: g.CreatedMs, MaxTimestampMs: segment.UnknownTimestamp,
		}, false)
		all[i].SetOpener(h.Open)
	}
	p.setSegments(all)
	for _, g := range old[:len(old)-1] {
		g.Release()
	}
}

// change replaces each file that has the suffix; nil removes it.
func (h *heapFiles) change(suffix string, to func([]byte) []byte) {
	h.byName.Range(func(name, b any) bool {
		if !strings.HasSuffix(name.(string), suffix) {
			return true
		}
		if changed := to(bytes.Clone(b.([]byte))); changed != nil {
			h.byName.Store(name, changed)
		} else {
			h.byName.Delete(name)
		}
		return true
	})
}

// twinLogs returns two partitions with the same batches. The sealed segments of the second are in heap.
func twinLogs(t *testing.T) (h *harness, local, remote *Partition, heap *heapFiles) {
	clock, _, _ := movable()
	h = start(t, inMemory, clock)
	write := func(topic string) *Partition {
		p := h.partition(topic, compacted, func(c *Config) { c.SegmentBytes = 3000 })
		for n := range 90 {
			ms := int64(1000 + n*37%90*10) // not in the order of the offsets
			value := strings.Repeat("x", n*53%200)
			put(t, p, keyed(batch.Compression(n%2), ms, fmt.Sprintf("k%d=%s", n%7, value), fmt.Sprintf("j%d=%d", n%5, n)))
			if id := int64(n / 12); n%12 == 0 && n < 48 {
				b := batch.Builder{HasProducer: true, ProducerID: id, Transactional: true}
				b.Append(ms, fmt.Append(nil, "txn", id), []byte(value))
				put(t, p, build(&b))
			} else if n%12 == 10 && n < 48 {
				endTxn(t, p, id, 0, id%2 == 1)
			}
		}
		return p
	}
	local, remote, heap = write("local"), write("remote"), new(heapFiles)
	heap.take(t, remote)
	if n := len(remote.segments.Load().All); n < 5 {
		t.Fatalf("only %d segments", n)
	}
	return h, local, remote, heap
}

// everyRead returns the answers to each kind of read at each offset and time.
func everyRead(t *testing.T, p *Partition) (answers []string) {
	t.Helper()
	note := func(err error, answer ...any) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v: %v", answer, err)
		}
		answers = append(answers, fmt.Sprintln(answer...))
	}
	for offset := range p.LogEndOffset() {
		for _, maxBytes := range []int{1, 700, 1 << 20} {
			for _, minOneBatch := range []bool{false, true} {
				s, aborted, err := p.ReadWithAborted(offset, maxBytes, minOneBatch, false, nil)
				b, intact := make([]byte, s.Len), 0
				if s.Len > 0 {
					intact, err = p.CopyIntact(&s, b)
				}
				// Without a map, the list may also name transactions that begin after the slice.
				if _, last, _ := logfile.ValidPrefix(b, 0, math.MaxInt64); last != nil {
					aborted = slices.DeleteFunc(aborted, func(a AbortedTxn) bool { return a.FirstOffset > last.LastOffset() })
				}
				note(err, "read", offset, maxBytes, minOneBatch, s.Offset, intact, s.More(), s.Older(), aborted, fmt.Sprintf("%x", b))
				s.Release()
			}
		}
		aborted, err := p.AbortedTransactions(offset, offset+20, nil)
		note(err, "aborted", offset, aborted)
	}
	for ms := int64(995); ms < 1910; ms += 5 {
		found, ok, err := p.OffsetForTimestamp(context.Background(), ms, ReadCommitted)
		note(err, "time", ms, found, ok)
	}
	found, ok, err := p.MaxTimestamp(context.Background(), ReadCommitted)
	note(err, "newest", found, ok)
	for g := range p.held(0) {
		untimed, err := hasUntimedBatch(g, g.SizeBytes.Load())
		note(err, "untimed", g.BaseOffset, untimed)
		p.mu.Lock()
		waitedMs, err := g.WaitedMs(5000, p.store.nowMs())
		p.mu.Unlock()
		note(err, "first timestamp", g.BaseOffset, waitedMs)
	}
	return answers
}

func sameReads(t *testing.T, local, remote *Partition) {
	t.Helper()
	want, got := everyRead(t, local), everyRead(t, remote)
	for i := range min(len(want), len(got)) {
		if got[i] != want[i] {
			t.Fatalf("from memory: %.300s\nfrom files:  %.300s", got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("%d answers from memory, %d from files", len(got), len(want))
	}
}

func TestSealedSegmentsWithoutDescriptors(t *testing.T) {
	t.Parallel()
	h, local, remote, heap := twinLogs(t)
	if aborted := abortedOf(t, remote, 0, math.MaxInt64); len(aborted) != 2 {
		t.Fatalf("aborted: %v", aborted)
	}
	sameReads(t, local, remote)

	if _, err := remote.ReadNoWait(0, 1<<20, true, ReadUncommitted); !errors.Is(err, ErrWouldBlock) {
		t.Fatalf("read on an event loop: %v", err)
	}
	s, err := remote.Read(0, 1<<20, true, ReadUncommitted)
	succeed(t, err)
	if s.FD != -1 || s.Mem != nil || s.Resident() || s.Warm() || !errors.Is(s.Load(), ErrStorage) {
		t.Fatalf("the slice passes for one that sendfile can send: %+v", s)
	}
	s.Release()

	remote.headMu.Lock()
	remote.letGoFrom(0, true)
	remote.headMu.Unlock()
	h.s.segments.FreeDead(h.dir())
	if n := heap.open.Load(); n != 0 {
		t.Fatalf("%d readers are open after the idle segments were closed", n)
	}
	sameReads(t, local, remote)

	if !cleanNow(t, local) || !cleanNow(t, remote) {
		t.Fatal("nothing was compacted")
	}
	heap.take(t, remote)
	sameReads(t, local, remote)
	s, err = remote.Read(remote.segments.Load().All[1].BaseOffset-1, 1<<20, true, ReadUncommitted)
	succeed(t, err)
	if s.Len == batch.HeaderBytes {
		t.Fatal("a read returned only the empty batch at the end of a compacted segment")
	}
	s.Release()

	if strings.Contains(h.logs.String(), "rebuilt") {
		t.Fatalf("an index was rebuilt instead of read:\n%s", h.logs)
	}
	if h.stop(); heap.open.Load() != 0 {
		t.Fatalf("%d readers are open after the stop", heap.open.Load())
	}
}

func TestRemoteIndexIsRebuiltInMemory(t *testing.T) {
	t.Parallel()
	missing := func([]byte) []byte { return nil }
	for name, damage := range map[string]func(*heapFiles){
		"missing": func(h *heapFiles) { h.change(layout.TimeIndexSuffix, missing) },
		"names no batch": func(h *heapFiles) {
			h.change(layout.SumsSuffix, missing)
			h.change(layout.IndexSuffix, func(b []byte) []byte { b[7] ^= 1; return b })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h, local, remote, heap := twinLogs(t)
			damage(heap)
			sameReads(t, local, remote)
			if !strings.Contains(h.logs.String(), "index rebuilt") {
				t.Fatal("no index was rebuilt")
			}
			succeed(t, remote.rewriteIndexes())
			if _, err := h.s.fs.Stat(remote.segments.Load().All[0].Path(layout.IndexSuffix)); !errors.Is(err, fs.ErrNotExist) {
				t.Fatalf("an index without a log was written to the volume: %v", err)
			}
		})
	}
}

func TestUnreadableRemoteSegmentIsAnError(t *testing.T) {
	t.Parallel()
	half := func(b []byte) []byte { return b[:len(b)/2] }
	for name, damage := range map[string]func(*heapFiles){
		"reads fail":                  func(h *heapFiles) { h.failing.Store(true) },
		"missing log":                 func(h *heapFiles) { h.change(layout.LogSuffix, func([]byte) []byte { return nil }) },
		"truncated log":               func(h *heapFiles) { h.change(layout.LogSuffix, half) },
		"truncated transaction index": func(h *heapFiles) { h.change(layout.TxnIndexSuffix, half) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, _, remote, heap := twinLogs(t)
			damage(heap)
			s, _, err := remote.ReadWithAborted(0, 1<<20, true, false, nil)
			defer s.Release()
			if !errors.Is(err, ErrStorage) || s.Len != 0 {
				t.Fatalf("read %d bytes: %v", s.Len, err)
			}
		})
	}
}
