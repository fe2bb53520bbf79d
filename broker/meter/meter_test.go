package meter

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"

	"kaas/broker/traffic"
	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// fixture is a registry whose time a test sets. It begins at the start of a window.
type fixture struct {
	*Registry
	share *budget.Share
	now   time.Time
}

func newFixture(shareBytes int64) *fixture {
	share, now := budget.NewShare("connections", shareBytes), time.Now()
	now = now.Add(-time.Duration(clock.MonotonicNanos(now)) % (windowMs * time.Millisecond))
	return &fixture{NewRegistry(7, share), share, now}
}

func (f *fixture) ms() int64            { return clock.MonotonicMillis(f.now) }
func (f *fixture) pass(d time.Duration) { f.now = f.now.Add(d) }

// connect opens a connection that sends one request.
func (f *fixture) connect(user, clientID string, bytes int) *Connection {
	c := &Connection{}
	f.Open(c, "PLAINTEXT", "192.0.2.1", f.now)
	c.LogIn("User:"+user, f.now)
	c.Request(f.ms(), bytes)
	c.Identify([]byte(clientID))
	return c
}

func (f *fixture) list(query traffic.Query) traffic.Result {
	return f.List(query, traffic.Viewer{All: true}, math.MaxInt, f.now)
}

func (f *fixture) only(t *testing.T, topic string) traffic.Client {
	t.Helper()
	clients := f.list(traffic.Query{Topic: topic}).Clients
	if len(clients) != 1 {
		t.Fatalf("the clients of %q are %+v, want one", topic, clients)
	}
	return clients[0]
}

func topicNumber(n int) (*meta.UUID, string) {
	var id meta.UUID
	binary.LittleEndian.PutUint32(id[:], uint32(n))
	return &id, fmt.Sprint("topic-", n)
}

func write(c *Connection, topic, bytes int, producerID int64) {
	id, name := topicNumber(topic)
	c.Wrote(id, name, bytes, producerID, 0)
}

func TestRatesNeedNoWatcherAndFallToZero(t *testing.T) {
	t.Parallel()
	for _, seconds := range []int{2, 7, 10, 64} {
		f := newFixture(budget.Unlimited)
		c := f.connect("a", "app", 0)
		for range 10 * seconds {
			c.Request(f.ms(), 100)
			write(c, 1, 80, -1)
			c.Response(f.ms(), 10, 1)
			f.pass(100 * time.Millisecond)
		}
		got := f.only(t, "topic-1")
		if got.Rate.BytesIn != 1000 || got.Rate.BytesOut != 100 || got.Rate.Errors != 10 || got.Topic.WrittenRate != 800 {
			t.Errorf("after %d s: %+v", seconds, got)
		}
		f.pass(2 * windowMs * time.Millisecond)
		idle := f.only(t, "topic-1")
		if idle.Rate != (traffic.Rates{}) || idle.Topic.WrittenRate != 0 || idle.Total != got.Total {
			t.Errorf("idle after %d s: %+v", seconds, idle)
		}
		id, name := topicNumber(1)
		c.Read(f.ms(), id, name, 500) // a fetch that has waited
		if woken := f.only(t, name); woken.Rate.BytesIn != 0 || woken.Topic.ReadRate == 0 {
			t.Errorf("woken after %d s: %+v", seconds, woken)
		}
	}
}

func TestOverlappingPausesCountOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(budget.Unlimited)
	c := f.connect("a", "app", 1)
	for _, pause := range []time.Duration{time.Second, 3 * time.Second, 2 * time.Second} {
		c.Throttled(f.now, pause)
	}
	if got := f.only(t, "").Total.ThrottleMs; got != 3000 {
		t.Errorf("throttled for %d ms", got)
	}
}

func TestEndedConnectionsMergeAndExpire(t *testing.T) {
	t.Parallel()
	f := newFixture(budget.Unlimited)
	probe := &Connection{}
	f.Open(probe, "PLAINTEXT", "192.0.2.2", f.now)
	probe.Close(f.now)
	for range 1000 {
		c := f.connect("a", "job", 10)
		write(c, 1, 5, -1)
		c.Close(f.now)
		f.pass(20 * time.Millisecond)
	}
	got := f.only(t, "topic-1")
	if got.Connections != 1000 || got.Total.BytesIn != 10_000 || got.Topic.Written != 5000 || got.Rate.BytesIn != 500 ||
		got.Topic.WrittenRate != 250 || got.Ended.IsZero() || got.Broker != 7 {
		t.Errorf("%+v", got)
	}
	f.only(t, "")
	f.pass(limits.EndedClientsKept)
	if left := f.list(traffic.Query{}).Clients; len(left) > 0 || f.share.UsedBytes() != 0 {
		t.Errorf("%+v and %d bytes are left", left, f.share.UsedBytes())
	}
}

func TestRequestsThatEndAfterTheConnectionCount(t *testing.T) {
	t.Parallel()
	f := newFixture(budget.Unlimited)
	c := f.connect("a", "job", 10)
	c.Close(f.now)
	c.Request(f.ms(), 20)
	for topic := range 5 {
		write(c, topic, 15, -1)
	}
	c.Response(f.ms(), 0, 0)
	if got := f.only(t, "topic-4"); got.Connections != 1 || got.Total.BytesIn != 30 || got.Topic.Written != 15 {
		t.Errorf("%+v", got)
	}
	if used := f.topicBytes.used.Load(); used != 0 {
		t.Errorf("topics keep %d bytes", used)
	}
}

func TestAFloodOfSmallClientsLeavesTheHeavyOne(t *testing.T) {
	t.Parallel()
	const shareBytes = 1 << 20
	f := newFixture(shareBytes)
	f.connect("a", "heavy", 1<<30).Close(f.now)
	for i := range 5000 {
		c := f.connect("b", fmt.Sprint("small-", i), 100)
		write(c, 1, 1, int64(i))
		c.Close(f.now)
	}
	got := f.list(traffic.Query{})
	if got.Clients[0].ClientID != "heavy" || !got.EndedDropped || f.share.UsedBytes() > shareBytes/8 {
		t.Errorf("first %+v, dropped %v, %d bytes", got.Clients[0], got.EndedDropped, f.share.UsedBytes())
	}
}

func TestTopicsBeyondTheLimitsAreMarked(t *testing.T) {
	t.Parallel()
	for _, shareBytes := range []int64{64 << 10, budget.Unlimited} {
		f := newFixture(shareBytes)
		c := f.connect("a", "mirror", 1)
		for range 2 {
			for topic := range 10_000 {
				write(c, topic, 3, 42)
			}
		}
		if got := f.only(t, "topic-50").Topic; got.Written != 6 || got.Incomplete {
			t.Errorf("a counted topic: %+v", got)
		}
		if got := f.only(t, "topic-9000").Topic; got.Written != 0 || !got.Incomplete {
			t.Errorf("an uncounted topic: %+v", got)
		}
		if got := f.list(traffic.Query{Topic: "topic-9000", ProducerIDs: []int64{42}}).Producers; len(got) != 1 {
			t.Errorf("its producers: %+v", got)
		}
		if used := f.topicBytes.used.Load(); used > min(shareBytes/8, limits.ClientTopics*topicBytes) {
			t.Errorf("topics take %d bytes", used)
		}
		c.Close(f.now)
		if used := f.topicBytes.used.Load(); used != 0 {
			t.Errorf("topics keep %d bytes", used)
		}
	}
}

func TestProducerIDKeepsEachOfItsClients(t *testing.T) {
	t.Parallel()
	f := newFixture(1 << 20)
	owner := f.connect("owner", "app", 1)
	write(owner, 1, 1, 0)
	write(owner, 2, 1, 0)
	write(f.connect("other", "app", 1), 2, 1, 0)
	principals := func(topic string) (names string) {
		for _, p := range f.list(traffic.Query{Topic: topic, ProducerIDs: []int64{0}}).Producers {
			names += p.Principal + " "
		}
		return names
	}
	const both = "User:owner User:other "
	for topic, want := range map[string]string{"": both, "topic-1": "User:owner ", "topic-2": both, "topic-3": ""} {
		if got := principals(topic); got != want {
			t.Errorf("in %q: %q, want %q", topic, got, want)
		}
	}
	flood := f.connect("flood", "app", 1)
	for id := range int64(2000) {
		write(flood, 1, 1, 1+id)
		f.pass(time.Second)
		owner.Request(f.ms(), 1)
		write(owner, 1, 1, 0)
		if got := principals("topic-1"); got != "User:owner " {
			t.Fatalf("an active producer is lost after %d others", id)
		}
	}
	if got := principals("topic-2"); got != "" {
		t.Errorf("silent producers stay in a full table: %s", got)
	}
}

func TestTextIsShortAndValid(t *testing.T) {
	t.Parallel()
	f := newFixture(budget.Unlimited)
	long := "x" + strings.Repeat("ä", 20_000)
	f.connect(long+"1", "\xff"+long, 1).SetSoftware(long, long)
	got := f.only(t, "")
	for _, text := range []string{got.Principal, got.ClientID, got.Software, got.SoftwareVersion} {
		if !utf8.ValidString(text) || len(text) > 600 || !strings.Contains(text, "…") {
			t.Errorf("%.700q", text)
		}
	}
	for principal, want := range map[string]int{"User:" + long + "1": 1, "User:" + long + "2": 0, got.Principal: 0, "": 0} {
		if n := len(f.List(traffic.Query{}, traffic.Viewer{Principal: principal}, 10, f.now).Clients); n != want {
			t.Errorf("%.20q sees %d clients, want %d", principal, n, want)
		}
	}
}

func TestPagesHaveEachClientOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(budget.Unlimited)
	for i := range 100 {
		if c := f.connect(fmt.Sprint(i%2), fmt.Sprint(i), 1); i%3 == 0 {
			c.Close(f.now)
		}
	}
	seen := map[string]int{}
	for query := (traffic.Query{}); ; {
		page := f.List(query, traffic.Viewer{Principal: "User:1"}, 7, f.now)
		for _, c := range page.Clients {
			seen[c.ClientID]++
		}
		if query.After = page.Next; page.Next == 0 {
			break
		}
	}
	for i := range 100 {
		if n := seen[fmt.Sprint(i)]; n != i%2 {
			t.Errorf("client %d is listed %d times", i, n)
		}
	}
}

func TestSeriesOfUsersAreBounded(t *testing.T) {
	t.Parallel()
	f := newFixture(budget.Unlimited)
	f.connect("stays", "app", 5)
	f.userTotals(f.now)
	for i := range limits.MetricsUsers + 9 {
		f.connect(fmt.Sprint(i), "app", 1).Close(f.now)
	}
	if got := f.userTotals(f.now); len(got) != limits.MetricsUsers+1 || got[otherUsers].bytesIn != 10 {
		t.Errorf("%d series, and %+v of the others", len(got), got[otherUsers])
	}
	f.pass(limits.MetricsUserKept + time.Second)
	f.userTotals(f.now)
	if got := f.userTotals(f.now); len(got) != 2 || got["stays"].bytesIn != 5 || got[otherUsers].bytesIn != 10 {
		t.Errorf("later: %+v", got)
	}
}

func TestNothingIsLostBetweenGoroutines(t *testing.T) {
	t.Parallel()
	const connections, rounds = 200, 50
	f := newFixture(budget.Unlimited)
	var work sync.WaitGroup
	for range connections {
		c := f.connect("a", "app", 0)
		work.Go(func() { c.Close(f.now) })
		for range 2 {
			work.Go(func() {
				for i := range rounds {
					write(c, i%10, 1, 5)
					c.Response(f.ms()+int64(i)*1000, 1, 0)
				}
			})
		}
	}
	var last int64
	for range 100 {
		f.list(traffic.Query{Topic: "topic-1"})
		now := f.userTotals(f.now)["a"].bytesOut
		if now < last {
			t.Fatalf("the series fell from %d to %d", last, now)
		}
		last = now
	}
	work.Wait()
	const want = 2 * connections * rounds
	got, series := f.only(t, "topic-1"), f.userTotals(f.now)["a"].bytesOut
	if got.Total.BytesOut != want || series != want || got.Topic.Written != want/10 || got.Connections != connections {
		t.Errorf("%+v, and %d in the series", got, series)
	}
}

// Not parallel, because it measures the heap.
func TestEstimatesCoverTheHeap(t *testing.T) {
	for name, fill := range map[string]func(*fixture, int){
		"ended clients": func(f *fixture, i int) {
			c := f.connect("a", fmt.Sprint("job-", i), 1)
			for topic := range 1 + i%20 {
				write(c, topic, 1, -1)
			}
			c.Close(f.now)
		},
		"ended clients of one topic": func(f *fixture, i int) {
			c := f.connect("a", fmt.Sprint("job-", i), 1)
			write(c, 1, 1, -1)
			c.Close(f.now)
		},
		"producers": func(f *fixture, i int) { write(f.openConnections()[0], 1, 1, int64(i)) },
		"topics":    func(f *fixture, i int) { f.openConnections()[0].Read(0, &meta.UUID{byte(i), byte(i >> 8)}, "t", 1) },
	} {
		f := newFixture(budget.Unlimited)
		f.connect("a", "app", 1)
		before := testutil.LiveHeapBytes()
		for i := range 2000 {
			fill(f, i)
		}
		heap, counted := testutil.LiveHeapBytes()-before, f.share.UsedBytes()
		t.Logf("%s: %d bytes in the heap, %d counted", name, heap, counted)
		if heap > counted+counted/10 {
			t.Errorf("%s take %d bytes, and count as %d", name, heap, counted)
		}
		f.list(traffic.Query{})
	}
}
