package capacity

import (
	"fmt"
	"runtime"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func TestHistoryOfOneResourceStaysSmall(t *testing.T) {
	for _, keys := range []int{0, 1, 30} {
		var history History
		before := testutil.LiveHeapBytes()
		for i := range 8000 {
			topic := meta.NewKafkaTopic("t")
			topic.Spec.Config, topic.Status.Config = map[string]any{}, map[string]string{}
			for key := range keys {
				topic.Spec.Config[fmt.Sprint(key)], topic.Status.Config[fmt.Sprint(key)] = i, "1"
			}
			history.Add(meta.Event{Type: meta.Modified, Object: topic}, 1)
		}
		if bytes := testutil.LiveHeapBytes() - before; bytes > historyBytes*5/4 {
			t.Errorf("versions with %d keys take %d bytes", keys, bytes)
		}
		runtime.KeepAlive(history)
	}
}
