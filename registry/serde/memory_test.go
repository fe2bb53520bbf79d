package serde

import (
	"errors"
	"slices"
	"strings"
	"testing"

	shares "kaas/internal/budget"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
)

func TestRegistryKeepsWithinABrokersMemory(t *testing.T) {
	schemas := slices.Repeat([]fixture{{Text: arrayOf(`"int"`)}}, 100)
	schemas = append(schemas, fixture{Text: `"int"` + strings.Repeat(" ", 20_000)})
	url := serve(t, memregistry.StaticHandler("", schemas...))
	r, memory := open(t, url), shares.New(16<<20)
	r.RunInBroker(&memory, nil)
	for id := range 100 {
		_, err := r.Decode(t.Context(), withID(1+id, "\x00"))
		testutil.Must(t, err)
	}
	if u := memory.Console.Usage(); u.UsedBytes > u.LimitBytes || u.Evictions == 0 {
		t.Errorf("%+v", u)
	}
	if _, err := r.Decode(t.Context(), withID(101, "\x00")); err == nil || !strings.Contains(err.Error(), "memory limit") {
		t.Errorf("a large schema: %v", err)
	}
	large := withID(1, long(50_000)+strings.Repeat("\x00", 50_001))
	_, err := open(t, url).Decode(t.Context(), large)
	testutil.Must(t, err)
	if _, err := r.Decode(t.Context(), large); !errors.Is(err, errExpands) {
		t.Errorf("a large value: %v", err)
	}
}
