package bench

import (
	"io"
	"testing"
)

func TestLinkLoadOfTheGuardIsSelectedByName(t *testing.T) {
	for text, want := range map[string]int{"": 1, "link": 1, "paced": 0} {
		if got := len(linkGuardLoads(text, guardOptions{}, guardOptions{}, io.Discard)); got != want {
			t.Errorf("time/%s selects %d loads on a link, want %d", text, got, want)
		}
	}
}
