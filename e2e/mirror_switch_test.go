//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// The cells of the guide's table of clients.
const (
	clientGoesOn       = "goes on"
	clientNeedsRestart = "restart"
)

// switchPatience is how long after the promotion a client may take to count as going on.
const switchPatience = time.Minute

// TestAddressSwitch moves the address of a kaas to its copy, below running franz-go clients.
func TestAddressSwitch(t *testing.T) {
	t.Parallel()
	switchAddress(t, startBrokerWithoutDisk, "", "franz-go")
}

// TestAddressSwitchOfEveryClient checks the whole table of the guide, with Kafka as the source.
func TestAddressSwitchOfEveryClient(t *testing.T) {
	testutil.Nightly(t, "runs Kafka and 18 clients")
	switchAddress(t, startReference, buildGoClients(t), "Java", "librdkafka", "franz-go", "sarama", "kafka-go", "kafkajs")
}

// clientsOfGuide returns a client for each cell in the rows of these libraries, with the cell.
func clientsOfGuide(t *testing.T, libraries []string) map[*runningClient]string {
	t.Helper()
	guide, err := os.ReadFile(fromRoot(t, "docs/reference/mirroring.md"))
	must(t, err)
	_, table, _ := strings.Cut(string(guide), "| Client | Producer | Classic group | KIP-848 group |")
	clients := map[*runningClient]string{}
	for _, library := range libraries {
		_, row, found := strings.Cut(table, "\n| "+library+" ")
		if !found {
			t.Fatalf("the guide's table of clients has no row for %s", library)
		}
		cells := strings.Split(row, "|")
		for role, column := range map[string]int{"produce": 1, "classic": 2, "consumer": 3, "uncommitted": 3} {
			if cell := strings.TrimSpace(cells[column]); cell != "not supported" {
				clients[&runningClient{library: library, role: role}] = cell
			}
		}
	}
	return clients
}

func switchAddress(t *testing.T, startSource func(testing.TB, ...string) *harness.Broker, goClients string, libraries ...string) {
	clients := clientsOfGuide(t, libraries)
	shared := newSharedAddress(t)
	atSource, atCopy := freeAddress(t), freeAddress(t)
	source := startSource(t, shared.settings(atSource)...)
	shared.leadTo(atSource)
	source.CreateTopic(t, "orders", 1, nil)
	for c := range clients {
		if c.produces() {
			source.CreateTopic(t, c.topic(), 1, nil)
		}
	}
	clientFile := filepath.Join(t.TempDir(), "source.properties")
	must(t, os.WriteFile(clientFile, []byte("bootstrap.servers="+source.Address), 0o600))
	mirror := startBrokerWithoutDisk(t, append(shared.settings(atCopy),
		"mirror.source.config="+clientFile, "mirror.sync.interval.ms=200")...)
	stopOrders := startLoad(t, plainLoad(t, source, "orders", 1, kgo.NoCompression()))
	for c := range clients {
		c.start(t, shared.Addr().String(), goClients)
	}
	admin := mirror.Admin(t)
	for c := range clients {
		eventually(t, memberTimeout, func() error { return c.hasPassed(t, admin, 0) })
	}
	awaitNoProblem(t, mirror, "kaas", "mirror", "status")

	shared.leadTo(atCopy)
	stopOrders()
	runKaas(t, mirror, "kaas", "mirror", "promote", "--all", "--timeout", "1m")
	startLoad(t, plainLoad(t, mirror, "orders", 1, kgo.NoCompression()))
	deadline := time.Now().Add(switchPatience)
	for c, want := range clients {
		promotedAt := endOffsets(t, source, c.topic())[0]
		var problem error
		eventually(t, 2*switchPatience, func() error {
			problem = c.hasArrived(t, mirror, admin, promotedAt)
			if c.ended.Load() || time.Now().After(deadline) {
				return nil
			}
			return problem
		})
		got := clientGoesOn
		if problem != nil {
			got = clientNeedsRestart
			t.Log(problem)
			c.stop()
			c.start(t, shared.Addr().String(), goClients)
			eventually(t, memberTimeout, func() error { return c.hasArrived(t, mirror, admin, promotedAt) })
		}
		if got != want {
			t.Errorf("%s: the guide says %q, and the result is %q", c.name(), want, got)
		}
		c.stop()
		c.mustHaveLostNothing(t, mirror)
	}
}

// hasPassed checks that the client runs, and has written, or read and committed, the given offset.
func (c *runningClient) hasPassed(t *testing.T, admin *kadm.Client, offset int64) (err error) {
	printed := c.printed()
	var reached int64
	switch {
	case len(printed) == 0:
	case c.produces():
		var ends kadm.ListedOffsets
		ends, err = admin.ListEndOffsets(testContext(t), c.topic())
		reached = ends[c.topic()][0].Offset
	case c.role == "uncommitted":
		reached = slices.Max(printed) + 1
	default:
		var offsets kadm.OffsetResponses
		offsets, err = admin.FetchOffsets(testContext(t), c.name())
		reached = offsets[c.topic()][0].At
	}
	if reached <= offset || c.ended.Load() {
		complaints := lastLines(c.complaints.String())
		return errors.Join(err, fmt.Errorf("%s is at %d, and should run beyond %d\n%s", c.name(), reached, offset, complaints))
	}
	return nil
}

// hasArrived also checks that a consumer has joined, because it fetches for a while without that.
func (c *runningClient) hasArrived(t *testing.T, b *harness.Broker, admin *kadm.Client, promotedAt int64) error {
	if err := c.hasPassed(t, admin, promotedAt); err != nil || c.produces() {
		return err
	}
	want := "consumer Stable"
	if c.role == "classic" {
		want = "classic Stable"
	}
	if got := listedAs(t, b, c.name()); got != want {
		return fmt.Errorf("group %s is %s, want %s", c.name(), got, want)
	}
	return nil
}

// mustHaveLostNothing allows records to be repeated.
func (c *runningClient) mustHaveLostNothing(t *testing.T, b *harness.Broker) {
	t.Helper()
	if !c.produces() {
		for i, offset := range slices.Compact(slices.Sorted(slices.Values(c.printed()))) {
			if offset != int64(i) {
				t.Fatalf("%s has skipped offset %d", c.name(), i)
			}
		}
		return
	}
	stored := map[string]int{}
	for _, r := range firstRecords(t, b, c.topic(), endOffsets(t, b, c.topic())[0]-1) {
		stored[string(r.Value)]++
	}
	for _, number := range c.printed() {
		value := fmt.Sprint(number)
		if stored[value] == 0 {
			t.Fatalf("%s: the acknowledged record %s is lost", c.name(), value)
		}
		stored[value]--
	}
}

// sharedAddress is a TCP proxy that both clusters advertise, as they would a load balancer.
type sharedAddress struct {
	net.Listener

	mu sync.Mutex
	// +checklocks:mu
	target string
	// +checklocks:mu
	open []net.Conn
}

func newSharedAddress(t *testing.T) *sharedAddress {
	t.Helper()
	listener, err := net.Listen("tcp", freeAddress(t))
	must(t, err)
	s := &sharedAddress{Listener: listener}
	t.Cleanup(func() { must(t, s.Close()) })
	go func() {
		for {
			client, err := s.Accept()
			if err != nil { // the test has ended
				return
			}
			s.forward(client)
		}
	}()
	return s
}

// settings give a broker a second listener, for the proxy. The copy reads from the first.
func (s *sharedAddress) settings(behind string) []string {
	return []string{
		"listeners=PLAINTEXT://{address},CLIENTS://" + behind,
		"advertised.listeners=PLAINTEXT://{address},CLIENTS://" + s.Addr().String(),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENTS:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"offsets.topic.num.partitions=3",
	}
}

// leadTo also ends all connections.
func (s *sharedAddress) leadTo(target string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, client := range s.open {
		_ = client.Close() // it may be closed
	}
	s.target, s.open = target, nil
}

// forward passes each failure on by closing the connection.
func (s *sharedAddress) forward(client net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	server, err := net.Dial("tcp", s.target)
	if err != nil {
		_ = client.Close()
		return
	}
	s.open = append(s.open, client)
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go pass(client, server)
	go pass(server, client)
}
