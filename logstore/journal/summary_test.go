package journal

import (
	"bytes"
	"os"
	"reflect"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// The file was put together from docs/dev/formats/journal.md, without this package.
func TestSummariesOfFormat1(t *testing.T) {
	t.Parallel()
	stored, err := os.ReadFile("testdata/summaries-1")
	testutil.Must(t, err)
	want := &Summary{
		SummaryBounds: SummaryBounds{TopicID: [16]byte{1}, Partition: 2, BaseOffset: 100, EndOffset: 150,
			SizeBytes: 4096, IndexedFrom: 110, SyncedOffset: 120},
		Topic:   "orders",
		Offsets: []byte("o"), Times: []byte("ti"), Aborted: []byte{}, Producers: []byte("p"), Epochs: []byte("e"),
	}
	mem := vfs.NewMem()
	testutil.Must(t, mem.MkdirAll("/data"))
	testutil.Must(t, WriteSummaries(mem, "/data", 7, 9, [][]byte{want.Encode()}))
	written, err := vfs.ReadFile(mem, "/data/"+SummariesName, Alignment)
	if err != nil || !bytes.Equal(written, stored) {
		t.Fatalf("wrote %x (%v), want %x", written, err, stored)
	}
	c := &Contents{fs: mem, dir: "/data", newest: chain{id: 7, last: 9}}
	if got, err := c.ReadSummaries(); err != nil || !reflect.DeepEqual(got, []*Summary{want}) {
		t.Errorf("read %+v (%v), want %+v", got, err, want)
	}
}
