package mirror_test

import (
	"strings"
	"testing"

	"kaas/internal/contain"
	"kaas/mirror/report"
)

func TestPanicStopsOneCopy(t *testing.T) {
	p := newPair(t)
	for _, topic := range []string{"buggy", "t"} {
		p.source.create(topic, 1)
		p.source.produce(topic, 0, "a")
	}
	stop := contain.Inject("mirror.copy", "buggy")
	defer stop()
	p.startCopy()
	if s := p.copy.awaitState("buggy", 0, report.Stopped, "internal error"); s.End != 0 {
		t.Errorf("status: %+v", s)
	}
	p.source.produce("t", 0, "b")
	p.awaitEqual("t", 0)
	stop()
	must(t, p.copy.Restart(t.Context()))
	p.awaitEqual("buggy", 0)
}

func TestGoroutinesRestartAfterAPanic(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 1)
	p.startCopy()
	p.awaitEqual("t", 0)
	for point, problem := range map[string]func(*report.Report) string{
		"mirror.fetch": func(r *report.Report) string { return r.Partitions[0].Reason },
		"mirror.watch": func(r *report.Report) string { return r.Problem },
		"mirror.sync":  func(r *report.Report) string { return r.Sync.GroupsProblem },
	} {
		stop := contain.Inject(point, p.link.address())
		t.Cleanup(stop)
		p.copy.awaitReport(point, func(r *report.Report) bool { return strings.Contains(problem(r), "internal error") })
		stop()
		p.source.produce("t", 0, point)
		p.awaitEqual("t", 0)
		p.copy.awaitReport("the restart", func(r *report.Report) bool { return problem(r) == "" })
	}
}
