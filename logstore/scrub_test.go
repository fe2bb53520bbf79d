package logstore

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
)

func TestScrubFindsDamageInClosedSegments(t *testing.T) {
	t.Parallel()
	dir, logged := t.TempDir(), new(bytes.Buffer)
	s, err := Open(t.Context(), Options{Dirs: []string{dir}, JournalBytes: -1, Logger: slog.New(slog.NewTextHandler(logged, &slog.HandlerOptions{Level: slog.LevelError}))})
	testutil.Must(t, err)
	config := DefaultConfig()
	config.SegmentBytes, config.RetentionMs = 1000, -1
	p, err := s.Ensure("t", [16]byte{1}, 0, config)
	testutil.Must(t, err)
	one := records(strings.Repeat("x", 400))
	for range 6 {
		await(t, p, put(t, p, bytes.Clone(one)).LastOffset+1)
	}
	s.Scrub(t.Context(), 0, 1)
	s.Scrub(t.Context(), time.Hour, 0)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.Scrub(ctx, time.Millisecond, 1<<30)
	}()
	counters := s.Counters()
	testutil.Await(t, "two passes", func() bool { return counters.ScrubPasses.Load() >= 2 })
	if damaged, read := counters.ScrubDamagedSegments.Load(), counters.ScrubReadBytes.Load(); damaged != 0 || read < 4*int64(len(one)) {
		t.Errorf("an intact log: %d damaged segments, %d bytes read", damaged, read)
	}
	name := layout.SegmentFile(filepath.Join(dir, "t-0"), 2, layout.LogSuffix)
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	testutil.Must(t, err)
	_, err = f.WriteAt([]byte("y"), int64(len(one))+200)
	testutil.Must(t, err)
	testutil.Must(t, f.Close())
	testutil.Await(t, "the damage", func() bool { return counters.ScrubDamagedSegments.Load() == 1 })
	_, err = p.DeleteRecords(4)
	testutil.Must(t, err)
	testutil.Must(t, s.Delete("t", 0))
	testutil.Await(t, "the end of the alarm", func() bool { return counters.ScrubDamagedSegments.Load() == 0 })
	cancel()
	<-done
	testutil.Must(t, s.Close(t.Context()))
	if text := logged.String(); !strings.Contains(text, name) || !strings.Contains(text, "offset=3") {
		t.Errorf("the log does not name file and offset: %s", text)
	}
}
