package cli

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/broker/traffic"
	"kaas/codec/extension"
	"kaas/internal/testkit/testutil"
)

// listingBroker knows ApiVersions, Metadata and DescribeConfigs. Without clients, it skips the tag as
// Apache Kafka does.
type listingBroker struct {
	clients []traffic.Client
	hangs   atomic.Bool
}

func startListingBrokers(t *testing.T, brokers ...*listingBroker) (bootstrap string) {
	var listeners []net.Listener
	var cluster []kmsg.MetadataResponseBroker
	for id := range brokers {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		testutil.Must(t, err)
		t.Cleanup(func() { _ = listener.Close() })
		listeners = append(listeners, listener)
		port := listener.Addr().(*net.TCPAddr).Port
		cluster = append(cluster, kmsg.MetadataResponseBroker{NodeID: int32(id), Host: "127.0.0.1", Port: int32(port)})
	}
	for id, listener := range listeners {
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				go brokers[id].serve(conn, cluster)
			}
		}()
	}
	return listeners[0].Addr().String()
}

func (b *listingBroker) serve(conn net.Conn, cluster []kmsg.MetadataResponseBroker) {
	defer func() { _ = conn.Close() }()
	for {
		var size int32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		response := kmsg.ResponseForKey(int16(binary.BigEndian.Uint16(request)))
		response.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))
		frame := append(make([]byte, 4), request[4:8]...)
		switch r := response.(type) {
		case *kmsg.ApiVersionsResponse:
			r.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: 3, MaxVersion: 8}, {ApiKey: 32, MaxVersion: 4}}
		case *kmsg.MetadataResponse:
			r.Brokers = cluster
		case *kmsg.DescribeConfigsResponse:
			frame = append(frame, 0)
			if b.hangs.Load() {
				continue
			}
			if b.clients != nil {
				extension.ListClients.Answer(&r.UnknownTags, traffic.Result{Now: time.Now(), Clients: b.clients})
			}
		}
		frame = response.AppendTo(frame)
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		if _, err := conn.Write(frame); err != nil {
			return
		}
	}
}

func busyClient(broker int32, id string, rate float64) traffic.Client {
	return traffic.Client{
		Broker: broker, Identity: traffic.Identity{Principal: "User:ann", ClientID: id, Host: "192.168.100.200"},
		Software: "apache-kafka-java", SoftwareVersion: "4.4.0", Connections: 1, Since: time.Now(),
		Rate: traffic.Rates{BytesIn: rate, BytesOut: rate, Requests: 1234}, Total: traffic.Counts{BytesIn: 5 << 30, ThrottleMs: 1500},
	}
}

func listClients(t *testing.T, o Options, view ClientsView) (string, error) {
	var out strings.Builder
	o.Out, o.Err = &out, io.Discard
	err := RunAdmin(t.Context(), o, func(ctx context.Context, s *Session) error { return s.ListClients(ctx, view) })
	return out.String(), err
}

func TestClientsOfBrokersThatAnswerAreShown(t *testing.T) {
	t.Parallel()
	hanging := &listingBroker{}
	hanging.hangs.Store(true)
	bootstrap := startListingBrokers(t,
		&listingBroker{clients: []traffic.Client{busyClient(0, "slow", 1024)}}, hanging, &listingBroker{},
		&listingBroker{clients: []traffic.Client{busyClient(3, "fast\x1b[2J\n", 3072)}})
	testutil.Eventually(t, func() error {
		out, err := listClients(t, Options{Bootstrap: bootstrap, Timeout: 2 * time.Second}, ClientsView{})
		lines, text := strings.Split(out, "\n"), fmt.Sprint(err)
		if len(lines) < 4 || !strings.Contains(text, "broker 2: the broker is not kaas") {
			return fmt.Errorf("an answer is missing, as after a stall: %s\n%s", text, out)
		}
		if len(lines) != 4 || !strings.Contains(lines[1], `fast\x1b[2J\n`) || !strings.Contains(lines[2], "1.0KiB/s") {
			t.Errorf("got\n%s", out)
		}
		if !strings.Contains(text, "broker 1: ") {
			t.Errorf("got %v", err)
		}
		return nil
	})
}

func TestClientsAreSummedOverBrokers(t *testing.T) {
	t.Parallel()
	bootstrap := startListingBrokers(t,
		&listingBroker{clients: []traffic.Client{busyClient(0, "a", 1)}}, &listingBroker{clients: []traffic.Client{busyClient(1, "b", 2)}})
	out, err := listClients(t, Options{Bootstrap: bootstrap, Timeout: time.Minute, JSON: true}, ClientsView{By: traffic.ByUser})
	testutil.Must(t, err)
	var report clientReport
	testutil.Must(t, json.Unmarshal([]byte(out), &report))
	if len(report.Clients) != 1 || report.Clients[0].Open != 2 || report.Clients[0].Rate.BytesIn != 3 {
		t.Errorf("got %s", out)
	}
}

func TestClientsOfApacheKafkaAreAnError(t *testing.T) {
	t.Parallel()
	o := Options{Bootstrap: startListingBrokers(t, &listingBroker{}, &listingBroker{}), Timeout: time.Minute}
	if out, err := listClients(t, o, ClientsView{}); out != "" || fmt.Sprint(err) != errNoClientList.Error() {
		t.Errorf("got %q, %v", out, err)
	}
	err := Run(t.Context(), o, func(ctx context.Context, s *Session) error { return s.WatchClients(ctx, ClientsView{}) })
	if fmt.Sprint(err) != errNoClientList.Error() {
		t.Errorf("the watch ends with %v", err)
	}
}

// eachWrite passes every write to a function.
type eachWrite func(text string) error

func (w eachWrite) Write(p []byte) (int, error) { return len(p), w(string(p)) }

func TestWatchEndsCleanly(t *testing.T) {
	t.Parallel()
	bootstrap := startListingBrokers(t, &listingBroker{clients: []traffic.Client{}})
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	for _, out := range []eachWrite{func(string) error { return errClosedPipe }, func(string) error { interrupt(); return nil }} {
		o := Options{Bootstrap: bootstrap, Timeout: time.Minute, Out: out}
		testutil.Must(t, Run(ctx, o, func(ctx context.Context, s *Session) error { return s.WatchClients(ctx, ClientsView{}) }))
	}
}

func TestClientsFitTheTerminal(t *testing.T) {
	t.Parallel()
	result := traffic.Result{Now: time.Now()}
	for i := range 100 {
		result.Clients = append(result.Clients, busyClient(0, fmt.Sprint(strings.Repeat("long\t", 50), i), 200<<20))
	}
	result.Clients[0].Ended = result.Now
	for _, view := range []ClientsView{{}, {By: traffic.ByClientID}, {Query: traffic.Query{Topic: "t"}}} {
		rows := traffic.Rows(view.Query, result)
		report := &clientReport{Time: result.Now, Clients: traffic.Arrange(rows, view.By), Notices: []string{"A notice"}}
		for _, width := range []int{80, 120, 200} {
			frame, err := view.frame(report, width, 24)
			testutil.Must(t, err)
			if strings.Count(frame, "\n") != 23 || !strings.HasSuffix(frame, "and 81 more\n") || !strings.Contains(frame, "t0 ") {
				t.Errorf("%+v at width %d:\n%s", view, width, frame)
			}
			for line := range strings.SplitSeq(frame, "\n") {
				if utf8.RuneCountInString(line) > width {
					t.Fatalf("%+v at width %d:\n%s", view, width, frame)
				}
			}
		}
	}
}

func TestWatchGoesOnAfterAFailure(t *testing.T) {
	t.Parallel()
	testutil.Eventually(t, func() error {
		broker := &listingBroker{clients: []traffic.Client{busyClient(0, "app", 1)}}
		var frames []string
		out := eachWrite(func(frame string) error {
			frames = append(frames, frame)
			broker.hangs.Store(len(frames) == 1)
			if len(frames) > 1 && strings.Contains(frame, " app ") {
				return errClosedPipe
			}
			return nil
		})
		var notices strings.Builder
		o := Options{Bootstrap: startListingBrokers(t, broker), Timeout: time.Second, Out: out, Err: &notices}
		err := Run(t.Context(), o, func(ctx context.Context, s *Session) error {
			return s.watchClients(ctx, ClientsView{}, time.Millisecond)
		})
		got := fmt.Errorf("got %v after %q and %q", err, frames, notices.String())
		if len(frames) == 0 || strings.Contains(notices.String(), "list of brokers") {
			return got // a stall has used up the timeout before the broker could hang
		}
		if fmt.Sprint(err) != errClosedPipe.Error() || len(frames) < 3 || !strings.Contains(notices.String(), "clients of broker 0") {
			t.Error(got)
		}
		return nil
	})
}
