//go:build linux

package filestore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func TestOldVersionsOfALargeResourceAreDropped(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	s := openStore(t, testutil.MemoryDir(t))
	user := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser}
	user.Metadata.Name = "large"
	write := s.Create
	for i := range 90 {
		user.Spec.UserName = fmt.Sprint(strings.Repeat("x", 60<<10), i)
		_, err := write(t.Context(), user)
		testutil.Must(t, err)
		write = s.Update
	}
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.index.journal.size > resourceJournalSlackBytes || len(s.history.Events) > 70 {
		t.Errorf("the journal has %d bytes, and the history %d versions", s.index.journal.size, len(s.history.Events))
	}
	if last := s.first + uint64(len(s.history.Events)) - 1; last != s.revision {
		t.Errorf("the history ends at revision %d, want %d", last, s.revision)
	}
}

func TestNewResourceIsYoungerAfterTheClockWasSetBack(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s := &Store{created: creationClock{now: func() time.Time { return now }}}
	first := s.newResource(meta.NewKafkaTopic("z"))
	now = now.Add(-time.Hour)
	if meta.CompareAge(first, s.newResource(meta.NewKafkaTopic("a"))) >= 0 {
		t.Error("the new resource counts as older")
	}
}
