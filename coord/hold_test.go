package coord_test

import (
	"testing"
	"testing/synctest"
	"time"

	"kaas/coord/coordtest"
)

func TestHoldDelaysTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRuntime(t)
		r.Load(0, coordtest.NewLog())
		callWhenLoaded(t, r, 0, writeWord("a", "1"))
		for _, want := range []time.Duration{time.Second, time.Millisecond} {
			began := time.Now()
			if r.Hold(time.Second); want < time.Second {
				time.AfterFunc(want, func() { r.Hold(0) })
			}
			if err := call(r, 0, writeWord("a", "2")); err != nil || time.Since(began) != want {
				t.Errorf("answered after %v, want %v: %v", time.Since(began), want, err)
			}
		}
	})
}
