package bench

import (
	"bytes"
	"strings"
	"testing"

	"kaas/bench/rig"
)

func TestBootstrap(t *testing.T) {
	t.Parallel()
	if low, high := bootstrap([]float64{2, 2, 2}, 0.95); low != 2 || high != 2 {
		t.Errorf("%v %v", low, high)
	}
	if low, high := bootstrap([]float64{1, 2, 3, 4, 5, 6, 7, 8}, 0.95); low < 1 || low > 3.5 || high < 5.5 || high > 8 {
		t.Errorf("%v %v", low, high)
	}
}

// What waits is no work of a request.
func TestIdle(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]bool{"runtime.mcall": true, "runtime.futexsleep": true, "runtime.memmove": false, "runtime.mallocgc": false, "kaas/netio.x": false} {
		if rig.IdleFunction(name) != want {
			t.Errorf("%s", name)
		}
	}
}

// A new baseline says why.
func TestBaselineWithoutAReason(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	if err := saveBaseline(t.Context(), guardOptions{}, &out); err == nil || !strings.Contains(err.Error(), "reason") {
		t.Errorf("without a reason: %v", err)
	}
}
