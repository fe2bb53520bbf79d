package segment

import "testing"

// A size is told only of the offset that it was found for, whichever others share its word or its low bits.
func TestOversizedBatches(t *testing.T) {
	t.Parallel()
	var m oversizedBatches
	if m.exceeds(0, -1) {
		t.Error("the zero value knows a batch")
	}
	m.add(7, 100)
	m.add(-1, 100) // before a segment that compaction has left
	m.add(1<<32+8, 100)
	for offset := int64(-100); offset < 100; offset++ {
		if m.exceeds(offset, 99) != (offset == 7) || m.exceeds(offset, 100) || m.exceeds(1<<32+offset, 99) {
			t.Errorf("offset %d", offset)
		}
	}
}
