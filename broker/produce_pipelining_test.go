package broker

import "testing"

func TestPipelining(t *testing.T) {
	t.Parallel()
	var p pipelining
	for _, step := range []struct {
		name            string
		inFlight, count int
		want            bool
	}{
		{"it waits for each answer", 1, 100, false},
		{"it sends on", 2, 1, true},
		{"its window is full", clientWindow, 3, false},
		{"the answers were quick", 1, pipeliningMemory - 1, true},
		{"it waits again", 1, 100, false},
	} {
		for range step.count {
			if got := p.next(step.inFlight); got != step.want {
				t.Fatalf("%s: %t", step.name, got)
			}
		}
	}
}
