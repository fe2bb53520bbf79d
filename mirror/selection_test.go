package mirror_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/mirror/report"
)

// autoCreates asks for a topic as a client does, and reports whether it exists then.
func (b *broker) autoCreates(topic string) bool {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics, request.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &topic}}, true
	b.request(request)
	return b.describe(topic).ErrorCode == 0
}

func TestExcludedTopicsAndGroups(t *testing.T) {
	p := newPair(t)
	p.source.create("tmp", 1)
	p.source.create("tmp2", 1)
	p.source.produce("tmp2", 0, "a")
	p.source.commit("test", "tmp2", 1)
	p.source.commit("tested", "tmp2", 1)
	p.startCopy("mirror.topics.exclude=tmp|x,y", "mirror.groups.exclude=x, test")
	testutil.Await(t, "the offset is copied", func() bool { return p.copy.committed("tested", "tmp2").At == 1 })
	r := p.copy.awaitSync()
	if len(r.Partitions) != 1 || len(r.Sync.Problems) > 0 || p.copy.committed("test", "tmp2").At != -1 {
		t.Errorf("report: %+v, %+v", r, r.Sync)
	}
}

func TestNoClientAutoCreatesAMirroredName(t *testing.T) {
	p := newPair(t)
	p.source.create("a.b", 1)
	p.source.create("excluded", 1)
	p.startCopy("auto.create.topics.enable=true", "mirror.topics.exclude=excluded", "mirror.sync.interval.ms=600000")
	p.copy.awaitState("a.b", 0, report.Following, "")
	p.copy.mustDelete("a.b")
	p.source.create("newer", 1)
	for name, want := range map[string]bool{"a.b": false, "a_b": false, "newer": false, "excluded": true, "own": true} {
		if p.copy.autoCreates(name) != want {
			t.Errorf("%s: want created = %v", name, want)
		}
	}
}

func TestAutoCreationWithoutTheSource(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPair(t)
	p.source.create("t", 1)
	p.link.leadTo("")
	p.startCopy("auto.create.topics.enable=true")
	if p.copy.autoCreates("t") {
		t.Fatal("a client has taken the name before the first copy")
	}
	p.mend()
	p.copy.awaitState("t", 0, report.Following, "")
	p.cut()
	p.copy.promote("t")
	if !p.copy.autoCreates("new") {
		t.Error("no topic can be created after a failover")
	}
}
