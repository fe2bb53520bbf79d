package codec

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/limits"
)

// The broker copies a topic name for each partition below it, so a long name would multiply.
func TestViewsRefuseLongTopicNames(t *testing.T) {
	t.Parallel()
	for n, valid := range map[int]bool{limits.DataNameBytes: true, limits.DataNameBytes + 1: false} {
		name := strings.Repeat("x", n)
		fetch := kmsg.FetchRequest{Version: 11, Topics: []kmsg.FetchRequestTopic{{Topic: name, Partitions: make([]kmsg.FetchRequestTopicPartition, 1)}}}
		if _, err := ParseFetch(11, fetch.AppendTo(nil)); (err == nil) != valid {
			t.Errorf("Fetch with a name of %d bytes: %v", n, err)
		}
		produce := kmsg.ProduceRequest{Version: 9, Topics: []kmsg.ProduceRequestTopic{{Topic: name, Partitions: make([]kmsg.ProduceRequestTopicPartition, 1)}}}
		if _, err := ParseProduce(9, produce.AppendTo(nil)); (err == nil) != valid {
			t.Errorf("Produce with a name of %d bytes: %v", n, err)
		}
	}
}
