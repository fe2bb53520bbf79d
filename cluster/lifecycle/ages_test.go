package lifecycle

import (
	"testing"
	"time"

	"kaas/cluster/assignment"
)

func TestAgeOfARemovalIgnoresClockSteps(t *testing.T) {
	at := time.Unix(1_800_000_000, 0)
	topics := []*assignment.Topic{{Removal: &assignment.Removal{At: at}}}
	for _, step := range []time.Duration{time.Hour, -time.Hour} {
		var ages removalAges
		ages.observe(topics, reading{wall: at.Add(time.Second).UnixNano()})
		later := reading{wall: at.Add(3*time.Second + step).UnixNano(), monotonic: int64(2 * time.Second)}
		ages.observe(topics, later)
		if age := ages.of(at, later); age != 3*time.Second {
			t.Errorf("after a step of %v the age is %v", step, age)
		}
	}
}
