package budget

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"kaas/internal/limits"
)

func TestSharesAddUp(t *testing.T) {
	for _, limitBytes := range []int64{128 << 20, 1 << 30, 1 << 40} {
		b := New(limitBytes)
		for _, share := range b.all {
			if share.LimitBytes() < share.PlannedBytes() {
				t.Errorf("%s does not get its planned size beside the others", share.name)
			}
			share.Take(share.PlannedBytes())
		}
		if percent := b.HeapBytes() * 100 / limitBytes; percent > limits.HeapPercent-5 {
			t.Errorf("the shares take %d %% of the limit, which leaves no room for garbage", percent)
		}
		if percent := b.Sockets.LimitBytes()*100/limitBytes + limits.HeapPercent; percent > 90 {
			t.Errorf("heap and sockets take %d %%, which leaves too little page cache", percent)
		}
	}
}

func TestWaitersAreServedInOrder(t *testing.T) {
	s := NewShare("test", 10)
	s.Take(8)
	var granted []int64
	waiters := map[int64]*Waiter{}
	for _, bytes := range []int64{9, 1, 30, 2} {
		waiters[bytes] = &Waiter{Granted: func() { granted = append(granted, bytes) }}
		if s.TakeOrQueue(bytes, waiters[bytes]) {
			t.Fatalf("%d bytes were taken out of turn", bytes)
		}
	}
	expect := func(used int64, want ...int64) {
		t.Helper()
		if !slices.Equal(granted, want) || s.UsedBytes() != used {
			t.Fatalf("granted %v with %d bytes, want %v with %d", granted, s.UsedBytes(), want, used)
		}
	}
	if !s.Cancel(waiters[9]) || s.Cancel(waiters[1]) {
		t.Fatal("Cancel must succeed for a queued waiter and fail for a granted one")
	}
	expect(9, 1)
	s.Release(8)
	expect(1, 1)
	s.Release(1)
	expect(30, 1, 30)
	s.Release(30)
	expect(2, 1, 30, 2)
}

func TestConcurrentWaitsStayWithinTheLimit(t *testing.T) {
	s := NewShare("test", 10)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	var all sync.WaitGroup
	for bytes := range int64(10) {
		all.Go(func() {
			for i := range 2000 {
				err := s.Wait([]context.Context{t.Context(), cancelled}[i%2], bytes+1)
				if errors.Is(err, context.Canceled) {
					continue
				}
				if s.FreeBytes() < 0 {
					t.Error("the share is above its limit")
				}
				s.Release(bytes + 1)
			}
		})
	}
	all.Wait()
	if u := s.Usage(); u.UsedBytes != 0 || u.Waiting != 0 {
		t.Errorf("at the end: %+v", u)
	}
}

func TestCapOnlyLowers(t *testing.T) {
	s := NewShare("test", 10)
	s.Cap(5)
	s.Cap(20)
	if s.TryTake(6) || !s.TryTake(5) {
		t.Errorf("the limit is %d, want 5", s.LimitBytes())
	}
}

func TestSchemasLeaveRoomForOtherState(t *testing.T) {
	b := New(1 << 30)
	if b.Schemas != nil {
		t.Fatal("a broker without a registry has its share")
	}
	b.AddSchemas()
	b.Schemas.Take(b.Schemas.PlannedBytes() / 2) // for the cache and for requests
	const versions, versionBytes = 100_000, 1500
	if !b.Schemas.TryTake(versions * versionBytes) {
		t.Fatalf("%d versions do not fit into %d bytes", versions, b.Schemas.LimitBytes())
	}
	b.Schemas.Take(b.Schemas.FreeBytes())
	for _, share := range []*Share{b.Groups, b.Transactions, b.Connections, b.Requests} {
		if share.LimitBytes() < share.PlannedBytes() {
			t.Errorf("beside a full registry, %s has %d bytes of the planned %d", share.name, share.LimitBytes(), share.PlannedBytes())
		}
	}
	if got := b.Resources.LimitBytes(); got < b.Resources.PlannedBytes()/2 {
		t.Errorf("beside a full registry, topics have %d bytes", got)
	}
}
