package clock

import (
	"math"
	"testing"
	"time"
)

func TestBackoffDoublesUpToMax(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		backoff Backoff
		want    []time.Duration
	}{
		{Backoff{First: 5, Max: 30}, []time.Duration{5, 10, 20, 30, 30}},
		{Backoff{First: 5, Max: 11}, []time.Duration{5, 10, 11, 11}},
		{Backoff{First: 5, Max: 3}, []time.Duration{5, 3, 3}},
		{Backoff{First: 0, Max: 3}, []time.Duration{0, 0}},
	} {
		for range 2 {
			for i, want := range c.want {
				if got := c.backoff.Next(); got != want {
					t.Errorf("%+v: delay %d is %v, want %v", c.backoff, i, got, want)
				}
			}
			c.backoff.Reset()
		}
	}
}

func TestBackoffDoesNotOverflow(t *testing.T) {
	t.Parallel()
	backoff := Backoff{First: time.Second, Max: math.MaxInt64}
	if got := backoff.Delay(math.MaxInt); got != backoff.Max {
		t.Errorf("the delay is %v, want %v", got, backoff.Max)
	}
}
