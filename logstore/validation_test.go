package logstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/retention"
)

// rawRecords is a batch with these bytes as its records, which it compresses for snappy.
func rawRecords(codec batch.Compression, count int32, payload []byte) []byte {
	if codec == batch.Snappy {
		payload = snappy.Encode(nil, payload)
	}
	b := append(stamped(1000, "")[:batch.HeaderBytes], payload...)
	b[22] = byte(codec)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-batch.LogOverheadBytes))
	return claiming(count, b)
}

func withoutLargestTimestamp(b []byte) []byte {
	batch.View(b).SetMaxTimestamp(batch.NoTimestamp)
	return b
}

func TestBadRecordsAreRefused(t *testing.T) {
	t.Parallel()
	p := start(t, inMemory(t)).partition("t")
	// Attributes, timestamp delta, offset delta, key, value and headers; numbers are zigzag, so 1 is null.
	record := func(fields ...byte) []byte { return append([]byte{byte(2 * len(fields))}, fields...) }
	first, last := record(0, 0, 0, 1, 2, 'v', 0), record(0, 0, 4, 1, 20, '0', '1', '2', '3', '4', '5', '6', '7', '8', '9', 0)
	for _, codec := range []batch.Compression{batch.None, batch.Snappy} {
		for name, middle := range map[string][]byte{
			"an offset delta twice":         record(0, 0, 0, 1, 1, 0),
			"an offset delta that skips":    record(0, 0, 4, 1, 1, 0),
			"a negative offset delta":       record(0, 0, 1, 1, 1, 0),
			"a key beyond the record":       record(0, 0, 2, 8, 1, 0),
			"a value beyond the record":     record(0, 0, 2, 1, 6, 'v', 0),
			"a negative number of headers":  record(0, 0, 2, 1, 1, 9),
			"more headers than there are":   record(0, 0, 2, 1, 1, 4, 0, 1),
			"a header with a null key":      record(0, 0, 2, 1, 1, 2, 1, 1),
			"a byte behind the last header": record(0, 0, 2, 1, 1, 0, 0),
			"a varint of six bytes":         record(0, 0, 0x82, 0x80, 0x80, 0x80, 0x80, 0, 1, 1, 0),
			"a negative length":             {13, 0, 0, 2, 1, 1, 0},
		} {
			_, err := p.AppendRecords(rawRecords(codec, 3, slices.Concat(first, middle, last)), AppendOptions{})
			if rejected, ok := errors.AsType[*RejectedError](err); !ok || rejected.Cause != ErrInvalidRecord || !strings.Contains(rejected.Message, " of 3: ") {
				t.Errorf("codec %d, %s: %v", codec, name, err)
			}
		}
	}
	if r := put(t, p, rawRecords(batch.Snappy, 3, slices.Concat(first, record(0, 0, 2, 1, 1, 2, 0, 1), last))); r.BaseOffset != 0 {
		t.Errorf("a sound batch after the refusals: %+v", r)
	}
}

func TestTimestampsComeFromTheRecords(t *testing.T) {
	t.Parallel()
	var clock jumping
	h := start(t, inMemory(t), clock.options)
	for codec := range batch.Zstd + 1 {
		p := h.partition(fmt.Sprint("t", codec), func(c *Config) { c.TimestampBeforeMaxMs = 10_000 })
		of := func(middleMs int64) []byte {
			b := batch.Builder{Compression: codec}
			for _, ms := range []int64{jumpStartMs, middleMs, jumpStartMs} {
				b.Append(ms, nil, []byte("v"))
			}
			return withoutLargestTimestamp(build(&b))
		}
		for _, ms := range []int64{jumpStartMs - 10_001, jumpStartMs + 3_600_001} {
			_, err := p.AppendRecords(of(ms), AppendOptions{})
			if rejected, ok := errors.AsType[*RejectedError](err); !ok || rejected.Cause != ErrInvalidTimestamp || len(rejected.Records) != 1 || rejected.Records[0].BatchIndex != 1 {
				t.Errorf("codec %d, timestamp %d: %v", codec, ms, err)
			}
		}
		v := batch.View(of(jumpStartMs + 5))
		put(t, p, v)
		found, ok, err := p.Reader().OffsetForTimestamp(context.Background(), jumpStartMs+1, ReadUncommitted)
		if v.MaxTimestamp() != jumpStartMs+5 || v.Validate() != nil || err != nil || !ok || found.Offset != 1 {
			t.Errorf("codec %d: largest timestamp %d, %v; lookup %+v %v %v", codec, v.MaxTimestamp(), v.Validate(), found, ok, err)
		}
	}
}

func TestTrustedCompressedBatches(t *testing.T) {
	t.Parallel()
	p := start(t, inMemory(t)).partition("t", func(c *Config) { c.TrustCompressed = true })
	garbage := bytes.Repeat([]byte{0x55}, 40)
	put(t, p, rawRecords(batch.Zstd, 2, garbage))
	for name, b := range map[string][]byte{
		"not compressed": rawRecords(batch.None, 2, garbage), "an unlikely count": rawRecords(batch.Zstd, 1000, garbage),
		"no largest timestamp": withoutLargestTimestamp(rawRecords(batch.Zstd, 2, garbage)),
	} {
		if _, err := p.AppendRecords(b, AppendOptions{}); !errors.Is(err, ErrInvalidRecord) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A batch without a largest timestamp, stored so by an earlier release or with records that have none, is as old as the last
// append, whatever other batches of its segment say. Segments with timestamps go by them alone.
func TestUntimedBatchesCountFromTheLastAppend(t *testing.T) {
	t.Parallel()
	const hourMs = 3_600_000
	for _, restart := range []bool{false, true} {
		var clock jumping
		h := start(t, inMemory(t), clock.options)
		now := time.Now().UnixMilli() // files have the time of the system
		hour := func(c *Config) { c.RetentionMs, c.SegmentMs = hourMs, 1<<62 }
		clock.clockMs.Store(now - 2*hourMs)
		wantKept := map[string]bool{"timed": false, "untimed": true, "mixed": true}
		put(t, h.partition("timed", hour), stamped(now-2*hourMs, "old"))
		put(t, h.partition("mixed", hour), stamped(now-2*hourMs, "old"))
		put(t, h.partition("untimed", hour), stamped(batch.NoTimestamp, "old"))
		clock.clockMs.Store(now)
		put(t, h.partition("timed", hour), stamped(now-2*hourMs, "late"))
		putUnvalidated(t, h.partition("mixed", hour), withoutLargestTimestamp(stamped(now, "fresh")))
		put(t, h.partition("untimed", hour), stamped(batch.NoTimestamp, "fresh"))
		if restart {
			h.restart()
		}
		for _, afterMs := range []int64{hourMs / 2, 2 * hourMs} {
			clock.clockMs.Store(now + afterMs)
			for topic, kept := range wantKept {
				p := h.partition(topic, hour)
				resolveErr := p.Reader().ResolveAges(now+afterMs, p.Config().RetentionMs)
				if err := errors.Join(resolveErr, retention.Apply(&p.Log, now+afterMs)); err != nil {
					t.Fatal(err)
				}
				if got := p.LogStartOffset() == 0; got != (kept && afterMs < hourMs) {
					t.Errorf("restart %v, %s, %d ms after the last append: the log starts at %d", restart, topic, afterMs, p.LogStartOffset())
				}
			}
		}
	}
}

func TestCompactionLagOfUntimedRecords(t *testing.T) {
	t.Parallel()
	var clock jumping
	h := start(t, inMemory(t), clock.options)
	p := h.partition("c", compacted, func(c *Config) { c.MinCompactionLagMs = 60_000 })
	for n := range 10 {
		put(t, p, keyed(0, batch.NoTimestamp, fmt.Sprintf("k=%d %s", n, strings.Repeat("x", 200))))
	}
	if cleanNow(t, p) {
		t.Error("compacted within min.compaction.lag.ms")
	}
	clock.clockMs.Add(60_001)
	if !cleanNow(t, p) {
		t.Error("not compacted after min.compaction.lag.ms")
	}
}

func TestReadSkipsEmptyBatches(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t))
	p := h.partition("c", compacted)
	for n := range 30 {
		key := "same"
		if n%14 == 0 {
			key = fmt.Sprint("own", n)
		}
		put(t, p, keyed(0, h.s.nowMs(), key+"="+strings.Repeat("x", 200)))
	}
	if !cleanNow(t, p) {
		t.Fatal("nothing to clean")
	}
	left := everything(t, p, ReadUncommitted)
	for offset := range p.LogEndOffset() {
		want := left[slices.IndexFunc(left, func(r kept) bool { return r.offset >= offset })].offset
		for _, maxBytes := range []int{1, 100, 1 << 20} {
			s, err := readNoWait(p, offset, maxBytes, true, ReadUncommitted)
			if errors.Is(err, ErrWouldBlock) {
				s, err = readAt(p, offset, maxBytes, true, ReadUncommitted)
			}
			if err != nil {
				t.Fatal(err)
			}
			if v := batch.View(content(t, &s)); v.BaseOffset() != want || v.RecordCount() != 1 {
				t.Errorf("a read of %d bytes at %d begins with %d records at %d, want the one at %d", maxBytes, offset, v.RecordCount(), v.BaseOffset(), want)
			}
			s.Release()
		}
	}
}

func TestMaxDecompressedBytes(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t))
	limit := func(bytes int32) func(*Config) { return func(c *Config) { c.MaxDecompressedBytes = bytes } }
	large := func() []byte { return keyed(batch.Zstd, 1000, "k="+strings.Repeat("x", 2000)) }
	p := h.partition("c", compacted, limit(1000))
	if _, err := p.AppendRecords(large(), AppendOptions{}); !errors.Is(err, ErrInvalidRecord) || !strings.Contains(err.Error(), "max.decompressed.message.bytes") {
		t.Errorf("produce: %v", err)
	}
	p = h.partition("c", compacted)
	for range 20 {
		put(t, p, large())
	}
	p = h.partition("c", compacted, limit(1000))
	if _, _, err := p.Reader().OffsetForTimestamp(context.Background(), 0, ReadUncommitted); !errors.Is(err, batch.ErrRecordTooLarge) {
		t.Errorf("lookup: %v", err)
	}
	for range 2 {
		if h.s.compactor.CleanDirtiest() || strings.Count(h.logs.String(), "until max.decompressed.message.bytes is raised") != 1 {
			t.Fatalf("compaction did not fail once: %s", h.logs)
		}
	}
	p = h.partition("c", compacted, limit(3000))
	if !h.s.compactor.CleanDirtiest() || len(everything(t, p, ReadUncommitted)) >= 20 {
		t.Error("not compacted after the limit was raised")
	}
}

// A stored batch beyond the limit of decompression stays as it is, and so does the tombstone of a key in it. A lookup finds it.
func TestStoredBatchBeyondTheLimit(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	w, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	const valueBytes, mib = limits.DecompressedBatchBytes, 1 << 20
	fields := binary.AppendVarint([]byte{0, 0, 0, 2, 'k'}, valueBytes)
	before := append(binary.AppendVarint(nil, int64(len(fields)+valueBytes+1)), fields...)
	sent := rawRecords(batch.Zstd, 1, slices.Concat(w.EncodeAll(before, nil), bytes.Repeat(w.EncodeAll(make([]byte, mib), nil), valueBytes/mib), w.EncodeAll([]byte{0}, nil)))
	h := start(t, inMemory(t))
	p := h.partition("c", compacted, func(c *Config) { c.SegmentBytes, c.DeleteRetentionMs = 100_000, 0 })
	if _, err := p.AppendRecords(sent, AppendOptions{}); !errors.Is(err, ErrMessageTooLarge) {
		t.Fatalf("produce: %v", err)
	}
	putUnvalidated(t, p, sent)
	put(t, p, keyed(0, 2000, "k"))
	for range 2 {
		for range 2 {
			put(t, p, keyed(0, 3000, "other="+strings.Repeat("x", 60_000)))
		}
		if !cleanNow(t, p) {
			t.Fatal("nothing to clean")
		}
	}
	s, err := readAt(p, 0, 1<<20, true, ReadUncommitted)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	if rest, ok := bytes.CutPrefix(content(t, &s), sent); !ok || len(rest) == 0 || batch.View(rest).BaseOffset() != 1 || batch.View(rest).RecordCount() != 1 {
		t.Errorf("the batch is kept: %v; behind it: %.61x", ok, rest)
	}
	if found, ok, err := p.Reader().OffsetForTimestamp(context.Background(), 1000, ReadUncommitted); err != nil || !ok || found.Offset != 0 {
		t.Errorf("lookup: %+v %v %v", found, ok, err)
	}
}

func TestCompactionOfABatchWithManyKeys(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	h := start(t, inMemory(t))
	p := h.partition("c", compacted, func(c *Config) { c.SegmentBytes, c.SegmentMs = 1<<20, 1 })
	b := batch.Builder{Compression: batch.LZ4}
	for n := range limits.CleanerBatchKeys + 1 {
		b.Append(1000, []byte{byte(n % 3)}, []byte("v"))
	}
	put(t, p, build(&b))
	put(t, p, keyed(0, 2000, "next=segment"))
	if !cleanNow(t, p) {
		t.Fatal("nothing to clean")
	}
	if left := everything(t, p, ReadUncommitted); len(left) != 4 || left[0].offset != limits.CleanerBatchKeys-2 {
		t.Errorf("%d records are left, from offset %d", len(left), left[0].offset)
	}
}
