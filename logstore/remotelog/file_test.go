package remotelog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"syscall"
	"testing"

	"kaas/internal/crc32c"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
)

func example() (*File, Copies) {
	var epochs checkpoint.Epochs
	epochs.Assign(4, 100)
	epochs.Assign(7, 230)
	return &File{
		TopicID: [16]byte{1, 2, 3}, LogStart: 120,
		Segments: []Segment{
			{BaseOffset: 100, EndOffset: 200, SizeBytes: 5000, MaxTimestampMs: 1_700_000_000_000, MaxTimestampAt: 180, ModifiedMs: 1_700_000_000_500, LastHeaderSum: 0xfedcba98, Locator: "first\x00\xff"},
			{BaseOffset: 200, EndOffset: 250, SizeBytes: 3000, MaxTimestampMs: -1, MaxTimestampAt: 200, ModifiedMs: 1_700_000_060_000, LastHeaderSum: 7, Untimed: true, Locator: "second"},
		},
		Aborted: []index.AbortedTxn{{ProducerID: 9, FirstOffset: 110, LastOffset: 130, LastStableOffset: 131}, {ProducerID: 8, FirstOffset: 190, LastOffset: 210, LastStableOffset: 211}},
	}, Copies{Snapshot: producer.New().Encode(), Epochs: epochs.Encode()}
}

func TestFormat1(t *testing.T) {
	t.Parallel()
	want, wantCopies := example()
	got, copies, err := ReadAll(vfs.OS, "testdata")
	if err != nil || !reflect.DeepEqual(got, want) || !reflect.DeepEqual(copies, wantCopies) {
		t.Fatalf("got %+v and %+v: %v", got, copies, err)
	}
	if s, err := ReadSummary(vfs.OS, "testdata"); err != nil || s != (Summary{want.TopicID, 120, 250, 8000, 2}) {
		t.Errorf("the header is %+v: %v", s, err)
	}
	if stored, err := os.ReadFile(Path("testdata")); err != nil || !bytes.Equal(stored, encode(want, wantCopies)) {
		t.Errorf("the format has changed: %v", err)
	}
}

func TestEveryDamageIsFound(t *testing.T) {
	t.Parallel()
	intact := encode(example())
	for i := range intact {
		flipped := slices.Clone(intact)
		flipped[i] ^= 1 << (i % 8)
		for _, b := range [][]byte{flipped, intact[:i]} {
			if _, _, err := decode(b); !IsLost(err) {
				t.Fatalf("at position %d: %v", i, err)
			}
		}
	}
}

func resum(b []byte) []byte {
	binary.BigEndian.PutUint32(b[headerBytes-4:], crc32c.Sum(b[headerBytes:]))
	binary.BigEndian.PutUint32(b[len(magic):], crc32c.Sum(b[summedFrom:headerBytes]))
	return b
}

func TestNewerFormatIsNotDamage(t *testing.T) {
	t.Parallel()
	b := encode(example())
	b[summedFrom+3]++
	if _, _, err := decode(resum(b)); !errors.Is(err, ErrNewerFormat) || IsLost(err) {
		t.Fatal(err)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(encode(example()))
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) >= headerBytes {
			if file, _, err := decode(resum(slices.Clone(b))); err == nil && file.check() != nil {
				t.Fatal(file.check())
			}
		}
	})
}

func TestWriteRefusesDisorder(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*File){
		"overlap":       func(f *File) { f.Segments[1].BaseOffset-- },
		"empty segment": func(f *File) { f.Segments[1].EndOffset = 200 },
		"markers":       func(f *File) { slices.Reverse(f.Aborted) },
	} {
		f, _ := example()
		if change(f); Write(vfs.OS, testutil.MemoryDir(t), f) == nil {
			t.Errorf("%s: written", name)
		}
	}
}

func TestWriteKeepsTheCopiesOfFilesThatWereDamaged(t *testing.T) {
	t.Parallel()
	dir := testutil.MemoryDir(t)
	f, want := example()
	for _, c := range []Copies{want, {Snapshot: []byte("damaged"), Epochs: []byte("damaged")}} {
		testutil.Must(t, os.WriteFile(layout.SegmentFile(dir, 250, layout.SnapshotSuffix), c.Snapshot, 0o644))
		testutil.Must(t, os.WriteFile(filepath.Join(dir, checkpoint.EpochsName), c.Epochs, 0o644))
		testutil.Must(t, Write(vfs.OS, dir, f.From(205)))
		if got, copies, err := ReadAll(vfs.OS, dir); err != nil || len(got.Segments) != 1 || len(got.Aborted) != 1 || !reflect.DeepEqual(copies, want) {
			t.Fatalf("got %+v and %+v: %v", got, copies, err)
		}
	}
}

// The guard is there whenever the file is, and a full disk is left as it was.
func TestFailureAtEveryOperation(t *testing.T) {
	t.Parallel()
	f, _ := example()
	for step := 1; ; step++ {
		dir, left := testutil.MemoryDir(t), step
		fsys := &vfs.Faulty{FS: vfs.OS, Before: func(vfs.Op) error {
			if left--; left == 0 {
				return syscall.ENOSPC
			}
			return nil
		}}
		err := Write(fsys, dir, f)
		if err == nil {
			err = Write(fsys, dir, f.From(250))
		}
		entries, listErr := vfs.OS.List(dir)
		testutil.Must(t, listErr)
		if len(entries) > 2 || len(entries) > 0 && (err == nil || entries[0].Name != layout.RemoteGuardName) || len(entries) == 2 && entries[1].Name != layout.RemoteName {
			t.Fatalf("step %d leaves %v: %v", step, entries, err)
		}
		if err == nil {
			return
		}
	}
}
