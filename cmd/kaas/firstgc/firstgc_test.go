package firstgc

import (
	"runtime"
	"runtime/metrics"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestOnlyTheFirstCollectionIsPostponed(t *testing.T) {
	testutil.Await(t, "the usual setting is back", func() bool {
		runtime.GC()
		setting := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(setting)
		return setting[0].Value.Uint64() != percent
	})
}
