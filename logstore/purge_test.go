package logstore

import "testing"

func TestPurgeTouchesOneTopicID(t *testing.T) {
	t.Parallel()
	h := start(t)
	put(t, h.partition("t"), records("old"))
	if err := h.s.SetAside("t", topicID, 0); err != nil || len(straysOf(t, h, "t")) != 1 {
		t.Fatalf("not set aside: %v", err)
	}
	put(t, h.ensureID("t", otherID), records("new"))
	if err := h.s.Purge("t", topicID, 0); err != nil {
		t.Fatal(err)
	}
	h.crash()
	if dirs, err := h.s.Locate("t", topicID, 1); err != nil || len(dirs) != 0 || h.s.Get("t", 0).LogEndOffset() != 1 {
		t.Errorf("the purged topic is in %v, %v", dirs, err)
	}
}
