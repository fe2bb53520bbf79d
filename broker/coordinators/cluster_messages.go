package coordinators

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kbin"

	"kaas/coord/txn"
)

// The bodies of requests between brokers, in the primitive types of Kafka's protocol. A reader ignores
// bytes after the fields that it knows. docs/dev/formats/peer.md describes them.

var errMalformedMessage = errors.New("a message from another broker is malformed")

func encodeMarkers(m marker, targets []markerTarget) []byte {
	b := kbin.AppendInt64(nil, m.producerID)
	b = kbin.AppendInt16(b, m.epoch)
	b = kbin.AppendInt32(b, m.coordinatorEpoch)
	b = kbin.AppendBool(b, m.commit)
	b = kbin.AppendBool(b, m.raised)
	b = kbin.AppendArrayLen(b, len(targets))
	for _, target := range targets {
		b = kbin.AppendUuid(b, target.topicID)
		b = kbin.AppendInt32(b, target.partition)
		b = kbin.AppendInt32(b, target.leaderEpoch)
	}
	return b
}

func decodeMarkers(body []byte) (m marker, targets []markerTarget, err error) {
	r := kbin.Reader{Src: body}
	m = marker{producerID: r.Int64(), epoch: r.Int16(), coordinatorEpoch: r.Int32(), commit: r.Bool(), raised: r.Bool()}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		targets = append(targets, markerTarget{topicID: r.Uuid(), partition: r.Int32(), leaderEpoch: r.Int32()})
	}
	if !r.Ok() {
		return marker{}, nil, errMalformedMessage
	}
	return m, targets, nil
}

func encodeEnlist(request txn.AddRequest, add bool) []byte {
	b := kbin.AppendCompactString(nil, request.TransactionalID)
	b = kbin.AppendInt64(b, request.ProducerID)
	b = kbin.AppendInt16(b, request.ProducerEpoch)
	b = kbin.AppendBool(b, add)
	b = kbin.AppendArrayLen(b, len(request.Partitions))
	for _, p := range request.Partitions {
		b = kbin.AppendCompactString(b, p.Topic)
		b = kbin.AppendInt32(b, p.Partition)
	}
	return b
}

func decodeEnlist(body []byte) (request txn.AddRequest, add bool, err error) {
	r := kbin.Reader{Src: body}
	request = txn.AddRequest{TransactionalID: r.CompactString(), ProducerID: r.Int64(), ProducerEpoch: r.Int16(), ClientVersion: txn.Version2}
	add = r.Bool()
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		request.Partitions = append(request.Partitions, txn.TopicPartition{Topic: r.CompactString(), Partition: r.Int32()})
	}
	if !r.Ok() {
		return txn.AddRequest{}, false, errMalformedMessage
	}
	return request, add, nil
}

func encodeCodes(codes []int16) []byte {
	b := kbin.AppendArrayLen(nil, len(codes))
	for _, code := range codes {
		b = kbin.AppendInt16(b, code)
	}
	return b
}

// decodeCodes fails unless there are n codes.
func decodeCodes(body []byte, n int) ([]int16, error) {
	r := kbin.Reader{Src: body}
	if int(r.ArrayLen()) != n {
		return nil, errMalformedMessage
	}
	codes := make([]int16, n)
	for i := range codes {
		codes[i] = r.Int16()
	}
	if !r.Ok() {
		return nil, errMalformedMessage
	}
	return codes, nil
}
