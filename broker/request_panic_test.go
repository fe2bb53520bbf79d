package broker

import (
	"errors"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
)

// panickingAuthorizer panics for the name "bug", wherever the handler runs that asks for it.
type panickingAuthorizer struct{ auth.AllowAll }

func (panickingAuthorizer) Authorize(_, _ string, _ auth.Operation, _ auth.ResourceType, name string) bool {
	if name == "bug" {
		panic(contain.Injected("authorizer"))
	}
	return true
}

func (panickingAuthorizer) AuthorizeByResourceType(string, string, auth.Operation, auth.ResourceType) bool {
	return false
}

func (panickingAuthorizer) Denied(auth.Denial) {}

func expectClosedByPanic(t *testing.T, c *rawConn, what string) {
	t.Helper()
	if _, err := c.frame(); !errors.Is(err, io.EOF) && !isReset(err) {
		t.Errorf("%s: the connection was not closed: %v", what, err)
	}
}

func TestPanicFailsOnlyItsRequest(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1, "bug": 1})
	countFetchMemory(b, 256<<20)
	b.Authorizer = panickingAuthorizer{}
	b.data.resident = func(*logstore.Slice) bool { panic(contain.Injected("read")) }
	address, before := serve(t, b, nil), contain.Request.Count()
	wide := idleFetchOf(1000)
	wide.topic = "bug"
	requests := map[string]kmsg.Request{
		"event loop": metadataRequest(9, append(make([]string, 1000), "bug")...),
		"produce":    produceOne(t, b, 9, -1, "bug", 0, testBatch("x")),
		"fetch":      fetchOf(t, b, wide),
		"pool":       &kmsg.InitProducerIDRequest{TransactionalID: kmsg.StringPtr("bug")},
		"cold worker": &kmsg.ListOffsetsRequest{Version: 1, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: "bug", Partitions: make([]kmsg.ListOffsetsRequestTopicPartition, 100)},
		}},
	}
	for what, request := range requests {
		c := dialRaw(t, address)
		c.send(request, 1)
		expectClosedByPanic(t, c, what)
	}
	parked := dialRaw(t, address)
	parked.send(fetchOf(t, b, idleFetchOf(1)), 1)
	awaitParkedFetches(t, b, 1)
	put(t, b, "t", 0, "wakes the fetch")
	expectClosedByPanic(t, parked, "woken fetch")
	awaitParkedFetches(t, b, 0)
	put(t, b, "t", 0, "still works")

	if counted := contain.Request.Count() - before; counted <= int64(len(requests)) {
		t.Errorf("%d panics were counted", counted)
	}
	testutil.Await(t, "all requests have ended", func() bool { return b.requestsInFlight() == 0 })
	awaitEmptyShares(t, b.memory.Requests, b.memory.Responses)
}

// Injection affects all share groups named "g", so it is not parallel.
func TestPanicReloadsTheSharePartition(t *testing.T) {
	f := newShareFixture(t, 1)
	memory := budget.NewShare("groups", 1<<20)
	f.shares.GroupMemory = memory
	a := f.consumer("a")
	a.poll(1).is("p0")
	f.append(0, testBatch("x"), logstore.OriginClient)
	stop := contain.Inject("share partition", "g")
	defer stop()
	a.poll(1).is("")
	awaitEmptyShares(t, memory)
	stop()
	a.fetch(1).is("p0 0-0#1 [0-0]")
}
