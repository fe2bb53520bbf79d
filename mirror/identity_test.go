package mirror_test

import (
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/logstore/checkpoint"
	"kaas/mirror/report"
)

// hideTopicIDs plays Kafka 3.9 with inter.broker.protocol.version=2.7.
func hideTopicIDs(response kmsg.Response) {
	if metadata, ok := response.(*kmsg.MetadataResponse); ok {
		for i := range metadata.Topics {
			metadata.Topics[i].TopicID = [16]byte{}
		}
	}
}

func newPairWithoutIDs(t *testing.T) *pair {
	p := newPair(t)
	p.link.changeResponses(hideTopicIDs)
	p.source.create("t", 2)
	p.source.produce("t", 0, "a", "b")
	p.startCopy()
	p.awaitEqual("t", 0)
	p.awaitAllFollowing(2)
	return p
}

func (p *pair) deleteAtSource() {
	_, err := p.source.admin.DeleteTopic(p.t.Context(), "t")
	must(p.t, err)
	p.source.client.PurgeTopicsFromClient("t")
}

func TestSourceWithoutTopicIDsIsCopied(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPairWithoutIDs(t)
	p.source.produce("t", 0, "c")
	p.source.trim("t", 0, 1)
	p.awaitEqual("t", 0)
	p.source.trim("t", 0, 3)
	p.awaitEqual("t", 0)
	p.source.produce("t", 0, "d")
	p.awaitEqual("t", 0)

	p.link.changeResponses(nil)
	id := checkpoint.UUIDString(p.source.describe("t").TopicID)
	p.copy.awaitReport("the new id", func(r *report.Report) bool {
		return r.Partitions[0].SourceTopicID == id && r.Partitions[1].SourceTopicID == id
	})
	p.source.produce("t", 0, "e")
	p.source.set("t", "retention.ms=777777777")
	p.awaitEqual("t", 0)
	testutil.Await(t, "the setting", func() bool { return p.copy.overrides("t")["retention.ms"] == "777777777" })
}

func TestTopicWithoutAnIDThatIsCreatedAgain(t *testing.T) {
	createAgain := func(p *pair) {
		p.source.create("t", 2)
		p.source.produce("t", 0, "w", "x", "y", "z")
	}
	for name, replace := range map[string]func(*pair){
		"between two fetches": func(p *pair) {
			held, replaced := make(chan struct{}), make(chan struct{})
			defer close(replaced)
			hold := sync.OnceFunc(func() {
				close(held)
				<-replaced
			})
			p.link.changeResponses(func(response kmsg.Response) {
				hideTopicIDs(response)
				if response.Key() == kmsg.Fetch.Int16() {
					hold()
				}
			})
			<-held
			p.deleteAtSource()
			createAgain(p)
		},
		"with an id": func(p *pair) {
			p.cut()
			p.deleteAtSource()
			createAgain(p)
			p.link.changeResponses(nil)
			p.mend()
		},
		"with nothing to compare": func(p *pair) {
			p.deleteAtSource()
			p.copy.awaitState("t", 0, report.Stopped, "no such topic")
			p.cut()
			createAgain(p)
			p.source.trim("t", 0, 3)
			p.mend()
			p.copy.awaitState("t", 1, report.Stopped, "created again")
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPairWithoutIDs(t)
			before, err := p.copy.contents("t", 0)
			must(t, err)
			replace(p)
			p.copy.awaitState("t", 0, report.Stopped, "created again")
			if after, err := p.copy.contents("t", 0); err != nil || after != before {
				t.Errorf("the copy now has the offsets %d to %d: %v", after.start, after.end, err)
			}
		})
	}
}

func TestStartingSourceThatKnowsNoTopicYet(t *testing.T) {
	p := newPairWithoutIDs(t)
	p.cut()
	p.link.changeResponses(func(response kmsg.Response) {
		switch r := response.(type) {
		case *kmsg.FetchResponse:
			r.Topics = nil
		case *kmsg.MetadataResponse:
			for i, topic := range r.Topics {
				r.Topics[i] = kmsg.MetadataResponseTopic{Topic: topic.Topic, ErrorCode: kerr.UnknownTopicOrPartition.Code}
			}
		}
	})
	p.mend()
	p.copy.awaitState("t", 1, report.Stopped, "no such topic")
	p.link.changeResponses(hideTopicIDs)
	p.source.produce("t", 1, "the empty partition goes on")
	p.awaitEqual("t", 1)
}
