//go:build power

package power

import (
	"bytes"
	"context"
	"maps"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	smallTopic, largeTopic, controlTopic = "small", "large", "unsynced"

	smallPartitions = 200
	largeBytes      = 600_000
)

type position struct {
	topic     string
	partition int32
	offset    int64
}

// ledger makes records, and remembers the acknowledged ones.
type ledger struct {
	random *rand.Rand
	noise  []byte // values are slices of it
	made   int64

	mu           sync.Mutex
	acknowledged map[position]*kgo.Record // guarded by mu
}

func newLedger(seed uint64) *ledger {
	l := &ledger{
		random:       rand.New(rand.NewPCG(seed, 0)),
		noise:        make([]byte, 4<<20),
		acknowledged: map[position]*kgo.Record{},
	}
	// The second half is compressible.
	for i := range l.noise {
		l.noise[i] = byte(l.random.Uint32())
		if i > len(l.noise)/2 && i%64 > 24 {
			l.noise[i] = 'x'
		}
	}
	return l
}

func (l *ledger) newRecord(topic string, partition, size int) *kgo.Record {
	l.made++
	at := l.random.IntN(len(l.noise) - size)
	return &kgo.Record{
		Topic: topic, Partition: int32(partition),
		Key: strconv.AppendInt(nil, l.made, 10), Value: l.noise[at : at+size],
	}
}

// verify reads all topics. Only the control may lack acknowledged records, and it must.
func (l *ledger) verify(m *machine) {
	t := m.t
	l.mu.Lock()
	defer l.mu.Unlock()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := m.client(kgo.ConsumeTopics(smallTopic, largeTopic, controlTopic), kgo.FetchMaxWait(50*time.Millisecond))
	defer client.Close()
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, smallTopic, largeTopic, controlTopic)
	must(t, err)
	must(t, ends.Error())
	var unread int64
	ends.Each(func(end kadm.ListedOffset) { unread += end.Offset })
	missing := maps.Clone(l.acknowledged)
	var nextOfControl int64 // after a reboot, that topic goes on behind a gap
	for unread > 0 {
		poll, cancel := context.WithTimeout(t.Context(), time.Minute)
		fetches := client.PollFetches(poll)
		cancel()
		if err := fetches.Err(); err != nil {
			t.Fatalf("%d records below the end offsets are lost or cannot be read: %v", unread, err)
		}
		for got := range fetches.RecordsAll() {
			at := position{got.Topic, got.Partition, got.Offset}
			want := missing[at]
			if want != nil && (!bytes.Equal(got.Key, want.Key) || !bytes.Equal(got.Value, want.Value)) {
				t.Fatalf("%+v, with key %s, is not the acknowledged record with key %s", at, got.Key, want.Key)
			}
			before := position{at.topic, at.partition, at.offset - 1}
			if missing[before] != nil {
				t.Fatalf("the acknowledged record %+v is lost; its log has a gap", before)
			}
			delete(missing, at)
			unread--
			if at.topic == controlTopic {
				unread -= at.offset - nextOfControl
				nextOfControl = at.offset + 1
			}
		}
	}
	for at := range missing {
		if at.topic != controlTopic {
			t.Fatalf("the acknowledged record %+v is lost; its log ends at %d", at, ends[at.topic][at.partition].Offset)
		}
		delete(l.acknowledged, at)
	}
	if len(missing) == 0 {
		t.Fatal("the unsynced topic has lost nothing, so this cut proves nothing")
	}
	t.Logf("%d records are intact, and the unsynced topic has lost %d", len(l.acknowledged), len(missing))
}

// load produces small keyed batches, and records for the control.
type load struct {
	*ledger
	mixed   bool         // adds large batches, and enough small ones to one partition to roll it
	turns   atomic.Int64 // of the journal
	cut     atomic.Bool
	failure atomic.Pointer[error]
}

func (l *load) start(m *machine) (stop func()) {
	clients := map[string]*kgo.Client{}
	for topic, inFlight := range map[string]int{smallTopic: 300, largeTopic: 4, controlTopic: 100} {
		clients[topic] = m.client(kgo.MaxBufferedRecords(inFlight), kgo.ProducerLinger(0),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	var pending sync.WaitGroup
	send := func(topic string, partition, size int) {
		pending.Add(1)
		clients[topic].Produce(ctx, l.newRecord(topic, partition, size), func(r *kgo.Record, err error) {
			defer pending.Done()
			l.answered(r, err)
		})
	}
	var sender sync.WaitGroup
	sender.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			// With each switch, some partitions become idle. No later sync then makes up for a
			// write-back that has failed them.
			first := int(l.turns.Load()) * smallPartitions / 10
			send(smallTopic, (first+l.random.IntN(smallPartitions/2))%smallPartitions, 1+l.random.IntN(3000))
			if i%50 == 0 {
				send(controlTopic, 0, 100)
			}
			if l.mixed && i%10 == 0 {
				send(smallTopic, 0, 3000)
			}
			if l.mixed && i%500 == 0 {
				send(largeTopic, i/500%2, largeBytes)
			}
		}
	})
	return sync.OnceFunc(func() {
		cancel()
		sender.Wait()
		for _, client := range clients {
			client.Close()
		}
		pending.Wait()
	})
}

func (l *load) answered(r *kgo.Record, err error) {
	if err != nil {
		l.failure.CompareAndSwap(nil, &err)
		return
	}
	if r.Topic == controlTopic && l.cut.Load() { // its loss would be no proof
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged[position{r.Topic, r.Partition, r.Offset}] = r
}

func (l *load) firstError() error {
	if err := l.failure.Load(); err != nil {
		return *err
	}
	return nil
}
