package offsetgap

import "testing"

func TestShiftLeavesGapsOut(t *testing.T) {
	gaps := List{{From: 3, To: 100}, {From: 102, To: 200}} // the records are 0 to 2, 100, 101, and from 200
	for _, c := range []struct{ offset, n, want int64 }{
		{0, 2, 2}, {0, 3, 3}, {0, 4, 101}, {0, 6, 201}, {50, 1, 101}, {50, 0, 50},
		{202, -2, 200}, {202, -3, 101}, {202, -5, 2}, {202, -9, -2}, {50, -1, 2},
	} {
		if got := gaps.Shift(c.offset, c.n); got != c.want {
			t.Errorf("%d shifted by %d is %d, want %d", c.offset, c.n, got, c.want)
		}
	}
}
