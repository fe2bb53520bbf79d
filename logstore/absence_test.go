package logstore

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/vfs"
	"kaas/logstore/volume"
)

// A manifest that is applied again after a purge may ask for the old id.
func TestPurgeDoesNotCountForANewTopicWithTheSameID(t *testing.T) {
	h := start(t, inMemory(t))
	notes := h.s.absences()
	succeed(t, notes.Volume.MakeDir(notes.Dir))
	isPurged := func(want bool) {
		t.Helper()
		if purged, err := notes.Purged(topicID); purged != want || err != nil {
			t.Fatalf("purged is %v, %v; want %v", purged, err, want)
		}
	}
	h.partition("t")
	succeed(t, h.s.Purge("t", topicID, 0))
	isPurged(true)
	h.partition("t")
	isPurged(false)
}

// Without its note, the backup would replace its copy of the lost records by the placeholder.
func TestLossIsNotServedUntilItIsNoted(t *testing.T) {
	for name, l := range map[string]loss{"first segment": filesGone(0, 5, "*00.*"), "middle segment": middleSegmentGone, "last segment": lastSegmentGone, "directory": directoryGone} {
		t.Run(name, func(t *testing.T) {
			m := memoryVolume(t)
			h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, m })
			dir, notes := l.fill(t, h), h.s.absences()
			h.stop()
			l.do(t, m, dir)
			obstacle := filepath.Dir(notes.LostPath(volume.AbsentLog{}, volume.AbsentRange{}))
			succeed(t, notes.Volume.MakeDir(notes.Dir))
			succeed(t, vfs.WriteFileAtomic(m, obstacle, notes.Dir, nil))
			h.open()
			if _, err := h.s.Ensure("t", topicID, 0, DefaultConfig()); err == nil || !strings.Contains(err.Error(), "note") {
				t.Fatalf("the partition opens with %v, although its loss is not noted", err)
			}
			h.stop()
			succeed(t, m.Remove(obstacle))
			h.open()
			h.partition("t")
			lost, err := notes.Lost()
			if got, want := lost[volume.AbsentLog{TopicID: topicID}], []volume.AbsentRange{{From: l.from, To: l.to}}; err != nil || !slices.Equal(got, want) {
				t.Errorf("noted as lost: %v, %v; want %v", got, err, want)
			}
		})
	}
}
