package server

import (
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
