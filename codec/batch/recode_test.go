package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"kaas/internal/testkit/testutil"
)

// plainRecords are the records of a batch as they stand in it, decompressed.
func plainRecords(t testing.TB, v View) []byte {
	t.Helper()
	if v.Compression() == None {
		return v[HeaderBytes:]
	}
	plain, err := decompress(nil, v[HeaderBytes:], v.Compression(), testBound)
	if err != nil {
		t.Fatal(err)
	}
	return plain
}

func TestRecodeKeepsAllButTheCodec(t *testing.T) {
	t.Parallel()
	for source := None; source <= Zstd; source++ {
		b := Builder{Compression: source, Transactional: true, HasProducer: true, ProducerID: 7, ProducerEpoch: 3, BaseSequence: 41}
		for i := range 300 {
			b.Append(1000-int64(i), nil, bytes.Repeat([]byte{byte(i)}, 70), Header{Key: []byte("h")})
		}
		sent, err := b.Build(nil)
		if err != nil {
			t.Fatal(err)
		}
		before := slices.Clone(sent)
		for target := None; target <= Zstd; target++ {
			out, err := View(sent).recode([]byte("before"), target.Encoding(), testBound)
			if err != nil {
				t.Fatalf("%d to %d: %v", source, target, err)
			}
			if !bytes.HasPrefix(out, []byte("before")) || !bytes.Equal(sent, before) {
				t.Fatalf("%d to %d: what stood there before, or the batch itself, was changed", source, target)
			}
			got, rest, err := Next(out[len("before"):])
			if err != nil || len(rest) > 0 || got.Validate() != nil || got.Compression() != target {
				t.Fatalf("%d to %d: %v, %d bytes behind it, %v, codec %d", source, target, err, len(rest), got.Validate(), got.Compression())
			}
			if !bytes.Equal(plainRecords(t, got), plainRecords(t, View(sent))) {
				t.Fatalf("%d to %d: other records", source, target)
			}
			// But for length, CRC and codec the header is the same.
			header := slices.Clone(got[:HeaderBytes])
			copy(header[lengthAt:leaderEpochAt], sent[lengthAt:leaderEpochAt])
			copy(header[crcAt:attributesAt], sent[crcAt:attributesAt])
			header[attributesAt+1] = header[attributesAt+1]&^compressionMask | byte(source)
			if !bytes.Equal(header, sent[:HeaderBytes]) {
				t.Fatalf("%d to %d: the header is %x, was %x", source, target, header, sent[:HeaderBytes])
			}
		}
	}
}

// A header that lies about its largest timestamp is told the truth, as in Kafka.
func TestRecodeTellsTheLargestTimestamp(t *testing.T) {
	t.Parallel()
	v := sample(t, None, 3)
	v.SetMaxTimestamp(5)
	out, err := v.recode(nil, Gzip.Encoding(), testBound)
	if err != nil || View(out).MaxTimestamp() != 1002 {
		t.Fatalf("%d, %v", View(out).MaxTimestamp(), err)
	}
}

func TestRecodeAtEachLevel(t *testing.T) {
	t.Parallel()
	v := sample(t, None, 500)
	sizes := map[Compression]map[int]int{}
	for codec, levels := range map[Compression][]int{Gzip: {-1, 1, 6, 9, 100}, LZ4: {1, 3, 9, 12, 17, 100}, Zstd: {-131072, -5, 1, 3, 9, 22, 100}} {
		sizes[codec] = map[int]int{}
		for _, level := range levels {
			out, err := v.recode(nil, Encoding{codec, level}, testBound)
			if err != nil || !bytes.Equal(plainRecords(t, out), v[HeaderBytes:]) {
				t.Fatalf("codec %d, level %d: %v", codec, level, err)
			}
			sizes[codec][level] = len(out)
		}
	}
	if sizes[Gzip][9] >= sizes[Gzip][1] || sizes[LZ4][17] >= sizes[LZ4][9] || sizes[Zstd][22] > sizes[Zstd][1] {
		t.Errorf("higher levels make no difference: %v", sizes)
	}
}

func TestRecodeRefuses(t *testing.T) {
	t.Parallel()
	compressed := sample(t, Gzip, 500)
	if _, err := compressed.recode(nil, None.Encoding(), 1000); !errors.Is(err, ErrTooLarge) {
		t.Errorf("more than the bound: %v", err)
	}
	more := slices.Clone(compressed)
	binary.BigEndian.PutUint32(more[recordCountAt:], 501)
	less := slices.Clone(compressed)
	binary.BigEndian.PutUint32(less[recordCountAt:], 499)
	for name, bad := range map[string]View{
		"a payload that ends early": compressed[:len(compressed)-20], "a payload that is no gzip": append(slices.Clone(compressed[:HeaderBytes]), "no gzip"...),
		"more records than there are": more, "fewer records than there are": less,
	} {
		if out, err := bad.recode(nil, Zstd.Encoding(), testBound); err == nil {
			t.Errorf("%s: %d bytes", name, len(out))
		}
	}
}

func TestVerbatimEqualsTheWalkOverTheRecords(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	for _, records := range []int{1, 500, 60_000} {
		for source := None; source <= Zstd; source++ {
			v := sample(t, source, records)
			if records > 500 && len(plainRecords(t, v)) <= writerChunkBytes {
				t.Fatal("the largest batch does not reach the streaming compressors")
			}
			for _, target := range []Compression{None, Snappy, LZ4, Zstd} {
				if records > 500 && source != None && target != LZ4 {
					continue
				}
				walked, err := v.Rewrite(nil, Rewrite{Encoding: target.Encoding()})
				if err != nil {
					t.Fatal(err)
				}
				copied, err := v.recode(nil, target.Encoding(), 64<<20)
				if err != nil {
					t.Fatal(err)
				}
				// Compressed bytes may depend on where the pieces end, and the length and CRC with them.
				if !bytes.Equal(copied[attributesAt:HeaderBytes], walked[attributesAt:HeaderBytes]) ||
					!View(copied).VerifyCRC() || !bytes.Equal(plainRecords(t, copied), plainRecords(t, walked)) {
					t.Errorf("%d records from codec %d to %d differ", records, source, target)
				}
			}
		}
	}
}

func TestWriterCompressesOnePieceInPlace(t *testing.T) {
	t.Parallel()
	w := openWriter(nil, LZ4.Encoding())
	defer w.close()
	if _, err := w.finish(sample(t, None, 500)[HeaderBytes:]); err != nil || len(w.plain) > 0 {
		t.Errorf("%d bytes were copied: %v", len(w.plain), err)
	}
}

// recode checks a batch and rewrites all of its records, as a produce to a topic with a codec does.
func (v View) recode(dst []byte, e Encoding, maxBytes int) ([]byte, error) {
	bounds := Bounds{MaxBytes: max(maxBytes, 1)}
	sum, err := v.Summarize(bounds)
	if err != nil {
		return nil, err
	}
	return v.Rewrite(dst, Rewrite{Encoding: e, Bounds: bounds, Verbatim: true, MaxTimestampMs: sum.MaxTimestampMs})
}
