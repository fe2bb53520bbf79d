package budget

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestOversizedWorkTakesTurnsBesideACache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		share := NewShare("", 1000)
		work := NewAllowance(share, 10)
		cache, first, second := NewAllowance(share, 20).Hold(), work.Hold(), work.Hold()
		cache.Set(50)
		if room := cache.RoomBytes(); room != 700 {
			t.Errorf("a cache alone has room for %d bytes", room)
		}
		if err := first.Wait(t.Context(), 2000); err != nil || cache.RoomBytes() != 200 {
			t.Fatalf("%v, and room for %d bytes", err, cache.RoomBytes())
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if second.Wait(ctx, 1) == nil {
			t.Fatal("a full allowance has granted more")
		}
		granted := make(chan error)
		go func() { granted <- second.Wait(t.Context(), 3000) }()
		synctest.Wait()
		if u := share.Usage(); u.UsedBytes != 2050 || u.Waiting != 1 {
			t.Errorf("while one waits: %+v", u)
		}
		first.Release()
		if err := <-granted; err != nil || share.UsedBytes() != 3050 {
			t.Errorf("%v, and %d bytes in use", err, share.UsedBytes())
		}
	})
}
