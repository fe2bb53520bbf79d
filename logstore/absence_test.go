package logstore

import "testing"

// A manifest that is applied again after a purge may ask for the old id.
func TestPurgeDoesNotCountForANewTopicWithTheSameID(t *testing.T) {
	h := start(t, inMemory)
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
