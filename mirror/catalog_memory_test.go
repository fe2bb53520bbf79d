package mirror

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
)

func TestListOfALargeSourceIsBounded(t *testing.T) {
	source := func() *kmsg.MetadataResponse {
		response := new(kmsg.MetadataResponse)
		for i := range 10_000 {
			partitions := make([]kmsg.MetadataResponseTopicPartition, 10)
			for p := range partitions {
				partitions[p] = kmsg.MetadataResponseTopicPartition{
					Partition: int32(p), Replicas: make([]int32, 3), ISR: make([]int32, 3),
				}
			}
			topic := kmsg.MetadataResponseTopic{Topic: new(fmt.Sprint("orders-", i)), Partitions: partitions}
			response.Topics = append(response.Topics, topic)
		}
		return response
	}
	heapBytes := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	memory := budget.New(128 << 20)
	c := newCatalog(&Copier{o: Options{Memory: memory}}, nil)
	if err := c.setList(source(), func(string) bool { return true }); !errors.Is(err, errTooManyTopics) {
		t.Errorf("all topics: %v", err)
	}
	testutil.Must(t, c.setList(source(), func(name string) bool { return strings.HasSuffix(name, "0") }))
	counted, with := memory.Mirroring.UsedBytes(), heapBytes()
	c.dropList()
	if taken := with - heapBytes(); taken > counted*5/4 || taken < counted/2 {
		t.Errorf("%d bytes are counted for %d", counted, taken)
	}
	if used := memory.Mirroring.UsedBytes(); used != 0 {
		t.Errorf("%d bytes are still counted", used)
	}
	runtime.KeepAlive(c)
}
