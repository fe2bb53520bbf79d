package mirror_test

import (
	"path/filepath"
	"testing"

	"kaas/codec/offsetgap"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/recovery"
	"kaas/mirror/report"
)

func TestPlannedPromotionKeepsAGapThatTheSourceHasNotPassed(t *testing.T) {
	for name, copiedBefore := range map[string]bool{"new copy": false, "running copy": true} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.source.create("idle", 1)
			p.source.create("empty", 1)
			p.source.create("passed", 1)
			p.source.produce("idle", 0, "a", "b")
			p.source.produce("passed", 0, "a", "b")
			if copiedBefore {
				p.startCopy()
				p.awaitEqual("idle", 0)
				p.cut()
			}
			must(t, p.source.Close())
			p.restoreSource()
			p.resumeSource()
			if !copiedBefore {
				p.startCopy()
			}
			p.source.create("later", 1)
			wantGap := map[string]bool{"idle": true, "empty": true, "passed": false, "later": false}
			for topic := range wantGap {
				p.awaitEqual(topic, 0)
				p.copy.awaitState(topic, 0, report.Following, "")
			}
			p.source.produce("passed", 0, "behind the gap")
			p.awaitEqual("passed", 0)

			p.cut() // the source cannot be asked again
			must(t, p.copy.Restart(t.Context()))
			for topic, gap := range wantGap {
				end := p.copy.promote(topic).PromotedAt
				p.copy.produce(topic, 0, "new")
				got := p.copy.listOffset(topic, 0, -1).Offset - 1
				if gap && !offsetgap.MayFollow(got) || !gap && got != end {
					t.Errorf("%s was promoted at %d, and goes on at %d; want a gap: %t", topic, end, got, gap)
				}
			}
		})
	}
}

func TestGapReachesTheEndOfAChain(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPair(t)
	p.source.create("t", 1)
	p.source.produce("t", 0, "a", "b")
	p.startCopy()
	p.awaitEqual("t", 0)

	// With a clock that is ahead, the restored source's epoch does not raise that of its standby.
	must(t, p.copy.Close())
	dir := filepath.Join(p.copy.dir, "t-0")
	m, err := checkpoint.ReadMirror(vfs.OS, dir)
	must(t, err)
	m.ServingEpoch += 500
	must(t, m.Write(vfs.OS, dir))
	p.copy = startBrokerIn(t, p.copy.dir, p.mirrorSettings()...)
	last := newFollower(t, p.copy)
	last.awaitEqual("t", 0)

	must(t, p.source.Close())
	p.restoreSource()
	p.resumeSource()
	testutil.Await(t, "the gap at the second standby", func() bool {
		gaps, err := recovery.ReadGaps(vfs.OS, filepath.Join(last.copy.dir, "t-0"))
		must(t, err)
		return gaps.ResumeAt() > 0
	})
	last.copy.promote("t")
	last.copy.produce("t", 0, "new")
	if got := last.copy.listOffset("t", 0, -1).Offset - 1; !offsetgap.MayFollow(got) {
		t.Errorf("the new record has the offset %d, which the source may have given out", got)
	}
}
