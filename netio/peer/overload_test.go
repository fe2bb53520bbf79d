package peer

import (
	"errors"
	"strings"
	"testing"

	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
)

func TestPanicFailsOneRequest(t *testing.T) {
	a, b := listen(t, 1, clusterKey, ""), listen(t, 2, clusterKey, "")
	before := contain.Request.Count()
	fails := func() {
		t.Helper()
		if got := <-send(a, b.Address(), ""); got.err == nil || !strings.Contains(got.err.Error(), "internal error") {
			t.Errorf("got %v", got)
		}
	}
	b.Handle(Enlist, func(request []byte, respond func([]byte, error)) {
		if len(request) > 0 {
			respond(request, nil)
		}
		panic(contain.Injected("handler"))
	})
	testutil.Must(t, (<-send(a, b.Address(), "answered first")).err)
	fails()
	b.HandleBlocking(Enlist, func([]byte) ([]byte, error) { panic(contain.Injected("goroutine")) })
	fails()
	if n := contain.Request.Count() - before; n != 3 {
		t.Errorf("%d panics were counted", n)
	}
}

func TestQueuesShareTheirMemory(t *testing.T) {
	share := budget.NewShare("", 2<<20)
	a, b := listen(t, 1, clusterKey, ""), listen(t, 2, clusterKey, "")
	a.memory = budget.NewAllowance(share, budget.PeerQueues)
	hanging := newOutbox().within(a.memory)
	large := frame{body: make([]byte, 600<<10)}
	testutil.Must(t, hanging.put(large))
	if err := hanging.put(large); !errors.Is(err, ErrOverloaded) {
		t.Errorf("a full queue returns %v", err)
	}
	testutil.Must(t, hanging.put(frame{kind: statusFailed, body: []byte(ErrOverloaded.Error())}))
	b.Handle(Enlist, echo)
	testutil.Must(t, (<-send(a, b.Address(), string(large.body))).err)
	hanging.close()
	testutil.Await(t, "the share is empty", func() bool { return share.UsedBytes() == 0 })
}
