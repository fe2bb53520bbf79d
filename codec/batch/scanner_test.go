package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

// withPayload is the header of v before other bytes in a codec.
func withPayload(v View, codec Compression, payload []byte) View {
	out := View(slices.Concat([]byte(v[:HeaderBytes]), payload))
	out.seal(codec, int(v.RecordCount()), v.MaxTimestamp(), -1)
	return out
}

func packed(t testing.TB, codec Compression, plain []byte) []byte {
	t.Helper()
	out, err := compress(nil, plain, codec.Encoding())
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func lz4With(t testing.TB, plain []byte, options ...lz4.Option) []byte {
	t.Helper()
	w, out := lz4.NewWriter(nil), new(sliceWriter)
	w.Reset(out)
	if err := w.Apply(options...); err != nil {
		t.Fatal(err)
	}
	frame, err := out.finish(w, plain)
	if err != nil {
		t.Fatal(err)
	}
	return frame
}

// zstdFrameOf is a frame of before, zeros and behind, in blocks that are stored or repeat one byte.
func zstdFrameOf(windowLog byte, before []byte, zeros int, behind []byte) []byte {
	frame := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3}
	block := func(kind, size int, content []byte) {
		frame = append(append(frame, byte(size<<3|kind), byte(size>>5), byte(size>>13)), content...)
	}
	block(0, len(before), before)
	for ; zeros > 0; zeros -= zstdMaxBlock {
		block(2, min(zeros, zstdMaxBlock), []byte{0})
	}
	block(1, len(behind), behind)
	return frame
}

// zeros is a batch of one record whose value is so many zeros.
func zeros(t testing.TB, windowLog byte, valueBytes int) View {
	fields := binary.AppendVarint([]byte{0, 0, 0, 2, 'k'}, int64(valueBytes))
	before := append(binary.AppendVarint(nil, int64(len(fields)+valueBytes+1)), fields...)
	return withPayload(sample(t, None, 1), Zstd, zstdFrameOf(windowLog, before, valueBytes, []byte{0}))
}

// TestFrames: a frame is taken if Kafka's Java consumer reads it. e2e sends the same kinds to Kafka.
func TestFrames(t *testing.T) {
	t.Parallel()
	v := sample(t, None, 700)
	plain := []byte(v[HeaderBytes:])
	a, b := plain[:100], plain[100:]
	gz, framed, frame := packed(t, Gzip, plain), packed(t, Snappy, plain), packed(t, LZ4, plain)
	summed := lz4With(t, plain, lz4.BlockChecksumOption(true), lz4.ChecksumOption(false))
	lz4Header := func(flags, size byte) []byte {
		return slices.Concat(frame[:4], []byte{flags, size, byte(xxh32([]byte{flags, size}) >> 8)}, frame[7:])
	}
	changed := func(b []byte, at int) []byte {
		b = slices.Clone(b)
		b[at] ^= 1
		return b
	}
	skippable := []byte{0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 0}
	for _, c := range []struct {
		name    string
		codec   Compression
		payload []byte
		good    bool
	}{
		{"two members", Gzip, append(packed(t, Gzip, a), packed(t, Gzip, b)...), true},
		{"bytes behind the member", Gzip, append(slices.Clone(gz), make([]byte, 20)...), true},
		{"wrong checksum", Gzip, changed(gz, len(gz)-8), false},
		{"no trailer", Gzip, gz[:len(gz)-8], false},
		{"two streams", Snappy, append(packed(t, Snappy, a), packed(t, Snappy, b)...), true},
		{"three bytes behind the blocks", Snappy, append(slices.Clone(framed), 0, 0, 0), true},
		{"a length behind the blocks", Snappy, append(slices.Clone(framed), 0, 0, 0, 9), false},
		{"cut short", Snappy, framed[:len(framed)-1], false},
		//lint:ignore SA1019 the test needs a block that is S2 and not Snappy
		{"S2", Snappy, s2.EncodeBetter(nil, plain), false},
		{"4 MiB blocks, content size and checksum", LZ4, lz4With(t, plain, lz4.SizeOption(uint64(len(plain)))), true},
		{"block checksums", LZ4, summed, true},
		{"wrong block checksum", LZ4, changed(summed, len(summed)-5), false},
		{"wrong header checksum", LZ4, changed(frame, 6), false},
		{"256 KiB blocks", LZ4, lz4Header(0x60, 0x50), true},
		{"dependent blocks", LZ4, lz4Header(0x40, 0x40), false},
		{"dictionary", LZ4, lz4Header(0x61, 0x40), false},
		{"version 2", LZ4, lz4Header(0xa0, 0x40), false},
		{"block size code 3", LZ4, lz4Header(0x60, 0x30), false},
		{"no content checksum", LZ4, lz4Header(0x64, 0x40), false},
		{"no end mark", LZ4, frame[:len(frame)-4], false},
		{"legacy", LZ4, lz4With(t, plain, lz4.LegacyOption(true)), false},
		{"two frames", LZ4, append(packed(t, LZ4, a), packed(t, LZ4, b)...), false},
		{"two frames and a skippable one", Zstd, slices.Concat(packed(t, Zstd, a), skippable, packed(t, Zstd, b)), true},
		{"window of 128 MiB", Zstd, zstdFrameOf(27, a, 0, b), true},
		{"window of 256 MiB", Zstd, zstdFrameOf(28, a, 0, b), false},
		{"a byte behind the frame", Zstd, append(packed(t, Zstd, plain), 0), false},
		{"cut short", Zstd, packed(t, Zstd, plain)[:200], false},
		{"no bytes", Gzip, nil, false}, {"no bytes", Snappy, nil, false}, {"no bytes", LZ4, nil, false}, {"no bytes", Zstd, nil, false},
	} {
		sum, err := withPayload(v, c.codec, c.payload).Summarize(Bounds{})
		if c.good && (err != nil || sum != Summary{1000, 1699, false}) || !c.good && !errors.Is(err, ErrCorrupt) {
			t.Errorf("codec %d, %s: %+v, %v", c.codec, c.name, sum, err)
		}
	}
}

// randomBatch has records of all shapes, some larger than a chunk of any codec.
func randomBatch(t testing.TB, random *rand.Rand, codec Compression, sizes ...int) View {
	field := func() []byte {
		n := sizes[random.IntN(len(sizes))]
		if n < 0 {
			return nil
		}
		return bytes.Repeat([]byte{byte(random.IntN(4))}, n)
	}
	b := Builder{Compression: codec}
	for range 1 + random.IntN(12) {
		var headers []Header
		for range random.IntN(3) {
			headers = append(headers, Header{append([]byte{}, field()...), field()})
		}
		b.Append([]int64{-1, 0, 1000, 1001, 90_000, 1 << 40}[random.IntN(6)], field(), field(), headers...)
	}
	out, err := b.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// mustAgree checks that the fast path of Summarize, Scanner and both iterators find the same in a batch.
func mustAgree(t *testing.T, v View) (sound bool) {
	t.Helper()
	mustInspectAlike(t, v)
	bounds := Bounds{MaxBytes: testBound}
	got, gotErr := v.Summarize(bounds)
	want := Summary{MinTimestampMs: math.MaxInt64, MaxTimestampMs: NoTimestamp}
	var s Scanner
	var keys bytes.Buffer
	var records []Record
	s.Open(v, bounds)
	for s.Keys = &keys; s.Next(); keys.Reset() {
		want.addTimestamp(s.TimestampMs)
		want.NullKeys = want.NullKeys || s.KeyBytes < 0
		records = append(records, Record{Offset: s.Offset, TimestampMs: s.TimestampMs, Key: bytes.Clone(keys.Bytes())})
	}
	s.Close()
	if (gotErr == nil) != (s.Err() == nil) || gotErr == nil && got != want {
		t.Fatalf("Summarize: %+v, %v; Scanner: %+v, %v; batch %.400x", got, gotErr, want, s.Err(), []byte(v))
	}
	if gotErr != nil {
		return false
	}
	whole, err := v.Records(testBound)
	if err != nil {
		t.Fatal(err)
	}
	for _, it := range []*Iterator{whole, v.Stream(bounds)} {
		for _, want := range records {
			if r := it.Record(); !it.Next() || r.Offset != want.Offset || r.TimestampMs != want.TimestampMs || !bytes.Equal(r.Key, want.Key) {
				t.Fatalf("the iterator differs at offset %d: %v; batch %.400x", want.Offset, it.Err(), []byte(v))
			}
		}
		if it.Next() || it.Err() != nil {
			t.Fatalf("the iterator does not end: %v", it.Err())
		}
		it.Close()
	}
	return true
}

func TestReadersAgree(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 50 {
		if !mustAgree(t, randomBatch(t, random, Compression(i%5), -1, 0, 1, 70, 9000, 70_000)) {
			t.Fatalf("batch %d is refused", i)
		}
	}
	refused := 0
	for range 20_000 {
		v := randomBatch(t, random, None, -1, 0, 1, 2, 70)
		v[HeaderBytes+random.IntN(len(v)-HeaderBytes)] = []byte{0, 1, 2, 3, 0x80, 0xff, byte(random.Uint32())}[random.IntN(7)]
		if !mustAgree(t, v) {
			refused++
		}
	}
	if refused < 2000 {
		t.Errorf("only %d damaged batches were refused", refused)
	}
}

func FuzzSummarize(f *testing.F) {
	for codec := None; codec <= Zstd; codec++ {
		f.Add([]byte(randomBatch(f, rand.New(rand.NewPCG(uint64(codec), 0)), codec, -1, 0, 3, 70)))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) >= HeaderBytes && View(data).RecordCount() >= 0 {
			mustAgree(t, data)
			// A mutation of compressed bytes seldom gets past the codec's own checks.
			if v := View(data); v.Compression() == None {
				codec := Gzip + Compression(v.CRC()%4)
				mustAgree(t, withPayload(v, codec, packed(t, codec, data[HeaderBytes:])))
			}
		}
	})
}

// Records that are more than one chunk of the writer are the same after a rewrite in every codec.
func TestRewriteStreams(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	var all, odd Builder
	for i := range 9 {
		value := bytes.Repeat([]byte{byte(i)}, 600_000)
		all.Append(5000+int64(i), []byte{byte(i)}, value)
		if i%2 == 1 {
			odd.AppendAt(int32(i), 5000+int64(i), []byte{byte(i)}, value)
		}
	}
	source, _ := all.Build(nil) // only compression can fail
	want, _ := odd.Build(nil)
	for codec := None; codec <= Zstd; codec++ {
		// With the time of the first kept record as the horizon, the deltas are those of a batch that was built so.
		out, err := View(source).Rewrite(nil, Rewrite{Encoding: codec.Encoding(), Keep: func(i int) bool { return i%2 == 1 }, SetHorizon: true, HorizonMs: 5001})
		if err != nil {
			t.Fatal(err)
		}
		v := View(out)
		if horizon, ok := v.DeleteHorizonMs(); v.Validate() != nil || !ok || horizon != 5001 || v.RecordCount() != 4 || v.MaxTimestamp() != 5007 || v.LastOffsetDelta() != 8 {
			t.Errorf("codec %d: header %x", codec, out[:HeaderBytes])
		}
		if !bytes.Equal(plainRecords(t, v), want[HeaderBytes:]) {
			t.Errorf("codec %d: other records", codec)
		}
		if _, err := View(source).Rewrite(nil, Rewrite{Encoding: codec.Encoding(), MaxBytes: 200}); !errors.Is(err, ErrOutputTooLarge) {
			t.Errorf("codec %d, at most 200 bytes: %v", codec, err)
		}
	}
}

func TestBudgetOfAnEventLoop(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	plain := sample(t, None, 3000)
	batches := []View{withPayload(plain, LZ4, lz4With(t, plain[HeaderBytes:])), withPayload(plain, Snappy, s2.EncodeSnappy(nil, plain[HeaderBytes:]))}
	for codec := Gzip; codec <= Zstd; codec++ {
		batches = append(batches, sample(t, codec, 3000))
	}
	for i, v := range batches {
		size := len(plain) - HeaderBytes
		for _, c := range []struct {
			budget Budget
			want   error
		}{{Budget{size - 1, true}, ErrOverBudget}, {Budget{0, true}, ErrOverBudget}, {Budget{size, true}, nil}, {Budget{1, false}, nil}} {
			budget := c.budget
			if _, err := v.Summarize(Bounds{Budget: &budget}); !errors.Is(err, c.want) || err == nil && budget.LeftBytes != c.budget.LeftBytes-size {
				t.Errorf("batch %d of %d bytes with %+v: %v, %d are left", i, size, c.budget, err, budget.LeftBytes)
			}
		}
	}
}

// A reader from the pool may or may not have a buffer, so this test makes its own.
func TestUsedUpBudgetWithANewReader(t *testing.T) {
	t.Parallel()
	for codec := Gzip; codec <= Zstd; codec++ {
		for _, leftBytes := range []int{-1, 0, 1} {
			r := &reader{codec: codec, src: sample(t, codec, 50)[HeaderBytes:]}
			r.bounds = Bounds{MaxBytes: 1 << 20, Budget: &Budget{leftBytes, true}}
			if _, err := r.next(); !errors.Is(err, ErrOverBudget) {
				t.Errorf("codec %d with %d bytes left: %v", codec, leftBytes, err)
			}
			r.close()
		}
	}
}

// Not parallel: it counts what the process allocates.
func TestLargeRecordsTakeLittleMemory(t *testing.T) {
	testutil.SkipIfShort(t)
	const mib = 1 << 20
	summarize := func(b Bounds) func(View) error {
		return func(v View) error { _, err := v.Summarize(b); return err }
	}
	rewrite := func(codec Compression) func(View) error {
		return func(v View) error {
			_, err := v.Rewrite(nil, Rewrite{Encoding: codec.Encoding(), MaxBytes: mib})
			return err
		}
	}
	stream := func(v View) error {
		it := v.Stream(Bounds{})
		defer it.Close()
		it.Next()
		return it.Err()
	}
	claimed := append(binary.AppendUvarint(nil, 40*mib), make([]byte, 2*mib)...)
	for _, c := range []struct {
		name    string
		v       View
		do      func(View) error
		want    error
		mostMiB uint64
	}{
		{"validation", zeros(t, 21, 250_000_000), summarize(Bounds{}), nil, 4},
		{"a large window for little content", zeros(t, 27, 1000), summarize(Bounds{}), nil, 1},
		{"a large window that is filled", zeros(t, 27, 100*mib), summarize(Bounds{}), nil, 34},
		{"the same on an event loop", zeros(t, 27, 100*mib), summarize(Bounds{Budget: &Budget{256 << 10, true}}), ErrOverBudget, 2},
		{"beyond the limit", zeros(t, 21, limits.DecompressedBatchBytes), summarize(Bounds{}), ErrTooLarge, 4},
		{"beyond the limit for a record", zeros(t, 21, 250_000_000), summarize(Bounds{MaxRecordBytes: mib}), ErrRecordTooLarge, 4},
		{"a large snappy block", withPayload(sample(t, None, 1), Snappy, claimed), summarize(Bounds{}), ErrTooLarge, 1},
		{"a rewrite", zeros(t, 21, 50*mib), rewrite(Zstd), nil, 24},
		{"a rewrite without compression", zeros(t, 21, 250_000_000), rewrite(None), ErrOutputTooLarge, 12},
		{"a coordinator's load", zeros(t, 21, 250_000_000), stream, ErrTooLarge, 4},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := c.do(c.v)
		runtime.ReadMemStats(&after)
		if took := (after.TotalAlloc - before.TotalAlloc) / mib; !errors.Is(err, c.want) || took > c.mostMiB {
			t.Errorf("%s: %v and %d MiB, want %v and at most %d MiB", c.name, err, took, c.want, c.mostMiB)
		}
	}
}

// A match beyond the window that the decoder was given is refused, never decoded to other bytes.
func TestZstdMatchBeyondTheNarrowedWindow(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	piece := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(piece) // it never fails
	var b Builder
	b.Append(1, piece, make([]byte, limits.DecompressLargeBytes), Header{piece, nil})
	plain, _ := b.Build(nil) // only compression can fail
	w, err := zstd.NewWriter(nil, zstd.WithWindowSize(2*limits.DecompressLargeBytes), zstd.WithEncoderLevel(zstd.SpeedBetterCompression), zstd.WithEncoderCRC(false))
	if err != nil {
		t.Fatal(err)
	}
	frame := w.EncodeAll(plain[HeaderBytes:], nil)
	if len(frame) > 3*len(piece)/2 {
		t.Fatalf("the encoder did not find the match: %d bytes", len(frame))
	}
	if _, err := withPayload(plain, Zstd, frame).Summarize(Bounds{}); !errors.Is(err, ErrTooLarge) {
		t.Errorf("%v", err)
	}
}
