package server

import (
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"kaas/broker/traffic"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

func (c *configured) clientOf(user, password string, options ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.Addr("SASL_PLAINTEXT").String()),
		kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()), kgo.ClientID(user+"-app"))...)
	testutil.Must(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

func TestClientsAndTheirSeriesFollowACLs(t *testing.T) {
	t.Parallel()
	c := startConfigured(t, aclSettings(t)...)
	ask[*kmsg.CreateTopicsResponse](c, creationOf("orders"))
	c.putUser("alice", "a", `{resource: {type: topic, name: orders}, operations: [Describe]}`)
	c.putUser("watcher", "w", `{resource: {type: cluster}, operations: [Describe]}`)
	root := c.clientOf("root", "listed", kgo.TransactionalID("tx"))
	testutil.Must(t, root.BeginTransaction())
	record, err := root.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("v")}).First()
	testutil.Must(t, err)
	testutil.Must(t, root.EndTransaction(t.Context(), kgo.TryCommit))

	node := int(c.config.NodeID)
	alice, watcher := c.clientOf("alice", "a").Broker(node), c.clientOf("watcher", "w").Broker(node)
	byID := traffic.Query{ProducerIDs: []int64{record.ProducerID}}
	for i, test := range []struct {
		caller    *kgo.Broker
		query     traffic.Query
		seesRoot  bool
		wantError error
	}{
		{watcher, traffic.Query{}, true, nil},
		{watcher, byID, true, nil},
		{watcher, traffic.Query{Topic: "orders"}, false, kerr.TopicAuthorizationFailed},
		{root.Broker(node), traffic.Query{Topic: "orders"}, true, nil},
		{root.Broker(node), traffic.Query{Topic: "other"}, false, nil},
		{alice, traffic.Query{}, false, nil},
		{alice, traffic.Query{Topic: "orders"}, false, nil},
		{alice, byID, false, nil},
	} {
		got, err := traffic.List(t.Context(), test.caller, test.query)
		seesRoot := slices.ContainsFunc(got.Clients, func(c traffic.Client) bool { return c.Principal == "User:root" }) ||
			slices.ContainsFunc(got.Producers, func(p traffic.Producer) bool { return p.ClientID == "root-app" })
		if !errors.Is(err, test.wantError) || seesRoot != test.seesRoot || got.OwnOnly != (test.caller == alice) {
			t.Errorf("case %d: %+v, error %v", i, got, err)
		}
	}
	own, err := traffic.List(t.Context(), alice, traffic.Query{})
	if err != nil || len(own.Clients) == 0 || slices.ContainsFunc(own.Clients, func(c traffic.Client) bool { return c.Principal != "User:alice" }) {
		t.Errorf("alice sees %+v, error %v", own, err)
	}
	const series = "\nkaas_user_received_bytes_total{user="
	pageHas(t, c.visitor(otherHost, "watcher:w").get(200, "/metrics"), series+`"root"}`, series+`"alice"}`, series+`""}`)
	pageHas(t, c.visitor(otherHost, "alice:a").get(200, "/metrics"), series+`"alice"}`, `!user="root"`, `!user=""`)
}

// openElsewhere opens connections that each make a request, and leaves them to another process. So
// their client ends take neither descriptors nor heap here.
func openElsewhere(t *testing.T, address string, first, count int) {
	holder := exec.CommandContext(t.Context(), "cat")
	input, err := holder.StdinPipe()
	testutil.Must(t, err)
	request := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "soft", ClientSoftwareVersion: "1"}
	for i := range count {
		conn, err := net.Dial("tcp", address)
		testutil.Must(t, err)
		_, err = conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(fmt.Sprintf("%0200d", first+i))).AppendRequest(nil, request, 1))
		testutil.Must(t, err)
		(&wireConn{conn, t}).receive()
		file, err := conn.(*net.TCPConn).File()
		testutil.Must(t, errors.Join(err, conn.Close()))
		holder.ExtraFiles = append(holder.ExtraFiles, file)
	}
	testutil.Must(t, holder.Start())
	for _, file := range holder.ExtraFiles {
		testutil.Must(t, file.Close())
	}
	holder.ExtraFiles = nil
	t.Cleanup(func() {
		_ = input.Close()
		_ = holder.Wait() // the context has killed it
	})
}

// Not parallel, because it measures the heap.
func TestManyConnectionsAreListed(t *testing.T) {
	const step = 400
	count := testutil.Size(limits.ClientsPerPage+200, 10_000)
	c := startConfigured(t, "log.dirs="+t.TempDir(), "listeners=PLAINTEXT://127.0.0.1:0")
	heapBefore, countedBefore := testutil.LiveHeapBytes(), c.memory.Connections.UsedBytes()
	for first := 0; first < count; first += step {
		openElsewhere(t, c.Addr("PLAINTEXT").String(), first, step)
	}
	heap, counted := testutil.LiveHeapBytes()-heapBefore, c.memory.Connections.UsedBytes()-countedBefore
	if heap > counted {
		t.Errorf("the connections take %d bytes, and count as %d", heap, counted)
	}
	start := time.Now()
	got, err := traffic.List(t.Context(), c.client.Broker(int(c.config.NodeID)), traffic.Query{})
	testutil.Must(t, err)
	t.Logf("%d connections of %d bytes each are listed in %v", count, heap/int64(count), time.Since(start))
	ids := map[string]bool{}
	for _, client := range got.Clients {
		if client.Software == "soft" {
			ids[client.ClientID] = true
		}
	}
	if len(ids) != count || len(got.Clients) > count+5 {
		t.Errorf("%d clients with %d of the ids, want %d", len(got.Clients), len(ids), count)
	}
}
