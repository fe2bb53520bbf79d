package groupcommit

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"
)

// TestBehind: one log is synced, one waits for the rest after that, a third is dropped, and nobody who offers waits.
func TestBehind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began, at := time.Now(), map[string]time.Duration{}
		b := Behind[string]{Sync: func(log string) {
			at[log] = time.Since(began)
			time.Sleep(time.Millisecond)
		}}
		for _, log := range []string{"a", "b", "c"} {
			b.Offer(log)
			synctest.Wait()
		}
		if waited := time.Since(began); waited != 0 {
			t.Errorf("offers took %v", waited)
		}
		b.Stop()
		if want := (map[string]time.Duration{"a": 0, "b": (1 + commitBehindRestFactor) * time.Millisecond}); !maps.Equal(at, want) {
			t.Errorf("synced at %v, want %v", at, want)
		}
	})
}
