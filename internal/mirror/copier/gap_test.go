package copier_test

import (
	"testing"

	"kaas/internal/base/offsetgap"
	"kaas/internal/mirror/report"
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
