package bucket

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"kaas/internal/testkit/testutil"
)

func sourceOf(base int64, log []byte) SegmentSource {
	return SegmentSource{Base: base, SizeBytes: int64(len(log)), Log: bytes.NewReader(log)}
}

func TestBlocksHoldWholeBatches(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	// Compaction has left gaps before the first batch and before the last, which is larger than a block.
	log := slices.Concat(logOf(104, 3<<20, 5, 9, 9), logOf(120, 9<<20, -1))
	s := must(w.claim(w.place()).PutSegment(ctx, sourceOf(100, log)))
	if s.End != 122 || !s.Untimed || s.MaxTimestampMs != 9 || s.MaxTimestampOffset != 107 || !bytes.HasPrefix(log[s.LastAt:], s.LastHeader[:]) {
		t.Fatalf("%+v", s)
	}
	testutil.Must(t, w.whole(w.cutOf(s)))
	l, _ := s.Locator()
	stored := l.Bytes()
	table := must(ReadTable(ctx, w, must(ParseLocator(stored[:]))))
	var read bytes.Buffer
	var described [][2]int64
	for _, b := range table.Blocks {
		testutil.Must(t, ReadBlock(ctx, w, l, b, &read))
		described = append(described, [2]int64{b.FirstOffset, b.MaxTimestampMs})
	}
	if !bytes.Equal(read.Bytes(), log) || !slices.Equal(described, [][2]int64{{100, 9}, {108, 9}, {110, -1}}) {
		t.Fatal(described)
	}
	for offset, want := range map[int64]int{0: 0, 100: 0, 107: 0, 108: 1, 115: 2, 200: 2} {
		if got := table.Find(offset); got != want {
			t.Errorf("offset %d is in block %d, want %d", offset, got, want)
		}
	}
	if _, err := ParseLocator(stored[1:]); err == nil {
		t.Error("a short locator was accepted")
	}
}

func TestEmptySegment(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	writer := w.claim(w.place())
	s := must(writer.PutSegment(ctx, sourceOf(5, nil)))
	testutil.Must(t, writer.Commit(ctx, w.cutOf(s)))
	w.expect(newest, writer.Cut())
	l, _ := s.Locator()
	if aborted, snapshot, err := ReadTrailer(ctx, w, l); len(aborted)+len(snapshot) > 0 || err != nil {
		t.Fatal(aborted, snapshot, err)
	}
}

func TestInvalidLogIsNotUploaded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	writer, log := w.claim(w.place()), logOf(10, 3, 1, 2)
	flipped := slices.Clone(log)
	flipped[len(log)-1] ^= 1
	short := sourceOf(10, log[:len(log)/2])
	short.SizeBytes = int64(len(log))
	for _, src := range []SegmentSource{sourceOf(10, flipped), sourceOf(10, log[:len(log)-1]), sourceOf(11, log), sourceOf(10, slices.Concat(log, log)), short} {
		_, err := writer.PutSegment(ctx, src)
		wantError(t, err, ErrInvalidLog, "damaged batch at byte")
	}
	if keys := w.keys("segments/"); keys != nil {
		t.Fatal(keys)
	}
}

func TestEveryDamagedByteOfASegmentObjectIsSeen(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	l, _ := must(w.claim(w.place()).PutSegment(ctx, sampleSource)).Locator()
	content, block := w.content(l.Object.Key()), must(ReadTable(ctx, w, l)).Blocks[0]
	for i := range content {
		flipped := slices.Clone(content)
		flipped[i] ^= 0x10
		for _, spoiled := range [][]byte{flipped, content[:i]} {
			w.overwrite(l.Object.Key(), spoiled)
			_, _, err := ReadTrailer(ctx, w, l)
			if i < int(l.SizeBytes) {
				err = ReadBlock(ctx, w, l, block, io.Discard)
			}
			wantError(t, err, ErrDamaged, l.Object.Key())
		}
	}
}
