package budget

import (
	"testing"

	"kaas/internal/limits"
)

func fill(s *Share) { s.Take(s.FreeBytes()) }

func lasting(b *Budget) []*Share {
	return []*Share{
		b.Groups, b.Transactions, b.Resources, b.Segments, b.Connections, b.Sessions, b.Producers,
	}
}

func TestSharesBorrowFromAnEmptyPool(t *testing.T) {
	b := New(256 << 20)
	for _, s := range append(lasting(&b), b.Requests, b.Responses) {
		bytes := s.PlannedBytes() + 12<<20
		if !s.TryTake(bytes) {
			t.Fatalf("%s has only %d bytes", s.name, s.LimitBytes())
		}
		s.Release(bytes)
	}
	b.Requests.Cap(50 << 20)
	if got := b.Requests.LimitBytes(); got != 50<<20 {
		t.Errorf("a share that is capped at 50 MiB has %d bytes", got)
	}
}

func TestStateLeavesMinimumsAndRoomForRequests(t *testing.T) {
	for limitBytes, requestBytes := range map[int64]int64{256 << 20: 65 << 20, 512 << 20: 100 << 20} {
		for first := range lasting(&Budget{}) {
			b := New(limitBytes)
			fill(lasting(&b)[first])
			for _, s := range lasting(&b) {
				fill(s)
			}
			for _, s := range b.all {
				if s.class == background {
					fill(s)
				}
			}
			fill(b.Responses)
			fill(b.Requests)
			for _, s := range b.all {
				if s.UsedBytes() < s.MinimumBytes() {
					t.Errorf("%s did not get its minimum", s.name)
				}
			}
			if percent := b.HeapBytes() * 100 / limitBytes; percent > limits.HeapPercent {
				t.Errorf("the shares take %d %% of the limit", percent)
			}
			if lasting(&b)[first] == b.Resources {
				// The kernel cannot hold the most partitions and thousands of sockets beside it.
				b.Sockets.Release(b.Sockets.UsedBytes())
				b.Connections.Release(b.Connections.UsedBytes() / 10 * 9)
			}
			if got := b.Requests.LargestLoanBytes(0); got < requestBytes {
				t.Errorf("%d MiB allow a request of only %d bytes", limitBytes>>20, got)
			}
		}
	}
}

func TestStateDisplacesCachesAndWork(t *testing.T) {
	for _, pick := range []func(*Budget) *Share{
		func(b *Budget) *Share { return b.Producers },
		func(b *Budget) *Share { return b.Requests },
	} {
		b := New(1 << 30)
		s, aloneBytes := pick(&b), b.Groups.LimitBytes()
		s.OnLimitChange(func() { fill(s) })
		b.Reclaim()
		if got := b.Groups.LimitBytes(); got != aloneBytes {
			t.Errorf("%s lowered the limit of groups from %d to %d", s.name, aloneBytes, got)
		}
		borrowedBytes := s.UsedBytes()
		fill(b.Groups)
		b.Reclaim()
		if s.UsedBytes() >= borrowedBytes {
			t.Errorf("%s gave nothing back", s.name)
		}
	}
}

func TestKernelMemoryLowersLoansAndTheHeapTarget(t *testing.T) {
	b := New(256 << 20)
	if got := b.KernelLoanBytes(); got != 0 {
		t.Errorf("an empty broker takes %d bytes from the heap", got)
	}
	b.Resources.Take(b.Resources.PlannedBytes())
	if loan, heap := b.pool.kernelLoanBytes(), b.KernelLoanBytes(); loan != 0 || heap > b.pool.marginBytes {
		t.Errorf("the planned partitions alone take %d bytes from work and %d from the heap", loan, heap)
	}
	fill(b.Connections)
	if kernel, requests := b.KernelLoanBytes(), b.Requests.LimitBytes(); kernel < 40<<20 || requests > 60<<20 {
		t.Errorf("with many connections too, the kernel gets %d bytes and requests %d", kernel, requests)
	}
}

func TestSocketsOutsideTheShareLowerTheHeapTarget(t *testing.T) {
	b := New(256 << 20)
	b.Sockets.Take(10 << 20)
	b.SetChargedSocketBytes(b.pool.kernelBytes + 30<<20)
	if got := b.KernelLoanBytes(); got != 30<<20+b.pool.marginBytes {
		t.Errorf("the kernel gets %d bytes", got)
	}
}

// crowded returns a budget of 256 MiB with 8,000 partitions, the registry and all the connections
// that fit.
func crowded() *Budget {
	b := New(256 << 20)
	b.AddSchemas()
	b.Resources.Take(22 << 20)
	fill(b.Connections)
	return &b
}

func TestLoansLeaveRoomForTheKernelAndTheRegistry(t *testing.T) {
	t.Parallel()
	b := crowded()
	fill(b.Requests)
	fill(b.Responses)
	b.Schemas.TakeWork(16 << 20) // a large parsed reference
	// The rest is for the runtime, garbage and the minimums of state.
	if percent := (b.HeapBytes() + b.pool.kernelEstimateBytes()) * 100 / b.LimitBytes; percent > 85 {
		t.Errorf("the shares and the kernel take %d %% of the limit", percent)
	}
}

func TestRequestsYieldToFullSockets(t *testing.T) {
	t.Parallel()
	b := crowded()
	planned := b.Requests.PlannedBytes()
	b.SetChargedSocketBytes(70 << 20)
	b.Reclaim()
	if got := b.Requests.LimitBytes(); got != planned-planned/4 {
		t.Errorf("beside full sockets, requests have %d bytes of the planned %d", got, planned)
	}
	b.SetChargedSocketBytes(0)
	b.Reclaim()
	if got := b.Requests.MinimumBytes(); got != planned {
		t.Errorf("beside empty sockets, their minimum is %d bytes", got)
	}
}

func TestOverdraftYieldsToTheSocketsOfWaitingRequests(t *testing.T) {
	t.Parallel()
	b := crowded()
	if !b.Schemas.MayOverdraw() {
		t.Error("it yields to idle connections")
	}
	b.Requests.CountWaiting(1)
	if b.Schemas.MayOverdraw() {
		t.Error("it does not yield before the sockets have been measured")
	}
	b.Connections.Release(b.Connections.UsedBytes())
	if !b.Schemas.MayOverdraw() {
		t.Error("it yields to a few connections")
	}
}

func TestFewPartitionsLeaveRoomForTheRegistrysWork(t *testing.T) {
	t.Parallel()
	b := New(256 << 20)
	aloneBytes := b.Groups.LimitBytes()
	b.AddSchemas()
	if lostBytes := aloneBytes - b.Groups.LimitBytes(); lostBytes != b.Schemas.MinimumBytes() {
		t.Errorf("groups lose %d bytes, and the registry's minimum is %d", lostBytes, b.Schemas.MinimumBytes())
	}
}

func TestStateLeavesRoomForTheRegistrysWork(t *testing.T) {
	t.Parallel()
	b := New(256 << 20)
	b.Resources.Take(10 << 20)
	aloneBytes := b.Groups.LimitBytes()
	b.AddSchemas()
	if leftBytes := aloneBytes - b.Groups.LimitBytes() - b.Schemas.MinimumBytes(); leftBytes < 15<<20 {
		t.Errorf("groups leave %d bytes beside the registry's minimum", leftBytes)
	}
}

func TestABurstDoesNotRaiseTheHeapTargetIntoTheKernelsMemory(t *testing.T) {
	t.Parallel()
	b := crowded()
	b.SetChargedSocketBytes(60 << 20)
	fill(b.Requests)
	fill(b.Responses)
	b.Schemas.TakeWork(24 << 20)
	b.Console.Take(32 << 20)
	targetBytes := b.pool.heapBytes - b.KernelLoanBytes()
	if percent := (targetBytes + b.pool.kernelEstimateBytes()) * 100 / b.LimitBytes; percent > 92 {
		t.Errorf("the heap and the kernel may take %d %% of the limit", percent)
	}
}

func TestLoansOfAClusterFitOneBroker(t *testing.T) {
	b := New(1 << 30)
	loan := func() int64 { return b.Groups.LimitBytes() - b.Groups.PlannedBytes() }
	alone := loan()
	b.SetBrokers(3)
	if loan() != alone/3 {
		t.Errorf("one of three brokers may borrow %d of %d bytes", loan(), alone)
	}
}

func TestEventLoopsLowerTheLoansOfWork(t *testing.T) {
	t.Parallel()
	limits := func(loops int) (requests, groups int64) {
		b := New(1 << 30)
		b.SetEventLoops(loops)
		groups = b.Groups.LimitBytes()
		fill(b.Groups)
		return b.Requests.LimitBytes(), groups
	}
	requests, groups := limits(1)
	if requests3, groups3 := limits(3); requests3 != requests || groups3 != groups {
		t.Errorf("with 3 loops, the limits go from %d and %d to %d and %d", requests, groups, requests3, groups3)
	}
	if requests64, groups64 := limits(64); requests64 > requests-61<<20 || groups64 != groups {
		t.Errorf("with 64 loops, the limits go from %d and %d to %d and %d", requests, groups, requests64, groups64)
	}
}

func TestWorkInAShareOfStateDisplacesNothing(t *testing.T) {
	t.Parallel()
	b := New(256 << 20)
	b.AddSchemas()
	producers, groups := b.Producers.LimitBytes(), b.Groups.LimitBytes()
	b.Schemas.TakeWork(40 << 20)
	if !b.Connections.TryTakeWork(30<<20) || b.Connections.TryTakeWork(30<<20) {
		t.Error("work is not bounded by the limit of its share")
	}
	if b.Producers.LimitBytes() != producers || b.Groups.LimitBytes() != groups {
		t.Errorf("work leaves producers %d of %d bytes", b.Producers.LimitBytes(), producers)
	}
	b.Schemas.ReleaseWork(40 << 20)
	b.Schemas.Take(40 << 20)
	if b.Producers.LimitBytes() >= producers {
		t.Error("stored schemas do not count as state")
	}
}

func TestWhatACacheKeepsCountsAsState(t *testing.T) {
	t.Parallel()
	b := New(1 << 30)
	groups := b.Groups.LimitBytes()
	const keptBytes = 150 << 20
	b.Producers.Take(keptBytes)
	b.Producers.Keep(keptBytes)
	fill(b.Groups)
	if b.Groups.UsedBytes() > groups-keptBytes || b.Producers.FreeBytes() < keptBytes/4 {
		t.Errorf("groups got %d of %d bytes, and producers have %+v", b.Groups.UsedBytes(), groups, b.Producers.Usage())
	}
}
