//go:build sharedwrites

package sharedwrites

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"maps"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/testkit/sharedwrites/record"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/server"
)

// requests of a load are recorded on each loop.
const requests = 200

// occasional is the most writes for each request of a function that is not listed. Those come with
// every 64 KiB or more of records, every 16th request of a deep pipeline, or a periodic measurement.
const occasional = 0.5

// writes are the most writes to shared variables for one request, by function.
type writes map[string]float64

// startOfCommit is paid by the first append to a log after each commit. The lock is taken only to
// wake an idle round, so a busy broker does not take it.
var startOfCommit = writes{
	"commit.(*taskGroup).push":            1,
	"commit.(*spacing).wake":              1,
	"commit.(*Committer).wake":            1,
	"lock in commit.(*Committer).Enqueue": 1,
}

// Memory that a request keeps beyond its event is counted exactly, in the budget of the broker.
var (
	parking = writes{
		"budget.(*Share).Take":        2,
		"budget.(*Share).Release":     2,
		"purgatory.(*Memory).Take":    1,
		"purgatory.(*Memory).Release": 1,
	}
	largeResponse = writes{
		"budget.(*Share).Take":       1,
		"budget.(*Share).Release":    2,
		"codec.(*AnswerBudget).take": 1,
		"codec.(*AnswerBudget).set":  4,
	}
)

var loads = []struct {
	name    string
	send    func(c *client)
	allowed writes
}{
	{"Produce of 100 bytes", func(c *client) { c.produce(100, 1) }, startOfCommit},
	{"Produce of 100 bytes, pipelined", func(c *client) { c.produce(100, 50) }, startOfCommit},
	{"Produce of 20 KB", func(c *client) { c.produce(20_000, 1) }, startOfCommit},
	{"Fetch of 20 KB from memory", func(c *client) {
		c.produce(20_000, 1)
		c.fetch(c.endOffset-1, 1)
	}, union(startOfCommit, largeResponse)},
	{"Fetch of 100 bytes", func(c *client) { c.fetch(0, 1) }, nil},
	{"Fetch of 64 KB from a file", func(c *client) { c.fetch(0, 64_000) }, nil},
	{"Fetch that waits", func(c *client) { c.fetch(c.endOffset, 1) }, parking},
}

func union(a, b writes) writes {
	both := maps.Clone(a)
	maps.Copy(both, b)
	return both
}

func TestWhatTheLoopsShare(t *testing.T) {
	address := startBroker(t)
	// Each new connection goes to the loop with the fewest.
	clients := []*client{dial(t, address, 0), dial(t, address, 1)}
	for _, l := range loads {
		var recorded [2][]record.Write
		for i, c := range clients {
			l.send(c) // to fill the pools and create the journal
			recorded[i] = record.During(func() { l.send(c) })
		}
		if len(recorded[0]) < requests {
			t.Fatal("too few writes were recorded; run this test with make shared-writes")
		}
		shared := sharedPerRequest(recorded[0], recorded[1])
		for _, function := range slices.Sorted(maps.Keys(shared)) {
			count, limit := shared[function], l.allowed[function]+occasional
			t.Logf("%s: %.2f × %s", l.name, count, function)
			if count > limit {
				t.Errorf("%s: %s writes %.1f times to what another loop writes too, want at most %.1f",
					l.name, function, count, limit)
			}
		}
	}
}

// sharedPerRequest counts the writes of one loop to a variable, as far as the other has made as
// many. So a late write of one loop in the other's recording does not make its variable shared.
func sharedPerRequest(own, others []record.Write) writes {
	unmatched := map[any]int{}
	for _, w := range others {
		unmatched[w.Variable]++
	}
	counts := writes{}
	for _, w := range own {
		unmatched[w.Variable]--
		switch {
		case unmatched[w.Variable] < 0:
		case strings.HasPrefix(w.Function, "bufpool.(*Buf)."):
			// A buffer may pass from one loop's cache to another's. They never have it at once.
		case strings.HasPrefix(w.Function, "segment.(*TailChunk)."):
			// So may a chunk, through its pool. It belongs to one partition at a time.
		case w.Lock:
			counts["lock in "+w.Function] += 1.0 / requests
		default:
			counts[w.Function] += 1.0 / requests
		}
	}
	return counts
}

func startBroker(t *testing.T) (address string) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	cfg, _, err := config.LoadBroker(nil, []string{"KAFKA_CREATE_TOPICS=t:2:1"}, []string{
		"log.dirs=" + t.TempDir(), "listeners=PLAINTEXT://127.0.0.1:0", "http.address=127.0.0.1:0",
		"num.network.threads=2",
	})
	testutil.Must(t, err)
	s := server.New(server.Options{Config: cfg, Logger: slog.New(slog.DiscardHandler),
		LogLevel: new(slog.LevelVar), Version: "test"})
	testutil.Must(t, s.Start(t.Context()))
	t.Cleanup(func() { testutil.Must(t, s.Shutdown(context.Background())) })
	return s.Addr("PLAINTEXT").String()
}

// client uses one partition through one connection.
type client struct {
	t         *testing.T
	conn      net.Conn
	in        *bufio.Reader
	partition int32
	endOffset int64
}

func dial(t *testing.T, address string, partition int32) *client {
	conn, err := net.Dial("tcp", address)
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, conn.Close()) })
	testutil.Must(t, conn.SetDeadline(time.Now().Add(5*time.Minute)))
	return &client{t: t, conn: conn, in: bufio.NewReader(conn), partition: partition}
}

// ask sends a request so many times in one write, and returns the responses.
func (c *client) ask(request kmsg.Request, times int) (responses []kmsg.Response) {
	frame := new(kmsg.RequestFormatter).AppendRequest(nil, request, 1)
	_, err := c.conn.Write(slices.Repeat(frame, times))
	testutil.Must(c.t, err)
	for range times {
		var length uint32
		testutil.Must(c.t, binary.Read(c.in, binary.BigEndian, &length))
		body := make([]byte, length)
		_, err := io.ReadFull(c.in, body)
		testutil.Must(c.t, err)
		const headerBytes = 5
		response := request.ResponseKind()
		testutil.Must(c.t, response.ReadFrom(body[headerBytes:]))
		responses = append(responses, response)
	}
	return responses
}

func (c *client) produce(valueBytes, inFlight int) {
	var builder batch.Builder
	builder.Append(time.Now().UnixMilli(), nil, make([]byte, valueBytes))
	records, err := builder.Build(nil)
	testutil.Must(c.t, err)
	request := &kmsg.ProduceRequest{Version: 12, Acks: -1, TimeoutMillis: 30_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{
			{Partition: c.partition, Records: records},
		}}}}
	for range requests / inFlight {
		for _, response := range c.ask(request, inFlight) {
			p := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
			if p.ErrorCode != 0 {
				c.t.Fatalf("Produce has failed with code %d", p.ErrorCode)
			}
			c.endOffset = p.BaseOffset + 1
		}
	}
}

// fetch reads in a session. At the end of the log it waits in vain.
func (c *client) fetch(offset int64, maxBytes int32) {
	waits := offset == c.endOffset
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = c.partition, offset, maxBytes
	request := kmsg.NewPtrFetchRequest()
	request.Version, request.ReplicaID, request.MinBytes, request.MaxWaitMillis = 12, -1, 1, 1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	for epoch := range int32(requests) {
		request.SessionEpoch = epoch
		response := c.ask(request, 1)[0].(*kmsg.FetchResponse)
		hasRecords := len(response.Topics) > 0 && len(response.Topics[0].Partitions[0].RecordBatches) > 0
		if response.ErrorCode != 0 || response.SessionID == 0 || hasRecords == waits {
			c.t.Fatalf("unexpected response to Fetch: %+v", response)
		}
		request.SessionID = response.SessionID
	}
}
