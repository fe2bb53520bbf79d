package coordinators

import (
	"bytes"
	"errors"
	"testing"

	"kaas/cluster/assignment"
	"kaas/coord/share"
	"kaas/coord/txn"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/netio/peer"
)

// Each request of a peer gets one response that its sender can read.
func FuzzPeerRequest(f *testing.F) {
	const markers, enlist, shareState, hold, methods = 0, 1, 2, 3, 4
	placeholder := meta.UUID([]byte("the id of orders"))
	f.Add(uint8(markers), encodeMarkers(marker{producerID: testProducerID, commit: true},
		[]markerTarget{{topicID: placeholder}, {partition: 1}}))
	f.Add(uint8(enlist), encodeEnlist(txn.AddRequest{
		TransactionalID: "id", ProducerID: testProducerID, Partitions: []txn.TopicPartition{{Topic: "orders"}},
	}, true))
	f.Add(uint8(shareState), (&share.StateRequest{Op: share.OpWrite}).Marshal())
	f.Add(uint8(hold), []byte{1})
	f.Fuzz(func(t *testing.T, method uint8, request []byte) {
		k := &testCluster{t: t, log: assignment.NewMemory("cluster")}
		b := k.addBroker(1)
		k.a, k.b, k.c = b, b, b
		c := b.mode.(*cluster)
		switch method % methods {
		case markers:
			id := k.addTopic("orders", b).TopicID
			request = bytes.ReplaceAll(request, placeholder[:], id[:])
			_, targets, malformed := decodeMarkers(request)
			wantPeerCodes(t, c.serveMarkers, request, len(targets), malformed)
		case enlist:
			k.addTopic("orders", b)
			k.addTopic(meta.TransactionStateTopic, b)
			k.initProducer(b)
			asked, _, malformed := decodeEnlist(request)
			wantPeerCodes(t, c.serveEnlist, request, len(asked.Partitions), malformed)
		case shareState:
			k.addTopic(meta.ShareGroupStateTopic, b)
			if response, err := testutil.AskHandler(t, c.serveShareState, request); err == nil {
				testutil.Must(t, new(share.State).Unmarshal(response[2:]))
			}
		case hold:
			if _, err := testutil.AskHandler(t, c.serveHold, request); (err == nil) != (len(request) > 0) {
				t.Fatalf("the error is %v", err)
			}
		}
	})
}

func wantPeerCodes(t *testing.T, handle peer.Handler, request []byte, count int, wantErr error) {
	response, err := testutil.AskHandler(t, handle, request)
	if !errors.Is(err, wantErr) {
		t.Fatalf("the error is %v, want %v", err, wantErr)
	}
	if err == nil {
		_, err = decodeCodes(response, count)
		testutil.Must(t, err)
	}
}
