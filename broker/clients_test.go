package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth/quota"
	"kaas/auth/scram"
	"kaas/broker/traffic"
	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
)

// awaitClient waits for a client, because a response is counted after it was sent.
func (tb *testBroker) awaitClient(topic string, matches func(traffic.Client) bool) {
	tb.t.Helper()
	testutil.Eventually(tb.t, func() error {
		got, err := tb.Clients(tb.t.Context(), traffic.Query{Topic: topic})
		if err != nil || len(got.Clients) != 1 || !matches(got.Clients[0]) {
			return fmt.Errorf("the clients are %+v, error %v", got.Clients, err)
		}
		return nil
	})
}

func TestClientHasTheBytesOfTheWire(t *testing.T) {
	t.Parallel()
	tb := startBroker(t, func(cfg *config.Broker, _ *Options) { cfg.Dev = true })
	tb.createTopic("t", 1, nil)
	records := testBatch(strings.Repeat("x", 500_000)) // large enough for sendfile
	versions := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "soft", ClientSoftwareVersion: "1.2"}
	c, want := tb.dial(), traffic.Counts{Errors: 3}
	for _, request := range []kmsg.Request{
		versions,
		produceOne(t, tb.Broker, 9, -1, "t", 0, records),
		produceOne(t, tb.Broker, 9, -1, "t", 5, records),
		smallFetch("t"),
		smallFetch("missing"),
		&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new("missing")}}},
	} {
		wire := kmsg.NewRequestFormatter(kmsg.FormatterClientID("app")).AppendRequest(nil, request, 1)
		c.write(wire)
		response, err := c.frame()
		testutil.Must(t, err)
		want.Requests++
		want.BytesIn += int64(len(wire))
		want.BytesOut += int64(4 + len(response))
	}
	matches := func(c traffic.Client) bool {
		return c.Total == want && c.Topic.Written == int64(len(records)) && c.Topic.Read == int64(len(records)) &&
			c.Identity == traffic.Identity{Principal: "User:ANONYMOUS", ClientID: "app", Host: "127.0.0.1"} &&
			c.Software == "soft" && c.SoftwareVersion == "1.2" && c.Listener == "PLAINTEXT"
	}
	tb.awaitClient("t", func(c traffic.Client) bool { return matches(c) && c.Ended.IsZero() })
	testutil.Must(t, c.Close())
	tb.awaitClient("t", func(c traffic.Client) bool { return matches(c) && !c.Ended.IsZero() })
}

func TestClientHasItsThrottling(t *testing.T) {
	t.Parallel()
	tb := startQuotaBroker(t, map[string]float64{quota.ProducerByteRate: 10_000})
	c, request := tb.dial(), produceOf("t", 500_000)
	c.send(request, 1)
	told := int64(c.receive(request, 1).(*kmsg.ProduceResponse).ThrottleMillis)
	tb.awaitClient("", func(c traffic.Client) bool {
		return told > 0 && c.Total.ThrottleMs >= told-1 && c.Total.ThrottleMs <= told
	})
}

func TestClientHasItsPrincipalFromTheLogin(t *testing.T) {
	t.Parallel()
	tb := startSaslBroker(t, nil)
	c := tb.dial()
	c.handshake(1, scram.Mechanism)
	tb.awaitClient("", func(c traffic.Client) bool { return c.Principal == "" })
	c.login(2, "alice", "pw")
	tb.awaitClient("", func(c traffic.Client) bool { return c.Principal == "User:alice" })
}

func TestOnlyAnAppendedBatchIsTraced(t *testing.T) {
	t.Parallel()
	tb := startBroker(t, func(cfg *config.Broker, _ *Options) { cfg.Dev = true })
	tb.createTopic("t", 1, nil)
	produceAs := func(clientID string, sequence int32) {
		records := buildBatch(batch.Builder{HasProducer: true, ProducerID: 77, BaseSequence: sequence}, "v")
		c := tb.dial()
		c.write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, produceOne(t, tb.Broker, 9, -1, "t", 0, records), 1))
		_, err := c.frame()
		testutil.Must(t, err)
		testutil.Must(t, c.Close())
	}
	produceAs("owner", 0)
	produceAs("duplicate", 0)
	produceAs("refused", 9)
	got, err := tb.Clients(t.Context(), traffic.Query{Topic: "t", ProducerIDs: []int64{77, 78}})
	if err != nil || len(got.Producers) != 1 || got.Producers[0].ClientID != "owner" || got.Producers[0].ProducerID != 77 {
		t.Errorf("the producers are %+v, error %v", got.Producers, err)
	}
}

func TestShareFetchCountsAsReading(t *testing.T) {
	t.Parallel()
	f := newShareFixture(t, 1)
	f.produce(0, 10, 1000)
	consumer := f.consumer("a")
	f.meters.Open(&consumer.conn.meter, "PLAINTEXT", "192.0.2.1", time.Now())
	consumer.fetch(10).is("p0 0-9#1 [0-9]")
	got, err := f.Clients(t.Context(), traffic.Query{Topic: "t"})
	if err != nil || len(got.Clients) != 1 || got.Clients[0].Topic.Read != f.log(0).SizeBytes() {
		t.Errorf("the clients are %+v, error %v", got.Clients, err)
	}
}
