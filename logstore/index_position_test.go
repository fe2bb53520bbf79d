package logstore

import (
	"bytes"
	"testing"

	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
)

// Apache Kafka's index files have no checksums, so only the log can show that an entry is wrong.
func TestIndexEntryInsideTheLastBatchIsNotBelieved(t *testing.T) {
	t.Parallel()
	size := len(records("a"))
	for position := 2*size + 1; position < 3*size; position++ {
		h := start(t, inMemory(t))
		threeBatches := func(c *Config) { c.SegmentBytes = int32(3 * size) }
		p := h.partition("t", threeBatches)
		for _, value := range []string{"a", "b", "c", "d"} {
			put(t, p, records(value))
		}
		read := func(offset int64, maxBytes int) []byte {
			s, err := readAt(p, offset, maxBytes, true, ReadUncommitted)
			if err != nil {
				t.Fatalf("entry at byte %d, offset %d: %v", position, offset, err)
			}
			defer s.Release()
			return bytes.Clone(s.Mem)
		}
		want := read(0, 3*size)
		dir := p.Path()
		h.stop()

		entry := index.OffsetEntry{RelativeOffset: 2, Position: int32(position)}
		name := layout.SegmentFile(dir, 0, layout.IndexSuffix)
		wrong := index.EncodeOffsets([]index.OffsetEntry{entry})
		succeed(t, vfs.WriteFileAtomic(h.o.FS, name, dir, wrong))
		succeed(t, h.o.FS.Remove(layout.SegmentFile(dir, 0, layout.SumsSuffix)))
		h.open()
		p = h.partition("t", threeBatches)
		if got := read(0, 3*size-1); !bytes.Equal(got, want[:2*size]) {
			t.Errorf("entry at byte %d: read %d bytes, want %d", position, len(got), 2*size)
		}
		if got := read(2, size); !bytes.Equal(got, want[2*size:]) {
			t.Errorf("entry at byte %d: the last batch reads as %x", position, got)
		}
		h.stop()
		h.o.FS.(*vfs.Mem).Close()
	}
}
