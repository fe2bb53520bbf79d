package cli

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// foreignBroker is not kaas. It closes the connection at any DeleteTopics, and notes its version.
type foreignBroker struct {
	port       int32
	advertised int16

	mu sync.Mutex
	// +checklocks:mu
	deletions []int16
}

func (b *foreignBroker) serve(conn net.Conn) {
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
		key, version := int16(binary.BigEndian.Uint16(frame)), int16(binary.BigEndian.Uint16(frame[2:]))
		var response kmsg.Response
		switch kmsg.Key(key) {
		case kmsg.ApiVersions:
			response = &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
				{ApiKey: 3, MaxVersion: 8}, {ApiKey: 18, MaxVersion: 3}, {ApiKey: 20, MaxVersion: b.advertised}, {ApiKey: 32, MaxVersion: 3}}}
		case kmsg.Metadata:
			response = &kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{Host: "127.0.0.1", Port: b.port}}}
		case kmsg.DescribeConfigs:
			response = &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{}}}
		default:
			b.mu.Lock()
			b.deletions = append(b.deletions, version)
			b.mu.Unlock()
			return
		}
		response.SetVersion(version)
		body := response.AppendTo(slices.Clone(frame[4:8]))
		if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)); err != nil {
			return
		}
	}
}

func TestDryRunSendsNothingThatCouldDelete(t *testing.T) {
	t.Parallel()
	for advertised, want := range map[int16][]int16{3: {7}, 6: {7}, 7: nil} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { listener.Close() })
		b := &foreignBroker{port: int32(listener.Addr().(*net.TCPAddr).Port), advertised: advertised}
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				go b.serve(conn)
			}
		}()
		err = RunAdmin(t.Context(), Options{Bootstrap: listener.Addr().String(), Timeout: time.Minute}, func(ctx context.Context, s *Session) error {
			return s.DeleteTopics(ctx, []string{"orders"}, TopicDeletion{DryRun: true})
		})
		b.mu.Lock()
		if err == nil || !strings.Contains(err.Error(), "does not support --dry-run") || !slices.Equal(slices.Compact(b.deletions), want) {
			t.Errorf("with v%d advertised, the broker got versions %v, want %v: %v", advertised, b.deletions, want, err)
		}
		b.mu.Unlock()
	}
	body := (&validateDeletionRequest{kmsg.DeleteTopicsRequest{Version: 6}}).AppendTo(nil)
	if err := (&kmsg.DeleteTopicsRequest{Version: 6}).ReadFrom(body); err == nil {
		t.Error("a broker that ignores the version would take the request for a deletion")
	}
}
