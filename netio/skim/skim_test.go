package skim

import (
	"bytes"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func requestWith(version int16, records []byte) []byte {
	request := &kmsg.ProduceRequest{Version: version, Acks: -1}
	if version%2 == 1 {
		request.TransactionID = new("job")
	}
	request.UnknownTags.Set(7, []byte("request"))
	for _, partitions := range []int32{2, 0, 130} {
		topic := kmsg.ProduceRequestTopic{Topic: "orders", TopicID: [16]byte{1}}
		topic.UnknownTags.Set(300, []byte("topic"))
		for index := range partitions {
			partition := kmsg.ProduceRequestTopicPartition{Partition: index, Records: records}
			partition.UnknownTags.Set(9, []byte("partition"))
			topic.Partitions = append(topic.Partitions, partition)
		}
		request.Topics = append(request.Topics, topic)
	}
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("app")).AppendRequest(nil, request, 5)[4:]
}

func skimmed(request []byte, pieceBytes int) ([]byte, error) {
	var p Produce
	for piece := range slices.Chunk(request, pieceBytes) {
		if err := p.Add(piece); err != nil {
			return nil, err
		}
	}
	return p.Result()
}

func TestOnlyRecordsAreReplaced(t *testing.T) {
	for version := range new(kmsg.ProduceRequest).MaxVersion() + 1 {
		want := requestWith(version, []byte(marker))
		for _, records := range [][]byte{nil, make([]byte, 200)} {
			for _, pieceBytes := range []int{1, 7, 1 << 20} {
				got, err := skimmed(requestWith(version, records), pieceBytes)
				if err != nil || !bytes.Equal(got, want) {
					t.Errorf("v%d in pieces of %d bytes differs: %v", version, pieceBytes, err)
				}
			}
		}
	}
}

func TestInvalidRequests(t *testing.T) {
	for _, version := range []int16{8, 13} {
		request := requestWith(version, []byte("x"))
		for cut := range request {
			if _, err := skimmed(request[:cut], 100); err == nil {
				t.Fatalf("v%d is accepted with %d of %d bytes", version, cut, len(request))
			}
		}
		if _, err := skimmed(append(request, 0), 100); err == nil {
			t.Errorf("v%d is accepted with a further byte", version)
		}
		for _, filler := range []byte{0, 0xff} {
			endless := append(request[:4:4], bytes.Repeat([]byte{filler}, MaxBytes)...)
			if new(Produce).Add(endless) == nil {
				t.Errorf("v%d keeps more than MaxBytes", version)
			}
		}
	}
}
