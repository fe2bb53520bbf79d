package cli

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/mirror/report"
)

// respondWith serves a connection with versions that have no tagged fields in their headers.
func respondWith(conn net.Conn, responses func(kmsg.Key) kmsg.Response) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		response := responses(kmsg.Key(binary.BigEndian.Uint16(frame)))
		response.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		body := response.AppendTo(slices.Clone(frame[4:8]))
		if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)); err != nil {
			return
		}
	}
}

func TestBrokerThatHangsHidesNoOtherReport(t *testing.T) {
	t.Parallel()
	var listeners []net.Listener
	var brokers []kmsg.MetadataResponseBroker
	for id := range int32(2) {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		listeners = append(listeners, listener)
		brokers = append(brokers, kmsg.MetadataResponseBroker{NodeID: id, Host: "127.0.0.1", Port: int32(listener.Addr().(*net.TCPAddr).Port)})
	}
	text, err := json.Marshal(report.Report{Broker: 1, Partitions: []report.Partition{{Topic: "orders", State: report.Following}}})
	if err != nil {
		t.Fatal(err)
	}
	responses := func(key kmsg.Key) kmsg.Response {
		switch key {
		case kmsg.ApiVersions:
			return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
				{ApiKey: 3, MaxVersion: 8}, {ApiKey: 18, MaxVersion: 3}, {ApiKey: 32, MaxVersion: 3}}}
		case kmsg.Metadata:
			return &kmsg.MetadataResponse{Brokers: brokers, Topics: []kmsg.MetadataResponseTopic{{
				Topic: new("orders"), Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 1}, {Partition: 1, Leader: 0}}}}}
		}
		return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{
			Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: report.Key, Value: new(string(text))}}}}}
	}
	// Broker 0 accepts no connection.
	go func() {
		for conn, err := listeners[1].Accept(); err == nil; conn, err = listeners[1].Accept() {
			go respondWith(conn, responses)
		}
	}()
	var out strings.Builder
	options := Options{Bootstrap: listeners[1].Addr().String(), Timeout: 30 * time.Second, Out: &out, Err: &out}
	testutil.Eventually(t, func() error {
		err = RunAdmin(t.Context(), options, func(ctx context.Context, s *Session) error { return s.MirrorStatus(ctx, nil, true) })
		if err != nil && out.Len() == 0 && strings.Contains(err.Error(), "mirror status of broker") {
			return err // no report came within mirrorReportTimeout, as after a stall
		}
		return nil
	})
	for _, want := range []string{"orders 0 following", "orders 1 unreported", "the leader, broker 0, does not answer"} {
		if got := strings.Join(strings.Fields(out.String()), " "); err == nil || !strings.Contains(got, want) {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	}
}
