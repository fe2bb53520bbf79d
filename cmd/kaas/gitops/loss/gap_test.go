package loss

import (
	"testing"

	"kaas/codec/offsetgap"
)

func TestEstimateLeavesGapsOut(t *testing.T) {
	const resumed = 1_000_010
	at := partition{"t", 0}
	v := survey{
		offsets: map[lookup]map[int32]int64{{"t", earliest}: {0: 0}, {"t", latest}: {0: resumed + 10}},
		sizes:   map[partition]int64{at: 2000},
		gaps:    map[partition]offsetgap.List{at: {{From: 10, To: resumed}}},
	}
	records, bytes := v.measure(at, extent{maxBytes: new(int64(500))})
	if *records != 15 || *bytes != 1500 {
		t.Errorf("%d records and %d bytes, want 15 and 1500", *records, *bytes)
	}
}
