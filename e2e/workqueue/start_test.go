package workqueue

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// movingGroup is two brokers behind in-memory connections. The group moves from the first to the
// second just before the first AlterShareGroupOffsets arrives.
type movingGroup struct {
	t           *testing.T
	coordinator atomic.Int32
}

var brokerHosts = []string{"127.0.0.1", "127.0.0.2"}

func (m *movingGroup) dial(_ context.Context, _, address string) (net.Conn, error) {
	client, server := net.Pipe()
	go m.serve(server, address == brokerHosts[1]+":9092")
	return client, nil
}

func (m *movingGroup) serve(conn net.Conn, second bool) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		frame := kbin.Reader{Src: make([]byte, size)}
		if _, err := io.ReadFull(conn, frame.Src); err != nil {
			return
		}
		request := kmsg.RequestForKey(frame.Int16())
		request.SetVersion(frame.Int16())
		out := kbin.AppendInt32(make([]byte, 4), frame.Int32())
		if request.IsFlexible() && request.Key() != kmsg.ApiVersions.Int16() {
			out = append(out, 0) // no tagged fields
		}
		out = m.respond(request, second).AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		if _, err := conn.Write(out); err != nil {
			return
		}
	}
}

func (m *movingGroup) respond(request kmsg.Request, second bool) kmsg.Response {
	response := request.ResponseKind()
	switch r := response.(type) {
	case *kmsg.ApiVersionsResponse:
		for key := range int16(kmsg.MaxKey + 1) {
			if known := kmsg.RequestForKey(key); known != nil {
				api := kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: known.MaxVersion()}
				r.ApiKeys = append(r.ApiKeys, api)
			}
		}
	case *kmsg.MetadataResponse:
		for id, host := range brokerHosts {
			broker := kmsg.MetadataResponseBroker{NodeID: int32(id), Host: host, Port: 9092}
			r.Brokers = append(r.Brokers, broker)
		}
	case *kmsg.FindCoordinatorResponse:
		id := m.coordinator.Load()
		r.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{
			{Key: "workers", NodeID: id, Host: brokerHosts[id], Port: 9092},
		}
	case *kmsg.IncrementalAlterConfigsResponse:
		r.Resources = make([]kmsg.IncrementalAlterConfigsResponseResource, 1)
	case *kmsg.AlterShareGroupOffsetsResponse:
		m.coordinator.Store(1)
		if !second {
			r.ErrorCode = kerr.NotCoordinator.Code
		}
	default:
		m.t.Errorf("unexpected request %s", kmsg.NameForKey(request.Key()))
	}
	return response
}

func TestRepeatedStartFollowsTheCoordinator(t *testing.T) {
	t.Parallel()
	cluster := &movingGroup{t: t}
	client, err := kgo.NewClient(kgo.SeedBrokers(brokerHosts[0]+":9092"), kgo.Dialer(cluster.dial))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	queue := &Queue{Group: "workers", Topic: "ledger"}
	if err := queue.Start(t.Context(), client, 1); !errors.Is(err, kerr.NotCoordinator) {
		t.Fatalf("Start during the move: %v, want NOT_COORDINATOR", err)
	}
	if err := queue.Start(t.Context(), client, 1); err != nil {
		t.Errorf("Start after the move: %v", err)
	}
}
