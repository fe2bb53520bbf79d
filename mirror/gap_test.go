package mirror_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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

// A consumer widens the gap after the copy has entered it. The wider one has the size of v0.7.0's.
func TestCopyHasTheGapsOfItsSource(t *testing.T) {
	p := newPair(t)
	seen := map[string]int64{"narrow": 2, "widened": 5e6, "wide": 900e12}
	for topic := range seen {
		p.source.create(topic, 1)
		p.source.produce(topic, 0, "a", "b")
	}
	must(t, p.source.Close())
	p.restoreSource()
	p.resumeSource()
	p.startCopy()
	gapsIn := func(dir, topic string) offsetgap.List {
		gaps, err := recovery.ReadGaps(vfs.OS, filepath.Join(dir, topic+"-0"))
		must(t, err)
		return gaps.List()
	}
	for topic, offset := range seen {
		testutil.Await(t, "the gap at the copy", func() bool { return gapsIn(p.copy.dir, topic) != nil })
		p.source.fetchOnce(topic, offset)
		p.source.produce(topic, 0, "behind the gap")
		end := p.source.listOffset(topic, 0, -1).Offset
		testutil.Await(t, "the copy", func() bool { return p.copy.listOffset(topic, 0, -1).Offset == end })
		want := offsetgap.List{{From: 2, To: end - 1}}
		if got := gapsIn(p.copy.dir, topic); !slices.Equal(got, want) || end < offset+offsetgap.MinOffsets {
			t.Errorf("%s: a consumer was at %d, and the copy has the gaps %v, want %v", topic, offset, got, want)
		}
	}
}

func (b *broker) fetchOnce(topic string, offset int64) {
	at := kmsg.NewFetchRequestTopicPartition()
	at.FetchOffset = offset
	topics, err := kadm.NewClient(b.client).ListTopics(b.t.Context(), topic)
	must(b.t, err)
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{
		{Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{at}},
	}
	response, err := request.RequestWith(b.t.Context(), b.client.SeedBrokers()[0])
	must(b.t, err)
	must(b.t, kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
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
