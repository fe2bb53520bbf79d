package quota

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
	"unsafe"

	"kaas/internal/budget"
)

// withClockSet returns what time.Now would give at the same moment after a step of the wall clock.
func withClockSet(now time.Time, step time.Duration) time.Time {
	stepped := now.Add(step)
	(*[2]int64)(unsafe.Pointer(&stepped))[1] -= int64(step) // the monotonic reading
	return stepped
}

func TestDebtIgnoresStepsOfTheClock(t *testing.T) {
	for _, step := range []time.Duration{time.Hour, -time.Hour} {
		var b bucket
		now := time.Now()
		b.set(Produce, 100, now)
		b.charge(400, now)
		if got := b.charge(0, withClockSet(now.Add(time.Second), step)); got != 2*time.Second {
			t.Errorf("after a step of %v the throttle is %v, want 2s", step, got)
		}
	}
}

func TestOverridesAreCountedAndLeaveNothing(t *testing.T) {
	resources := map[string]map[string]float64{}
	m, share := manager(resources), budget.NewShare("resources", 2*(overrideBytes+1))
	m.UseMemory(share)
	for i, want := range []error{nil, nil, ErrNoMemory} {
		err := m.Override(fmt.Sprint(i), map[string]*float64{ProducerByteRate: value(1)})
		if !errors.Is(err, want) {
			t.Fatalf("override %d: %v", i, err)
		}
		connect(m, fmt.Sprint(i), "")
	}
	resources["0"] = nil
	m.Refresh()
	err := m.Override("1", map[string]*float64{ProducerByteRate: nil})
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil || share.UsedBytes() != 0 || len(m.clients) != 0 {
		t.Errorf("%d bytes and %d clients are left: %v", share.UsedBytes(), len(m.clients), err)
	}
}

func TestClientIDsTakeBoundedMemory(t *testing.T) {
	long := strings.Repeat("x", 30_000)
	m := managerWith(t, map[string]map[string]string{
		"clients/<default>": {ProducerByteRate: "1"},
		"clients/" + long:   {ProducerByteRate: "2"},
	})
	m.UseMemory(budget.NewShare("resources", 10*shareBytesPerBucket))
	if rate := connect(m, "u", long).bucket(Produce).rate(); rate != 2 {
		t.Errorf("the long client id of a rule has the rate %v", rate)
	}
	buckets := map[*bucket]bool{}
	for i := range 100 {
		c := connect(m, "u", fmt.Sprint(long, i))
		if c.Charge(Produce, 1000) == 0 || len(c.binding().clientID) > longClientIDBytes {
			t.Fatalf("client %d is not throttled, or its id is kept", i)
		}
		buckets[c.bucket(Produce)] = true
	}
	if len(buckets) < 8 || len(buckets) > 11 {
		t.Errorf("the clients have %d buckets, want about 10", len(buckets))
	}
}
