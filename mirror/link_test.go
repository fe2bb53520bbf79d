package mirror_test

import (
	"encoding/binary"
	"io"
	"maps"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
)

// link stands between the copy and its source. It counts requests, can change responses, and can
// be cut or led to another source.
type link struct {
	listener net.Listener

	mu       sync.Mutex
	target   string // "" refuses connections
	open     []net.Conn
	requests map[kmsg.Key]int
	change   func(kmsg.Response)
	// delay holds each response back, and fetches counts those of each connection.
	delay   time.Duration
	fetches map[net.Conn]int
	watch   func(key kmsg.Key, requestBytes, responseBytes int)
}

func newLink(t *testing.T, target string) *link {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	l := &link{listener: listener, target: target, requests: map[kmsg.Key]int{}, fetches: map[net.Conn]int{}}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { l.serve(conn) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		l.leadTo("")
		serving.Wait()
	})
	return l
}

func (l *link) address() string { return l.listener.Addr().String() }

func (l *link) port() int32 { return int32(l.listener.Addr().(*net.TCPAddr).Port) }

// leadTo closes all connections. New ones go to the target.
func (l *link) leadTo(target string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, conn := range l.open {
		conn.Close()
	}
	l.target, l.open = target, nil
}

func (l *link) counts() map[kmsg.Key]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.requests)
}

func (l *link) changeResponses(change func(kmsg.Response)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.change = change
}

// changeFetched changes the fetch responses of each partition with this index.
func (l *link) changeFetched(index int32, change func(*kmsg.FetchResponseTopicPartition)) {
	l.changeResponses(func(response kmsg.Response) {
		fetched, ok := response.(*kmsg.FetchResponse)
		if !ok {
			return
		}
		for _, topic := range fetched.Topics {
			for i := range topic.Partitions {
				if topic.Partitions[i].Partition == index {
					change(&topic.Partitions[i])
				}
			}
		}
	})
}

func (l *link) dial(client net.Conn) net.Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.target == "" {
		return nil
	}
	broker, err := net.Dial("tcp", l.target)
	if err != nil {
		return nil
	}
	l.open = append(l.open, client, broker)
	return broker
}

func (l *link) serve(client net.Conn) {
	defer client.Close()
	broker := l.dial(client)
	if broker == nil {
		return
	}
	defer broker.Close()
	for {
		request, err := passFrame(broker, client, func(frame []byte) []byte { return frame })
		if err != nil {
			return
		}
		key, version := kmsg.Key(binary.BigEndian.Uint16(request)), int16(binary.BigEndian.Uint16(request[2:]))
		time.Sleep(l.noteRequest(client, key)) // the distance
		response, err := passFrame(client, broker, func(frame []byte) []byte { return l.edit(key, version, frame) })
		if err != nil {
			return
		}
		l.mu.Lock()
		if l.watch != nil {
			l.watch(key, len(request), len(response))
		}
		l.mu.Unlock()
	}
}

// noteRequest returns the delay of the response.
func (l *link) noteRequest(client net.Conn, key kmsg.Key) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if key == kmsg.Fetch {
		l.fetches[client]++
	}
	return l.delay
}

func (l *link) setDelay(delay time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delay = delay
}

// fetchConnections counts the connections that have had a fetch since forgetFetches.
func (l *link) fetchConnections() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.fetches)
}

func (l *link) forgetFetches() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.fetches)
}

func (l *link) watchSizes(watch func(key kmsg.Key, requestBytes, responseBytes int)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watch = watch
}

// awaitMore waits for so many further responses.
func (l *link) awaitMore(t *testing.T, key kmsg.Key, count int) {
	t.Helper()
	for range count {
		before := l.counts()[key]
		testutil.Await(t, key.Name(), func() bool { return l.counts()[key] > before })
	}
}

func passFrame(to io.Writer, from io.Reader, edit func([]byte) []byte) ([]byte, error) {
	var size uint32
	if err := binary.Read(from, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(from, frame); err != nil {
		return nil, err
	}
	frame = edit(frame)
	_, err := to.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return frame, err
}

// edit puts the link's port in the place of the broker's, and applies the test's change.
func (l *link) edit(key kmsg.Key, version int16, frame []byte) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests[key]++
	response := key.Response()
	response.SetVersion(version)
	header := 4
	if response.IsFlexible() && key != kmsg.ApiVersions {
		header++
	}
	if err := response.ReadFrom(frame[header:]); err != nil {
		return frame // ApiVersions refuses a version in another one
	}
	port := l.port()
	switch r := response.(type) {
	case *kmsg.MetadataResponse:
		for i := range r.Brokers {
			r.Brokers[i].Port = port
		}
	case *kmsg.FindCoordinatorResponse:
		for i := range r.Coordinators {
			r.Coordinators[i].Port = port
		}
	}
	if l.change != nil {
		l.change(response)
	}
	return response.AppendTo(frame[:header:header])
}
