package harness

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
)

// Client returns a client of the plaintext listener. It is closed when t ends, which may be a
// subtest of the test that started the broker.
func (b *Broker) Client(t testing.TB, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	if b.Dial != nil {
		options = append([]kgo.Opt{kgo.Dialer(b.Dial)}, options...)
	}
	return newClient(t, []string{b.Address}, options)
}

// Admin returns an admin client that is closed when t ends.
func (b *Broker) Admin(t testing.TB) *kadm.Client {
	t.Helper()
	return kadm.NewClient(b.Client(t))
}

// CreateTopic creates a topic, and fails the test if the broker refuses it.
func (b *Broker) CreateTopic(t testing.TB, name string, partitions int32,
	configs map[string]*string) {
	t.Helper()
	response, err := b.Admin(t).CreateTopic(Context(t), partitions, 1, configs, name)
	testutil.Must(t, err)
	testutil.Must(t, response.Err)
}

// Context ends shortly before the test's own deadline, so that the call that hangs reports it.
func Context(t testing.TB) context.Context {
	test, ok := t.(*testing.T)
	if !ok { // a benchmark has no deadline
		return t.Context()
	}
	deadline, ok := test.Deadline()
	if !ok {
		return t.Context()
	}
	ctx, cancel := context.WithDeadline(t.Context(), deadline.Add(-5*time.Second))
	t.Cleanup(cancel)
	return ctx
}

func newClient(t testing.TB, seeds []string, options []kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(seeds...)}, options...)...)
	testutil.Must(t, err)
	t.Cleanup(client.Close)
	return client
}

// Ping returns nil if the broker at an address answers a Metadata request.
func Ping(address string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DialTimeout(time.Second),
		kgo.RequestRetries(0))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return client.Ping(ctx)
}

// Ping is a probe that succeeds when the broker answers a Metadata request.
func (b *Broker) Ping() error { return Ping(b.Address) }

// Listens is a probe that succeeds when the Kafka listeners accept connections.
func (b *Broker) Listens() error {
	dial := b.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	addresses := []string{b.Address}
	if b.SASL {
		addresses = append(addresses, b.SASLAddress)
	}
	for _, address := range addresses {
		conn, err := dial(b.t.Context(), "tcp", address)
		if err != nil {
			return err
		}
		if err := conn.Close(); err != nil {
			return err
		}
	}
	return nil
}

// Ready is a probe that succeeds when /readyz says that the broker is ready.
func (b *Broker) Ready() error {
	if body := b.Get("/readyz"); body != "ready\n" {
		return fmt.Errorf("/readyz: %s", body)
	}
	return nil
}

// Get returns the body of an HTTP response with any status. If the request fails, it returns the
// text of the error, so that a test can poll a broker that is still starting.
func (b *Broker) Get(path string) string {
	response, err := http.Get("http://" + b.HTTPAddress + path)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}

// Metric returns the value of a series of /metrics, or -1 if the broker does not report it.
func (b *Broker) Metric(series string) float64 {
	b.t.Helper()
	for line := range strings.Lines(b.Get("/metrics")) {
		if text, ok := strings.CutPrefix(line, series+" "); ok {
			value, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
			testutil.Must(b.t, err)
			return value
		}
	}
	return -1
}
