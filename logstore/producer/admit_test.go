package producer

import (
	"errors"
	"sync"
	"testing"
	"time"

	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

// clocked is a pool with a clock, which hands out producer ids.
type clocked struct {
	*Pool
	t      *testing.T
	timeMs int64
	nextID int64
}

func clockedPool(t *testing.T, share *budget.Share) *clocked {
	c := &clocked{Pool: NewPool(share, func() int64 { return 0 }), t: t, timeMs: 1 << 40, nextID: 1000}
	c.UseClock(func() int64 { return c.timeMs })
	return c
}

func (c *clocked) join(s *States) *States {
	s.Join(c.Pool, new(sync.Mutex), c.timeMs)
	return s
}

func (c *clocked) pass(d time.Duration) {
	c.timeMs += d.Milliseconds()
	c.Trim()
}

// send returns whether the batch was a duplicate.
func (c *clocked) send(s *States, id int64, sequence int32) (bool, error) {
	v := data(c.t, id, 0, sequence, false, 1)
	if repeated, err := s.Check(v, true); repeated != nil || err != nil {
		return repeated != nil, err
	}
	if err := s.CheckMemory(v); err != nil {
		return false, err
	}
	s.Apply(v, Marker{}, Position{}, c.timeMs)
	return false, nil
}

// fill makes new producers in all partitions, until one is refused.
func (c *clocked) fill(partitions ...*States) {
	for ; c.nextID < 1_000_000; c.nextID++ {
		for _, s := range partitions {
			if _, err := c.send(s, c.nextID, 0); errors.Is(err, ErrNoMemory) {
				c.nextID++
				return
			}
		}
	}
	c.t.Fatal("no producer was refused")
}

func (c *clocked) partitions(count int) (all []*States) {
	for range count {
		all = append(all, c.join(New()))
	}
	return all
}

func (c *clocked) must(s *States, id int64, sequence int32, wantDuplicate bool) {
	c.t.Helper()
	if duplicate, err := c.send(s, id, sequence); err != nil || duplicate != wantDuplicate {
		c.t.Fatalf("producer %d, sequence %d: duplicate %v, %v", id, sequence, duplicate, err)
	}
}

func TestFloodWaitsUntilOldProducersCannotRetry(t *testing.T) {
	t.Parallel()
	for _, partitions := range []int{1, 20} { // the bound of a partition, and that of the pool
		c := clockedPool(t, budget.NewShare("", 256<<10))
		jobs, other := c.partitions(partitions), c.join(New())
		c.must(jobs[0], 1, 0, false)
		c.must(jobs[0], 2, 0, false)
		c.fill(jobs...)
		c.pass(limits.ProducerRetry - time.Second)
		c.fill(jobs...)
		if u := c.share.Usage(); u.Evictions > 0 || u.UsedBytes > u.LimitBytes || c.share.Shortages() == 0 {
			t.Fatalf("during the flood: %+v", u)
		}
		c.must(jobs[0], 1, 0, true)
		c.must(jobs[0], 1, 1, false)
		c.must(other, c.nextID, 0, false)
		testutil.Must(t, other.CheckMemory(data(t, c.nextID+1, 0, 0, true, 1)))

		c.pass(2 * time.Second)
		c.must(jobs[0], 1, 1, true)
		for _, s := range jobs {
			c.must(s, c.nextID, 0, false)
		}
		if c.share.Evictions() == 0 {
			t.Error("no producer was forgotten")
		}
	}
}

func TestSilentProducersStayWhileTheyFit(t *testing.T) {
	t.Parallel()
	c := clockedPool(t, budget.NewShare("", 256<<10))
	s := c.join(New())
	for id := range int64(2000) {
		c.must(s, id, 0, false)
	}
	c.pass(23 * time.Hour)
	c.must(s, 0, 0, true)
}

func TestBatchesDoNotOvertakeARefusedOne(t *testing.T) {
	t.Parallel()
	c := clockedPool(t, budget.NewShare("", 256<<10))
	s := c.join(New())
	c.fill(s)
	c.pass(limits.ProducerRetry - time.Second)
	c.fill(s)
	refused := c.nextID - 1
	c.must(s, 1, 77, false) // an older producer that was forgotten
	c.pass(2 * time.Second)
	if _, err := c.send(s, refused, 1); !errors.Is(err, ErrNoMemory) {
		t.Fatalf("the second batch before the first: %v", err)
	}
	c.must(s, refused, 0, false)
	c.must(s, refused, 1, false)
	c.pass(2 * inFlightMs * time.Millisecond)
	c.must(s, refused+1, 5, false)
}

func TestFloodAtOtherSequencesIsBounded(t *testing.T) {
	t.Parallel()
	c := clockedPool(t, budget.NewShare("", 256<<10))
	s := c.join(New())
	var err error
	for id := int64(0); id < 100_000 && err == nil; id++ {
		_, err = c.send(s, id, 7)
	}
	if !errors.Is(err, ErrNoMemory) {
		t.Fatal(err)
	}
	c.must(s, 0, 8, false)
}

func TestOtherStateDoesNotDisplaceProducers(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	b := budget.New(32 << 20)
	c := clockedPool(t, b.Producers)
	jobs := c.partitions(50)
	for id := range int64(3000) {
		for _, s := range jobs {
			c.must(s, id, 0, false)
		}
	}
	for range 3 {
		b.Groups.Take(b.Groups.FreeBytes())
		c.pass(time.Second)
	}
	if u := b.Producers.Usage(); u.UsedBytes > u.LimitBytes || u.Evictions > 0 {
		t.Errorf("beside full groups: %+v", u)
	}
	c.must(jobs[0], 0, 0, true)

	// The pool is full now, and only a partition beside the flood gets some new producers.
	if _, err := c.send(jobs[0], 5000, 0); !errors.Is(err, ErrNoMemory) {
		t.Errorf("a new producer of the flood: %v", err)
	}
	other, first := c.join(New()), c.nextID
	c.fill(other)
	if admitted := c.nextID - first - 1; admitted < 10 || admitted > 100 {
		t.Errorf("another partition got %d producers at once", admitted)
	}
	c.pass(time.Second)
	c.must(other, c.nextID, 0, false)
}

func TestClosedTimeIsNoSilence(t *testing.T) {
	t.Parallel()
	for _, closed := range []time.Duration{0, 48 * time.Hour, -48 * time.Hour} {
		c := clockedPool(t, budget.NewShare("", 256<<10))
		s := c.join(New())
		c.must(s, 1, 0, false)
		c.fill(s)
		s.Leave()
		s, err := Decode(s.Encode())
		testutil.Must(t, err)
		c.timeMs += closed.Milliseconds()
		c.sweptMs.Store(0)
		s.LimitIdle(c.Capacity())
		c.join(s)
		c.pass(limits.ProducerRetry - time.Second)
		s.Expire(s.lock, c.timeMs, (24 * time.Hour).Milliseconds())
		c.must(s, 1, 0, true)
		c.pass(2 * time.Second)
		if c.share.Evictions() == 0 {
			t.Errorf("closed for %v: no producer was forgotten", closed)
		}
	}
}

// A log can have many more producers than were ever in memory, with any timestamps.
func TestReplayKeepsTheNewestProducers(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	const logged, nowMs = 50_000, 1 << 40
	for name, timestampMs := range map[string]func(n int64) int64{
		"true":     func(n int64) int64 { return nowMs - (logged-n)*100 },
		"constant": func(int64) int64 { return 1000 },
		"future":   func(int64) int64 { return 2 * nowMs },
		"falling":  func(n int64) int64 { return nowMs - n },
	} {
		c := clockedPool(t, budget.NewShare("", 256<<10))
		s := New()
		s.LimitIdle(c.Capacity())
		for n := range int64(logged) {
			v := data(t, logged-n, 0, 0, false, 1)
			v.SetMaxTimestamp(timestampMs(n))
			s.Apply(v, Marker{}, Position{}, nowMs)
		}
		s.RankReplayed(nowMs, nowMs-1000)
		c.join(s)
		if s.above(partitionRecovers) {
			t.Errorf("%s: %d producers were kept", name, s.Len())
		}
		c.pass(time.Second)
		for id := range int64(3000) {
			c.must(s, id+1, 0, true)
		}
	}
}

func TestCopyWaitsForNewProducersOnly(t *testing.T) {
	t.Parallel()
	c := clockedPool(t, budget.NewShare("", 256<<10))
	s := c.join(New())
	c.must(s, 1, 0, false)
	c.fill(s)
	known := data(t, 1, 0, 1, true, 1)
	testutil.Must(t, s.CheckCopiedMemory(known))
	both := append(known, data(t, 2, 0, 9, false, 1)...)
	if err := s.CheckCopiedMemory(both); !errors.Is(err, ErrNoMemory) {
		t.Fatalf("a new producer in a full copy: %v", err)
	}
	c.pass(limits.ProducerRetry)
	testutil.Must(t, s.CheckCopiedMemory(both))
}
