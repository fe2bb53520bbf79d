package server

import (
	"context"
	"encoding/binary"
	"flag"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/storetest"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/meta/config"
)

// hangingResources is a store whose disk has stopped answering: reads come from
// memory, as always; writes wait until it answers again.
type hangingResources struct {
	meta.ResourceStore
	mu       sync.Mutex
	hangs    chan struct{} // closed when the disk answers; nil: it does
	arrivals chan struct{} // one for each write that hangs
}

func (h *hangingResources) wait(ctx context.Context) error {
	h.mu.Lock()
	hangs := h.hangs
	h.mu.Unlock()
	if hangs == nil {
		return nil
	}
	h.arrivals <- struct{}{}
	select {
	case <-hangs:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (h *hangingResources) hang(on bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if on {
		h.hangs = make(chan struct{})
		return
	}
	if h.hangs != nil {
		close(h.hangs)
		h.hangs = nil
	}
}

func (h *hangingResources) Create(ctx context.Context, object meta.Object) (meta.Object, error) {
	if err := h.wait(ctx); err != nil {
		return nil, err
	}
	return h.ResourceStore.Create(ctx, object)
}

// wireConn is a connection without a client library: it sees the order of replies.
type wireConn struct {
	net.Conn
	t testing.TB
}

func dialWire(t testing.TB, address string) *wireConn {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &wireConn{c, t}
}

func (c *wireConn) send(request kmsg.Request, version int16, correlation int32) {
	c.t.Helper()
	request.SetVersion(version)
	if _, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("hang")).AppendRequest(nil, request, correlation)); err != nil {
		c.t.Fatal(err)
	}
}

// receive returns the correlation id of the next reply and its body (header v0).
func (c *wireConn) receive() (int32, []byte) {
	c.t.Helper()
	var length [4]byte
	if err := c.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
		c.t.Fatal(err)
	}
	if _, err := io.ReadFull(c, length[:]); err != nil {
		c.t.Fatal(err)
	}
	frame := make([]byte, binary.BigEndian.Uint32(length[:]))
	if _, err := io.ReadFull(c, frame); err != nil {
		c.t.Fatal(err)
	}
	return int32(binary.BigEndian.Uint32(frame)), frame[4:]
}

func creationOf(name string) *kmsg.CreateTopicsRequest {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.TimeoutMillis = 60_000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
	request.Topics = append(request.Topics, topic)
	return request
}

func createdIn(t testing.TB, body []byte) *kmsg.CreateTopicsResponse {
	t.Helper()
	response := kmsg.NewPtrCreateTopicsResponse()
	response.SetVersion(4)
	if err := response.ReadFrom(body); err != nil || len(response.Topics) != 1 {
		t.Fatal(err, response)
	}
	return response
}

// roundTrips produces and fetches a record ten times.
func roundTrips(t *testing.T, client *kgo.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	for range 10 {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "data", Value: []byte("x")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		for got := 0; got == 0; {
			fetches := client.PollFetches(ctx)
			if err := fetches.Err0(); err != nil {
				t.Fatal(err)
			}
			got = fetches.NumRecords()
		}
	}
}

// hangFor makes TestStoreThatHangs produce for that long while the store hangs (make nightly).
var hangFor = flag.Duration("hang.for", 0, "how long the resource store hangs under load")

// produceFor is a load of four producers with acks=all, of one record each at least; it
// returns how long each record took.
func produceFor(t testing.TB, address string, length time.Duration) []time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), length)
	defer cancel()
	var mu sync.Mutex
	var all []time.Duration
	var group sync.WaitGroup
	for range 4 {
		client, err := kgo.NewClient(kgo.SeedBrokers(address))
		if err != nil {
			t.Fatal(err)
		}
		group.Go(func() {
			defer client.Close()
			var took []time.Duration
			for len(took) == 0 || ctx.Err() == nil {
				start := time.Now()
				if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "data", Value: make([]byte, 100)}).FirstErr(); err != nil {
					t.Error(err)
					break
				}
				took = append(took, time.Since(start))
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, took...)
		})
	}
	group.Wait()
	return all
}

// startWithHangingStore starts a broker with the topic "data" and a store that can be made to hang.
func startWithHangingStore(t testing.TB) (*Server, *hangingResources, string) {
	t.Helper()
	cfg, _, err := config.LoadBroker(nil, nil, []string{"listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + t.TempDir(), "http.address=", "admin.workers=2", "admin.queue.size=2"})
	if err != nil {
		t.Fatal(err)
	}
	store := &hangingResources{arrivals: make(chan struct{}, 64)}
	s := newServer(cfg)
	s.wrapResources = func(inner meta.ResourceStore) meta.ResourceStore {
		store.ResourceStore = inner
		return storetest.Plain(store)
	}
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
	address := s.network.Addrs()["PLAINTEXT"].String()
	first := dialWire(t, address)
	first.send(creationOf("data"), 4, 1)
	if _, body := first.receive(); createdIn(t, body).Topics[0].ErrorCode != 0 {
		t.Fatal("the topic was not made")
	}
	return s, store, address
}

// hangAdminPool makes the store hang with two workers in it. Two more requests wait for a worker,
// and the late one for a place in the queue.
func hangAdminPool(t testing.TB, s *Server, store *hangingResources, address string) (waiting []*wireConn, late *wireConn) {
	t.Helper()
	store.hang(true)
	for i := range 4 {
		c := dialWire(t, address)
		c.send(creationOf("hangs-"+string(rune('a'+i))), 4, 1)
		c.send(kmsg.NewPtrApiVersionsRequest(), 0, 2) // behind it
		waiting = append(waiting, c)
		if i < 2 {
			<-store.arrivals
		}
	}
	awaitPool(t, s, 4)
	late = dialWire(t, address)
	late.send(creationOf("too-much"), 4, 7)
	awaitPool(t, s, 5)
	return waiting, late
}

// BenchmarkProduceWhileTheStoreHangs loads a healthy broker at the same time, because a disk's
// latency changes from one minute to the next. The target for the ratio is at most 1.25.
func BenchmarkProduceWhileTheStoreHangs(b *testing.B) {
	_, _, controlAddress := startWithHangingStore(b)
	s, store, address := startWithHangingStore(b)
	hangAdminPool(b, s, store, address)
	defer store.hang(false)
	var hanging, control []time.Duration
	for b.Loop() {
		var running sync.WaitGroup
		running.Go(func() { control = append(control, produceFor(b, controlAddress, time.Second)...) })
		hanging = append(hanging, produceFor(b, address, time.Second)...)
		running.Wait()
	}
	if b.Failed() {
		return
	}
	p99 := func(took []time.Duration) float64 {
		slices.Sort(took)
		return float64(took[len(took)*99/100])
	}
	b.ReportMetric(p99(hanging), "p99-ns")
	b.ReportMetric(p99(hanging)/p99(control), "ratio")
}

// A resource store that hangs leaves produce and fetch untouched; what is asked of
// it waits in order, also beyond the queue of the pool, and all goes on when it
// answers again.
func TestStoreThatHangs(t *testing.T) {
	t.Parallel()
	s, store, address := startWithHangingStore(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics("data"), kgo.FetchMaxWait(time.Second))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	roundTrips(t, client)

	waiting, late := hangAdminPool(t, s, store, address)
	roundTrips(t, client) // one that waited for the store would not end
	// A producer that is new asks for its id.
	if got := produceFor(t, address, max(*hangFor, 100*time.Millisecond)); len(got) < 4 {
		t.Errorf("%d records of new producers", len(got))
	}
	if got := s.admin.Pool().Waiting(); *hangFor == 0 && got != 5 {
		t.Errorf("%d admin requests wait", got)
	}

	store.hang(false)
	for _, c := range waiting {
		if correlation, body := c.receive(); correlation != 1 || createdIn(t, body).Topics[0].ErrorCode != 0 {
			t.Errorf("%d %v", correlation, createdIn(t, body).Topics[0])
		}
		if correlation, _ := c.receive(); correlation != 2 {
			t.Error(correlation)
		}
	}
	_, body := late.receive()
	// During a long hang it is refused with THROTTLING_QUOTA_EXCEEDED.
	if code := createdIn(t, body).Topics[0].ErrorCode; code != 0 && (*hangFor == 0 || code != 89) {
		t.Errorf("the request that found the pool full: error %d", code)
	}
}

// awaitPool waits until so many admin requests are accepted.
func awaitPool(t testing.TB, s *Server, want int) {
	t.Helper()
	testutil.Await(t, "the admin pool holds the requests", func() bool { return s.admin.Pool().Waiting() == want })
}

const patience = 20 * time.Second
