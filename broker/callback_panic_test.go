package broker

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
)

func TestPanicAfterEnlistFailsOnlyItsConnection(t *testing.T) {
	t.Parallel()
	b := newTxnBroker(t)
	p := newTxnProducer(t, b, t.Name())
	stop := contain.Inject("enlisted produce", p.txn)
	defer stop()
	before := b.requestsInFlight()
	c := dialRaw(t, serve(t, b, nil))
	c.send(p.request(12, 0, 0, "lost"), 1)
	expectClosedByPanic(t, c, "produce")
	testutil.Await(t, "the request has ended", func() bool { return b.requestsInFlight() == before })
	stop()
	produced, ended := p.produce(12, 0, 0, "retry").ErrorCode, p.end(5, true)
	if values := committedValues(t, b, 0); !slices.Equal(values, []string{"retry"}) {
		t.Errorf("codes %d and %d, and %q is committed", produced, ended, values)
	}
}

func TestPanicOverShareOffsetsFailsOnlyItsConnection(t *testing.T) {
	t.Parallel()
	b := newShareGroupBroker(t)
	defer contain.Inject("share offsets", t.Name())()
	before := b.requestsInFlight()
	c := dialRaw(t, serve(t, b, nil))
	c.send(&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: t.Name(),
		Topics:  []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}},
	}}}, 1)
	expectClosedByPanic(t, c, "share offsets")
	testutil.Await(t, "the request has ended", func() bool { return b.requestsInFlight() == before })
	if code := describeShareOffsets(t, b, 0).ErrorCode; code != 0 {
		t.Errorf("another group gets error code %d", code)
	}
}
