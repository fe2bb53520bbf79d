package server

import (
	"fmt"
	"math"
	"runtime/debug"
	"slices"
	"testing"
)

func TestMemoryIsReturnedOncePerPeak(t *testing.T) {
	for name, c := range map[string]struct {
		samples []int64
		ends    []int
	}{
		"steady":    {[]int64{50, 45, 45, 45, 45, 45, 45, 45}, nil},
		"recurring": {[]int64{50, 0, 0, 0, 0, 50, 0, 0, 0, 0}, nil},
		"over":      {[]int64{50, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5}, []int{5}},
		"in steps":  {[]int64{50, 30, 30, 30, 30, 30, 0, 0, 0, 0, 0}, []int{5, 10}},
	} {
		d := peakDetector{dropBytes: 10}
		var ends []int
		for i, used := range c.samples {
			if d.ended(used) {
				ends = append(ends, i)
			}
		}
		if !slices.Equal(ends, c.ends) {
			t.Errorf("%s: peaks end at %v, want %v", name, ends, c.ends)
		}
	}
}

func TestGOMEMLIMITOnlyLowersTheBudget(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	t.Setenv("GOMEMLIMIT", "")
	whole := usableMemory()
	for target, want := range map[int64]int64{1: 128 << 20, 192 << 20: 256 << 20, math.MaxInt64: whole} {
		t.Setenv("GOMEMLIMIT", fmt.Sprint(target))
		debug.SetMemoryLimit(target)
		if got := usableMemory(); got != want {
			t.Errorf("GOMEMLIMIT=%d: %d bytes are divided, want %d", target, got, want)
		}
	}
}
