package logfile

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"syscall"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

func batchAt(t *testing.T, offset int64, value []byte) []byte {
	b := batch.Builder{BaseOffset: offset}
	b.Append(1, nil, value)
	built, err := b.Build(nil)
	testutil.Must(t, err)
	return built
}

// badSector fails each read that touches a position.
type badSector struct {
	io.ReaderAt
	position int64
}

func (b badSector) ReadAt(p []byte, at int64) (int, error) {
	if at <= b.position && b.position < at+int64(len(p)) {
		return 0, syscall.EIO
	}
	return b.ReaderAt.ReadAt(p, at)
}

func TestWalk(t *testing.T) {
	// The second batch is larger than the buffer, and its value holds a batch. Compaction has left offsets unused.
	first, last := batchAt(t, 0, []byte("a")), batchAt(t, 9, []byte("b"))
	log := slices.Concat(first, batchAt(t, 5, append(batchAt(t, 6, nil), make([]byte, 3*limits.ScanBufferBytes)...)), last)
	for name, c := range map[string]struct {
		flip, unreadable int
		want             string
	}{
		"intact":     {-1, -1, "0;5;9;"},
		"value":      {limits.ScanBufferBytes, -1, "0;damage 1-9;9;"},
		"bad sector": {-1, len(first) + limits.ScanBufferBytes, "0;5;9;"}, // it held zeros, and the checksum proves it
		"length":     {8, -1, "0length or magic;5;9;"},
		"offset":     {len(first), -1, "0;damage 1-9;9;"},
	} {
		content, got := bytes.Clone(log), ""
		if c.flip >= 0 {
			content[c.flip] ^= 0x20
		}
		var w Walker
		_, err := w.Walk(Segment{badSector{bytes.NewReader(content), int64(c.unreadable)}, int64(len(content)), 0, 10},
			func(b Batch) { got += fmt.Sprintf("%d%s;", b.Header.BaseOffset(), b.Corrected) },
			func(d Damage) { got += fmt.Sprintf("damage %d-%d;", d.FromOffset, d.ToOffset) })
		if err != nil || got != c.want || len(w.buffer) != limits.ScanBufferBytes {
			t.Errorf("%s: %q, want %q; %v; a buffer of %d bytes", name, got, c.want, err, len(w.buffer))
		}
	}
}
