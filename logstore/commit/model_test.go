package commit

import (
	"math"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

func near(got, want float64) bool { return math.Abs(got/want-1) <= 0.15 }

func (v *volume) checkEstimate(t *testing.T, when string) {
	t.Helper()
	e := v.model.Estimate()
	if !near(e.Latency.Seconds(), v.latency.Seconds()) || !near(e.BytesPerSecond, v.bytesPerSecond) {
		t.Errorf("%s, %s: %+v", v.name, when, e)
	}
}

func TestModelFollowsTheVolume(t *testing.T) {
	for _, v := range volumes() {
		v.start().checkEstimate(t, "at the start")

		v.load(2*time.Second, 16, opTransfer, v.model.Estimate().SliceBytes())
		v.load(time.Second, 50, opFileSync, 16<<10)
		v.checkEstimate(t, "after long queues")

		for _, bytes := range []int64{4096, 32 << 20} {
			v.free = v.now + time.Second
			v.load(time.Microsecond, 1, opJournalWrite, bytes)
		}
		v.checkEstimate(t, "after stalls")

		for range 100 {
			op := v.model.Begin(v.now, opTransfer, 2<<20)
			v.run(5 * time.Microsecond)
			v.model.End(v.now, op, 2<<20)
		}
		v.checkEstimate(t, "after writes of clean pages")

		v.bytesPerSecond /= 4
		v.latency *= 2
		v.load(3*time.Second, 1, opTransfer, 2<<20)
		v.load(3*time.Second, 1, opJournalWrite, 4096)
		v.checkEstimate(t, "after its burst credit has ended")
	}
}

func TestLimit(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, c := range map[string]struct {
		writers int
		kind    opKind
		bytes   int64
		want    Limit
	}{
		"idle":                      {0, opJournalWrite, 0, NotLimited},
		"one block after the other": {1, opJournalWrite, 4096, NotLimited},
		"large blocks":              {1, opJournalWrite, 2 << 20, LimitedByBytes},
		"large syncs":               {50, opFileSync, 2 << 20, LimitedByBytes},
		"small syncs":               {400, opFileSync, 4096, LimitedByOperations},
		"write-back of many logs":   {400, opTransfer, 4096, LimitedByOperations},
	} {
		for _, v := range volumes() {
			v.start().load(4*time.Second, c.writers, c.kind, c.bytes)
			u := v.model.Usage(v.now)
			totals := map[Limit]time.Duration{LimitedByBytes: u.LimitedByBytes, LimitedByOperations: u.LimitedByOperations}
			if u.Limit != c.want || c.want != NotLimited && totals[c.want] < time.Second {
				t.Errorf("%s on %s: %+v, want %v", name, v.name, u, c.want)
			}
			if u := v.model.Usage(v.now + time.Minute); u.Limit != NotLimited {
				t.Errorf("%s on %s: %v a minute later", name, v.name, u.Limit)
			}
		}
	}
}

// The journal gives half of the bandwidth. Where syncs give clearly more or less, the route follows.
func TestRouteIsTheFasterOne(t *testing.T) {
	const logs = 100
	for _, bytes := range []int64{4 << 10, 16 << 10, 100 << 10, 160 << 10, 1 << 20} {
		for _, v := range volumes() {
			if v.latency < minSyncCost {
				continue // there the CPU decides, which is not simulated
			}
			began := v.start().model.Usage(v.now).Bytes
			v.load(5*time.Second, logs, opFileSync, bytes)
			share := float64(v.model.Usage(v.now).Bytes-began) / v.now.Seconds() / v.bytesPerSecond
			var r routeChooser
			for range 20 {
				r.Committed(bytes)
			}
			own := r.OwnFiles(bytes, 1000, v.model.Estimate().BreakEvenBytes(logs))
			if own && share < 0.45 || !own && share > 0.7 {
				t.Errorf("%s, %d bytes: syncs give %.2f of the bandwidth, and own files is %t", v.name, bytes, share, own)
			}
		}
	}
}

func TestLoneLogPaysForTheRoundTrips(t *testing.T) {
	e := cloudDisk().start().model.Estimate()
	if one, many := e.BreakEvenBytes(1), e.BreakEvenBytes(100); one < 80<<10 || many > 80<<10 {
		t.Errorf("the break-even is %d for one log and %d for many", one, many)
	}
}

func TestCostOfSyncsExpires(t *testing.T) {
	v := cloudDisk().start()
	v.load(time.Second, 50, opFileSync, 4096)
	if cost := v.model.Estimate().SyncCost; !near(cost.Seconds(), 2/v.opsPerSecond) {
		t.Errorf("a sync of two operations costs %v", cost)
	}
	if v.model.Usage(v.now + syncCostValid); v.model.Estimate().SyncCost != 0 {
		t.Error("the cost has not expired")
	}
}

func TestRouteDoesNotAlternate(t *testing.T) {
	var r routeChooser
	for _, step := range []struct {
		bytes int64
		count int
		want  bool
	}{{90, 20, false}, {120, 20, true}, {1, 1, true}, {90, 20, true}, {50, 20, false}, {200, 1, false}} {
		for range step.count {
			r.Committed(step.bytes << 10)
		}
		if got := r.OwnFiles(step.bytes<<10, 1000, 100<<10); got != step.want {
			t.Errorf("%+v: %t", step, got)
		}
	}
}

func TestOnlySlowVolumesGetWaves(t *testing.T) {
	for _, v := range volumes() {
		if got := v.start().model.Estimate().PrefersWaves(); got != (v.name != "local") {
			t.Errorf("%s: %t", v.name, got)
		}
	}
}

func TestSlowSecondsHardlyRaiseTheCostOfSyncs(t *testing.T) {
	v := cloudDisk().start()
	v.load(5*time.Second, 50, opFileSync, 4096)
	before := v.model.Estimate().SyncCost
	v.opsPerSecond /= 3
	v.load(2*time.Second, 50, opFileSync, 4096)
	if after := v.model.Estimate().SyncCost; after <= before || after > before*5/4 {
		t.Errorf("the cost went from %v to %v", before, after)
	}
}

func TestReadersGetAsMuchAsLargeCommits(t *testing.T) {
	v := cloudDisk().start()
	v.do(opFileSync, 4<<20, func() {})
	v.do(opTransfer, 1<<20, func() {})
	if bytes := v.model.Estimate().ReadBytes(); bytes != 4<<20 {
		t.Errorf("beside a commit of 4 MiB: %d", bytes)
	}
	v.run(time.Second)
	if e := v.model.Estimate(); e.ReadBytes() != e.SliceBytes() {
		t.Errorf("after it: %d, want %d", e.ReadBytes(), e.SliceBytes())
	}
}

// The file system's own writes, or the end of a burst credit, leave less than was measured.
func TestLargeOperationsAreLimitedByBytesBelowTheEstimate(t *testing.T) {
	v := cloudDisk()
	v.bytesPerSecond = 30e6
	v.start().bytesPerSecond = 13e6
	v.load(4*time.Second, 8, opFileSync, 60_000)
	if u := v.model.Usage(v.now); u.Limit != LimitedByBytes || u.LimitedByOperations > 0 {
		t.Errorf("%+v", u)
	}
}
