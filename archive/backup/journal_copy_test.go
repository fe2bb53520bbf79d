package backup

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/journal"
)

func TestFollowedJournalStaysOutOfTheHeap(t *testing.T) {
	const halfBytes, entryBytes = 4 << 20, 100_000
	for cacheDir, usable := range map[string]bool{t.TempDir(): true, filepath.Join(t.TempDir(), "absent"): false} {
		dir := testutil.MemoryDir(t)
		j, err := journal.Create(vfs.OS, dir, halfBytes, 1)
		testutil.Must(t, err)
		segment, err := vfs.OS.OpenFile(filepath.Join(dir, "empty.log"), vfs.Create)
		testutil.Must(t, err)
		var logged lockedBuffer
		follower := newJournalFollower(cacheDir, slog.New(slog.NewTextHandler(&logged, nil)))
		content := func(i int64) []byte { return bytes.Repeat([]byte{byte(i)}, entryBytes) }

		before := testutil.LiveHeapBytes()
		for i := range int64(90) {
			if i == 30 || i == 60 { // the second turn overwrites the first half
				j.Turn()
			}
			var block journal.Block
			block.Reset()
			entry := journal.Entry{Topic: "t", TopicID: idOf("t"), Position: i * entryBytes, EndOffset: i + 1}
			copy(block.Add(&entry, entryBytes), content(i))
			testutil.Must(t, j.Write(&block))
			testutil.Must(t, follower.Poll(func(name string) (vfs.File, error) {
				return vfs.OS.OpenFile(filepath.Join(dir, name), vfs.ReadOnly)
			}))
		}
		grown := testutil.LiveHeapBytes() - before
		if warned := strings.Contains(logged.String(), "object.storage.cache.dir"); warned == usable || usable && grown > halfBytes/2 {
			t.Errorf("in %s the heap has grown by %d bytes: %s", cacheDir, grown, &logged)
		}
		got := make([]byte, entryBytes)
		for i := int64(30); i < 90; i++ {
			_, err := follower.Overlay(segment, idOf("t"), 0, 0).ReadAt(got, i*entryBytes)
			if err != nil || !bytes.Equal(got, content(i)) {
				t.Fatalf("entry %d begins with %d: %v", i, got[0], err)
			}
		}
		testutil.Must(t, segment.Close())
		testutil.Must(t, j.Close())
	}
}
