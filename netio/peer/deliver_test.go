package peer

import (
	"errors"
	"testing"

	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
)

func TestPanicOverAResponseFailsOneCall(t *testing.T) {
	a, b := listen(t, 1, clusterKey, ""), listen(t, 2, clusterKey, "")
	b.Handle(Enlist, func(request []byte, respond func([]byte, error)) { respond(request, nil) })
	failed := make(chan error, 1)
	a.Send(b.Address(), Enlist, nil, func(_ []byte, err error) {
		if err == nil {
			panic(contain.Injected("response"))
		}
		failed <- err
	})
	testutil.Must(t, (<-send(a, b.Address(), "next")).err)
	if err := <-failed; !errors.Is(err, contain.ErrPanic) {
		t.Errorf("got %v", err)
	}
}
