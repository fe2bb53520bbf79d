package sharefetch

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A list that grows while the request is read takes five times the memory that is reserved for it.
func TestWideRequestIsReadWithoutGrowingLists(t *testing.T) {
	const partitions = 10_000
	topic := kmsg.ShareFetchRequestTopic{Partitions: make([]kmsg.ShareFetchRequestTopicPartition, partitions)}
	request := &kmsg.ShareFetchRequest{Topics: []kmsg.ShareFetchRequestTopic{topic, topic}}
	named, acknowledges := surveyPartitions(request)
	if named != 2*partitions || acknowledges {
		t.Fatalf("%d partitions, acknowledges: %v; want %d without an acknowledgement", named, acknowledges, 2*partitions)
	}
	var o operation
	o.readAcks(request, named)
	added := sessionChange(request, named).Add
	if len(o.acks) != named || cap(o.acks) != named || len(added) != named || cap(added) != named {
		t.Errorf("the lists have %d of %d and %d of %d entries, want %d each",
			len(o.acks), cap(o.acks), len(added), cap(added), named)
	}
}
