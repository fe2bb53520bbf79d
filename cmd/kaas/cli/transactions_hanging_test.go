package cli

import (
	"strings"
	"testing"
)

func TestAbortNeedsTheProducerNamed(t *testing.T) {
	x := hangingTransaction{Topic: "orders", ProducerID: 7}
	for _, others := range [][]int64{nil, {8}} {
		if err := (Hanging{Producers: others}).confirm(x); err == nil || !strings.Contains(err.Error(), "--producer-id 7") {
			t.Errorf("producers %v: got %v, want a refusal that names the flag", others, err)
		}
	}
	if err := (Hanging{Producers: []int64{8, 7}}).confirm(x); err != nil {
		t.Error(err)
	}
}
