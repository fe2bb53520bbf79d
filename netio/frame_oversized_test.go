package netio

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/budget"
)

func produceFrame(records []byte) []byte {
	request := &kmsg.ProduceRequest{Version: 9, Topics: []kmsg.ProduceRequestTopic{{
		Topic:      "t",
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}, {Partition: 1, Records: records}},
	}}}
	return new(kmsg.RequestFormatter).AppendRequest(nil, request, 1)
}

func TestOversizedProduceBorrowsOrIsSkimmed(t *testing.T) {
	t.Parallel()
	_, addr := startWithMemory(t, &testHandler{frame: echo}, budget.New(8<<20), noReviews)
	fitting := produceFrame(bytes.Repeat([]byte("abc"), 400_000))
	tooLarge := produceFrame(make([]byte, 2<<20))
	for _, frame := range [][]byte{fitting, tooLarge} {
		abandoned := dial(t, addr)
		send(t, abandoned, frame[:len(frame)/30])
		abandoned.Close()
	}
	c := dial(t, addr)
	send(t, c, append(tooLarge, fitting...))
	if got := receiveFrame(t, c); !bytes.Equal(got, produceFrame([]byte("skimmed"))[4:]) {
		t.Errorf("the handler got %d bytes in place of the skimmed request", len(got))
	}
	if !bytes.Equal(receiveFrame(t, c), fitting[4:]) {
		t.Error("the request behind it came back changed")
	}
	send(t, c, frameOf(tooLarge[4:len(tooLarge)-100]))
	expectClosed(t, c)
}
