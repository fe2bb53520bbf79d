package transfer

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/budget"
)

func TestOneHoldGoesBeyondTheLimitAndTheNewestIsNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limitBytes = 1 << 20
		share := budget.NewShare("", limitBytes)
		p := NewPool(share, limitBytes)
		within, beyond, small := p.Hold(), p.Hold(), p.Hold()
		if !within.TryGrowTo(limitBytes) || !beyond.TryGrowTo(5*limitBytes) || p.IsShort() {
			t.Fatalf("the pool refuses its limit or the one beyond it: %+v", share.Usage())
		}
		if !small.TryGrowTo(SmallBytes) || small.TryGrowTo(SmallBytes+1) {
			t.Error("a full pool must take a small body, and no other")
		}
		small.Release()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := p.Hold().GrowTo(ctx, limitBytes); !errors.Is(err, context.DeadlineExceeded) || p.IsShort() {
			t.Errorf("the wait ended with %v", err)
		}

		var order []int
		for n := range 3 {
			h := p.Hold()
			go func() {
				if h.GrowTo(t.Context(), limitBytes) == nil {
					order = append(order, n)
					h.Release()
				}
			}()
		}
		synctest.Wait()
		if !p.IsShort() {
			t.Error("the pool is not short while three wait")
		}
		beyond.Release()
		synctest.Wait()
		within.Release()
		if !slices.Equal(order, []int{2, 1, 0}) || share.UsedBytes() != 0 {
			t.Errorf("the order was %v: %+v", order, share.Usage())
		}
	})
}
