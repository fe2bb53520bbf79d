package commit

import (
	"testing"
	"time"
)

// turn writes a half back while commits fill the other, with a share of the volume's bandwidth.
// It returns how full that one is at the end, and the longest commit.
func (v *volume) turn(logs int, share float64) (filled float64, longest time.Duration) {
	const halfBytes = 64 << 20
	var used, written int64
	began := v.now
	var round, step func()
	round = func() {
		due := int64(share*v.bytesPerSecond*(v.now-began).Seconds()) - used
		bytes, at := min(max(due, 4096), 2<<20), v.now
		v.do(opJournalWrite, bytes, func() {
			used += bytes
			longest = max(longest, v.now-at)
			round()
		})
	}
	step = func() {
		s := halfStep(float64(written)/halfBytes, float64(used)/halfBytes)
		bytes := min(v.model.Estimate().SliceBytes(), int64(halfBytes/logs))
		left, at := s.Slices, v.now
		for range s.Slices {
			v.do(opTransfer, bytes, func() {
				written += bytes
				if left--; left == 0 {
					v.after(s.Rest(v.now-at), step)
				}
			})
		}
	}
	round()
	step()
	for written < halfBytes {
		v.run(time.Millisecond)
	}
	return float64(used) / halfBytes, longest
}

func TestWriteBackOfALightLoadDelaysACommitByOneSlice(t *testing.T) {
	for _, v := range volumes() {
		_, longest := v.start().turn(12, 0.05)
		e := v.model.Estimate()
		if most := v.latency + e.timeOf(e.SliceBytes())*5/4; longest > most || most > max(10*v.latency, 2*minSliceTime) {
			t.Errorf("%s: a commit took %v, want at most %v", v.name, longest, most)
		}
	}
}

func TestWriteBackEndsBeforeTheOtherHalfIsFull(t *testing.T) {
	for _, c := range []struct {
		logs  int
		share float64
	}{{1, 0.4}, {100, 0.4}, {1000, 0.16}, {100, 5}} {
		for _, v := range volumes() {
			if filled, _ := v.start().turn(c.logs, c.share); filled > 1 {
				t.Errorf("%s, %+v: the other half would be %.2f full", v.name, c, filled)
			}
		}
	}
}

func TestHalfBytes(t *testing.T) {
	for _, c := range []struct {
		logs            int
		perSecond, want int64
	}{
		{50, 20 << 10, 128 << 10},
		{1, 500 << 20, 8 << 20},
		{12, 6 << 20, 16 << 20},
		{100, 1 << 20, 8 << 20},
		{100, 7 << 20, 16 << 20},
		{1000, 20 << 20, 64 << 20},
	} {
		if got := halfBytesFor(c.logs, c.perSecond, time.Second); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
