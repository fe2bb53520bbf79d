package broker

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Three partitions among idle ones have a backlog, of which only the second one's batches fit into what the others leave.
func TestBacklogsTakeTurns(t *testing.T) {
	t.Parallel()
	const partitions, fetches = 20, 9
	b := newDataBroker(t, testTopics{"t": partitions})
	batchBytes := map[int32]int{10: 200_000, 11: 20_000, 12: 200_000}
	for p, bytes := range batchBytes {
		for range 1_500_000 / bytes {
			put(t, b, "t", p, strings.Repeat("x", bytes))
		}
	}
	for _, client := range []string{"fixed order", "rotation", "reverse order", "session"} {
		spec := fetchSpec{version: 12, topic: "t", partitions: map[int32]int64{}, epoch: -1}
		for p := range int32(partitions) {
			spec.partitions[p] = 0
		}
		c, led := testConnection(), map[int32]int{}
		for i := range fetches {
			request := fetchOf(t, b, spec)
			switch named := request.Topics[0].Partitions; client {
			case "rotation":
				request.Topics[0].Partitions = slices.Concat(named[i:], named[:i])
			case "reverse order":
				slices.Reverse(named)
			case "session":
				request.SessionEpoch = int32(i)
			}
			got := receive[*kmsg.FetchResponse](t, request, send(t, b, c, request))
			spec.session = got.SessionID
			for _, p := range got.Topics[0].Partitions {
				if len(p.RecordBatches) >= 1_000_000 {
					led[p.Partition]++
				}
			}
		}
		if !maps.Equal(led, map[int32]int{10: 3, 11: 3, 12: 3}) {
			t.Errorf("%s: full answers by partition: %v", client, led)
		}
	}
}
