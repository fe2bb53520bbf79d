package change

import (
	"testing"
	"time"
)

func TestStoreWait(t *testing.T) {
	for timeoutMs, want := range map[int32]time.Duration{-1: 25 * time.Second, 0: 25 * time.Second, 1: 900 * time.Millisecond, 30_000: 27 * time.Second, 1 << 30: 108 * time.Second} {
		if got := (Kubernetes{}).storeTimeout(timeoutMs); got != want {
			t.Errorf("timeout %d ms: got %v, want %v", timeoutMs, got, want)
		}
	}
}
