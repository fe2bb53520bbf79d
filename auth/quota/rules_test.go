package quota

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"kaas/internal/limits"
)

type ignoreMute struct{}

func (ignoreMute) Mute(time.Duration) {}

func connect(m *Manager, user, clientID string) *Connection {
	c := &Connection{}
	c.Enter(m, user, ignoreMute{}, nil)
	c.Identify([]byte(clientID))
	return c
}

func managerWith(t *testing.T, configs map[string]map[string]string) *Manager {
	t.Helper()
	m := NewManager(func(string) (map[string]float64, bool) { return nil, false })
	if err := m.SetEntities(configs); err != nil {
		t.Fatal(err)
	}
	return m
}

// The levels are removed one by one under a live connection.
func TestPrecedenceAndSharing(t *testing.T) {
	t.Parallel()
	levels := []struct {
		path       string
		sharedWith string
	}{
		{"users/alice/clients/app", "alice/app"},
		{"users/alice/clients/<default>", "alice/app"},
		{"users/alice", "alice/app alice/other"},
		{"users/<default>/clients/app", "alice/app"},
		{"users/<default>/clients/<default>", "alice/app"},
		{"users/<default>", "alice/app alice/other"},
		{"clients/app", "alice/app bob/app"},
		{"clients/<default>", "alice/app bob/app"},
	}
	m := managerWith(t, nil)
	live := connect(m, "alice", "app")
	for first, level := range levels {
		configs := map[string]map[string]string{}
		var own *float64
		for i := first; i < len(levels); i++ {
			if levels[i].path == "users/alice" {
				own = new(float64(i + 1))
			} else {
				configs[levels[i].path] = map[string]string{ProducerByteRate: strconv.Itoa(i + 1)}
			}
		}
		if err := m.SetEntities(configs); err != nil {
			t.Fatal(err)
		}
		if err := m.Override("alice", map[string]*float64{ProducerByteRate: own}); err != nil {
			t.Fatal(err)
		}
		live.Identify([]byte("app"))
		if got := live.bucket(Produce).rate(); got != float64(first+1) || live.bucket(Consume) != nil {
			t.Errorf("%s: the rate is %v", level.path, got)
		}
		var sharers []string
		for _, other := range []string{"alice/app", "alice/other", "bob/app", "bob/other"} {
			if user, clientID, _ := strings.Cut(other, "/"); connect(m, user, clientID).bucket(Produce) == live.bucket(Produce) {
				sharers = append(sharers, other)
			}
		}
		if got := strings.Join(sharers, " "); got != level.sharedWith {
			t.Errorf("%s is shared by %s, want %s", level.path, got, level.sharedWith)
		}
	}
	if err := m.SetEntities(nil); err != nil || live.Charge(Produce, 1e9) != 0 {
		t.Errorf("a quota outlives its removal: %v", err)
	}
}

func TestEachKindHasItsOwnPrecedence(t *testing.T) {
	t.Parallel()
	c := connect(managerWith(t, map[string]map[string]string{
		"users/<default>": {ProducerByteRate: "1"},
		"clients/app":     {ProducerByteRate: "2", "consumer.byte.rate": "3"},
	}), "alice", "app")
	if produce, consume := c.bucket(Produce).rate(), c.bucket(Consume).rate(); produce != 1 || consume != 3 {
		t.Error(produce, consume)
	}
}

func TestBucketsAreBounded(t *testing.T) {
	t.Parallel()
	m := managerWith(t, map[string]map[string]string{"clients/<default>": {ProducerByteRate: "1000"}})
	now := time.Now()
	m.clock = func() time.Time { return now }
	debtor := connect(m, "alice", "debtor")
	debtor.Charge(Produce, 1e9)
	c := connect(m, "alice", "")
	for i := range limits.QuotaBuckets + 1000 {
		c.Identify([]byte(strconv.Itoa(i)))
		c.bucket(Produce).charge(500, now)
	}
	buckets := func() int {
		m.mu.Lock()
		defer m.mu.Unlock()
		return len(m.shared)
	}
	if n := buckets(); n > limits.QuotaBuckets+1 {
		t.Errorf("%d buckets", n)
	}
	if c.Charge(Produce, 1) == 0 {
		t.Error("new client ids escape the quota when the table is full")
	}
	now = now.Add(time.Hour)
	if c.Identify([]byte("late")); buckets() != 2 {
		t.Errorf("%d buckets, want the debtor's and the new one", buckets())
	}
	if debtor.Charge(Produce, 0) == 0 {
		t.Error("the eviction forgave a debt")
	}
}

func TestRequestsDoNotAllocate(t *testing.T) {
	clientID := []byte(strings.Repeat("x", 100))
	for _, configs := range []map[string]map[string]string{nil, {"clients/<default>": {ProducerByteRate: "1"}}} {
		c := connect(managerWith(t, configs), "alice", string(clientID))
		if n := testing.AllocsPerRun(100, func() { c.Identify(clientID); c.ChargeBytes(Produce, 100) }); n != 0 {
			t.Errorf("%v: %v allocations", configs, n)
		}
	}
}

func TestConnectionRate(t *testing.T) {
	t.Parallel()
	m := managerWith(t, map[string]map[string]string{"ips/10.0.0.1": {ConnectionCreationRate: "5"}, "ips/<default>": {ConnectionCreationRate: "7"}})
	for ip, want := range map[string]float64{"10.0.0.1": 5, "::ffff:10.0.0.1": 5, "::1": 7} {
		if got, limited := m.ConnectionRate(netip.MustParseAddr(ip)); got != want || !limited {
			t.Errorf("%s: %v, %v", ip, got, limited)
		}
	}
	if _, limited := managerWith(t, nil).ConnectionRate(netip.IPv6Loopback()); limited {
		t.Error("limited without a quota")
	}
}

func TestParseConfigRefuses(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ path, key, value, want string }{
		{"app", ProducerByteRate, "1", "not a quota entity"},
		{"users/alice", ProducerByteRate, "1", "KafkaUser"},
		{"clients/", ProducerByteRate, "1", "empty name"},
		{"clients/%61", ProducerByteRate, "1", `as "clients/a"`},
		{"ips/0::1", ConnectionCreationRate, "1", `as "ips/::1"`},
		{"ips/host", ConnectionCreationRate, "1", "not an IP address"},
		{"ips/::1", ProducerByteRate, "1", "use connection_creation_rate"},
		{"ips/::1", ConnectionCreationRate, "1.5", "Int"},
		{"clients/a", ProducerByteRate, "NaN", "greater than 0"},
		{"clients/a", RequestPercentage, "+Inf", "must be finite"},
		{"clients/a", ProducerByteRate, "much", "not a number"},
	} {
		if _, _, err := ParseConfig(c.path, map[string]string{c.key: c.value}); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func FuzzEntityPath(f *testing.F) {
	for _, seed := range []string{"", "<default>", "a/b%2F", "CN=x, O=y", "\xff\n", "ips/::1", "users/a/clients/b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		want := Entity{User: Named(text), ClientID: Named(text)}
		if got, err := ParseEntity(want.String()); got != want || err != nil {
			t.Errorf("%q: %#v, %v", want, got, err)
		}
		if entity, err := ParseEntity(text); err == nil && entity.String() != text {
			t.Errorf("%q was read as %q", text, entity)
		}
	})
}
