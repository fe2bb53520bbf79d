package mirror_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/mirror/report"
)

const (
	distantPartitions = 8
	distantFetchers   = 4
)

// newDistantPair has a copy of a topic with little traffic, which must have needed one connection.
func newDistantPair(t *testing.T) *pair {
	p := newPair(t)
	p.link.setDelay(10 * time.Millisecond)
	p.source.create("t", distantPartitions)
	p.startCopy()
	p.produceAndCompare("small")
	p.link.awaitMore(t, kmsg.Metadata, 3)
	if n := p.link.fetchConnections(); n != 1 {
		t.Fatalf("small records came over %d connections", n)
	}
	return p
}

func (p *pair) produceAndCompare(value string) {
	p.t.Helper()
	for index := range int32(distantPartitions) {
		p.source.produce("t", index, value)
	}
	for index := range int32(distantPartitions) {
		p.awaitEqual("t", index)
	}
}

// makeBusy returns when the partitions have several fetchers.
func (p *pair) makeBusy() {
	p.t.Helper()
	p.produceAndCompare(strings.Repeat("x", 150<<10))
	testutil.Await(p.t, "more connections", func() bool { return p.link.fetchConnections() >= distantFetchers })
	p.produceAndCompare("after")
}

func TestDistantBacklogComesOverSeveralConnections(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newDistantPair(t)
	p.makeBusy()
	if n := p.link.fetchConnections(); n != distantFetchers {
		t.Errorf("fetched over %d connections, want %d", n, distantFetchers)
	}
	p.cut()
	p.mend()
	p.produceAndCompare("after the cut")
}

func TestEachConnectionFindsASourceThatWasSetBack(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newDistantPair(t)
	snapshot := p.snapshotSource()
	p.link.forgetFetches()
	p.makeBusy()
	p.cut()
	must(t, p.source.Close())
	p.source = startBrokerIn(t, snapshot)
	for index := range int32(distantPartitions) {
		p.source.produce("t", index, "other", "other", "other")
	}
	p.mend()
	for index := range int32(distantPartitions) {
		p.copy.awaitState("t", index, report.Stopped, "truncated or restored")
	}
}

func TestAllConnectionsFollowABrokerToItsNewAddress(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newDistantPair(t)
	p.makeBusy()
	moved := newLink(t, p.source.address)
	p.link.changeResponses(func(response kmsg.Response) {
		if described, ok := response.(*kmsg.MetadataResponse); ok {
			described.Brokers[0].Port = moved.port()
		}
	})
	testutil.Await(t, "the new address", func() bool { return moved.fetchConnections() >= distantFetchers })
	p.link.leadTo("")
	p.produceAndCompare("moved")
}
