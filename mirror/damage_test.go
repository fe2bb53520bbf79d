package mirror_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
	"kaas/mirror/report"
)

func TestCopyWithADamagedSegmentStops(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPair(t)
	p.source.create("t", 2, "segment.bytes=1048576")
	large := strings.Repeat("x", 300_000) // as key and value, so a segment takes one
	p.source.produce("t", 0, large, large)
	p.startCopy()
	p.awaitEqual("t", 0)
	must(t, p.copy.Close())

	name := layout.SegmentFile(filepath.Join(p.copy.dir, "t-0"), 0, layout.LogSuffix)
	content, err := os.ReadFile(name)
	must(t, err)
	content[1000] ^= 1
	must(t, os.WriteFile(name, content, 0o644))
	for _, scrubIntervalMs := range []string{"500", "0"} { // the second start must remember it
		settings := p.mirrorSettings("log.scrub.interval.ms=" + scrubIntervalMs)
		p.copy = startBrokerIn(t, p.copy.dir, settings...)
		p.copy.awaitState("t", 0, report.Stopped, "the scrub has found a damaged segment")
		p.source.produce("t", 1, "a")
		p.awaitEqual("t", 1)
		must(t, p.copy.Close())
	}
}

func TestCopyWithoutItsDirectoryStops(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 2)
	p.source.produce("t", 0, "a", "b")
	p.startCopy()
	p.awaitEqual("t", 0)
	must(t, p.copy.Close())

	must(t, os.RemoveAll(filepath.Join(p.copy.dir, "t-0")))
	p.copy = startBrokerIn(t, p.copy.dir, p.mirrorSettings()...)
	p.copy.awaitState("t", 0, report.Stopped, "has lost the copy's directory")
	p.source.produce("t", 1, "c")
	p.awaitEqual("t", 1)

	if s := p.copy.promote("t"); s.PromotedAt != 2 {
		t.Errorf("status: %+v", s)
	}
	record := &kgo.Record{Topic: "t"}
	must(t, p.copy.client.ProduceSync(t.Context(), record).FirstErr())
	if record.Offset < 1_000_000 { // the lost directory may have been promoted, and written to
		t.Errorf("a new record has the offset %d", record.Offset)
	}
}
