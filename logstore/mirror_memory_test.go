package logstore

import (
	"errors"
	"testing"
	"time"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

// The producers of a source retry at the copy after a promotion, so it may not forget them either.
func TestCopyWaitsForTheMemoryOfProducers(t *testing.T) {
	t.Parallel()
	var j jumping
	h := start(t, inMemory(t), seventyProducers, j.options)
	p := h.newCopy()
	copyNext := func() error {
		end := p.LogEndOffset()
		return p.Mirrored().Append(end, placed(end, 9, produced(end, 0, 0, false, "job")))
	}
	var err error
	for err == nil && p.LogEndOffset() < 5000 {
		err = copyNext()
	}
	if known := len(p.Producers().List()); !errors.Is(err, ErrNoProducerMemory) || int64(known) != p.LogEndOffset() {
		t.Fatalf("%d of %d producers are known: %v", known, p.LogEndOffset(), err)
	}
	await(t, p, p.LogEndOffset())
	j.pass(t, h, limits.ProducerRetry+time.Second)
	p.Env.Memory.TrimProducers()
	testutil.Must(t, copyNext())
}
