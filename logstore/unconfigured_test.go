package logstore

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"kaas/internal/base/vfs"
	"kaas/logstore/layout"
)

func TestNoRetentionWithoutAConfiguration(t *testing.T) {
	t.Parallel()
	h := start(t)
	put(t, h.partition("ledger"), records("of 1970"))
	h.restart()
	h.s.applyRetention()
	p := h.s.Get("ledger", 0)
	if c := p.Config(); p.LogStartOffset() != 0 || c.CleanupDelete || c.CleanupCompact {
		t.Fatalf("log start %d with %+v", p.LogStartOffset(), c)
	}
	h.partition("ledger")
	if h.s.applyRetention(); p.LogStartOffset() != 1 {
		t.Errorf("log start %d with a retention of 7 days", p.LogStartOffset())
	}
}

func TestRetentionWritesOneCheckpoint(t *testing.T) {
	t.Parallel()
	var written atomic.Int64
	h := start(t, func(o *Options) {
		o.FS = &vfs.Faulty{FS: memoryVolume(t), Before: func(op vfs.Op) error {
			if op.Kind == vfs.OpRename && strings.Contains(op.Name, layout.RecoveryPointName) {
				written.Add(1)
			}
			return nil
		}}
	})
	for i := range 20 {
		put(t, h.partition(fmt.Sprint("t", i)), records("of 1970"))
	}
	written.Store(0)
	h.s.applyRetention()
	for _, p := range h.s.All() {
		if p.LogStartOffset() != 1 || p.SizeBytes() != 0 {
			t.Errorf("%s starts at %d and has %d bytes", p.Topic, p.LogStartOffset(), p.SizeBytes())
		}
	}
	if written.Load() != 1 {
		t.Errorf("%d checkpoints for 20 partitions", written.Load())
	}
}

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
