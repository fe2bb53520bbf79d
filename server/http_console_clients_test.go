package server

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"kaas/internal/testkit/testutil"
)

// startWithWriters gives the console time to name writers, also on a busy machine.
func startWithWriters(t *testing.T, settings ...string) *configured {
	s := newServer(loadConfig(t, aclSettings(t, settings...)...))
	s.testScanTime = time.Minute
	c := (&fakeCluster{t: t}).start(s)
	c.fill("orders", 0, map[string]*string{"retention.ms": new("-1")})
	return c
}

func TestConsoleShowsClientsAndWritersByTheACLs(t *testing.T) {
	t.Parallel()
	c := startWithWriters(t)
	const orders = "{resource: {type: topic, name: orders}, operations: [Read, Write]}"
	c.putUser("ann", "first", orders)
	c.putUser("olga", "first", orders, "{resource: {type: cluster}, operations: [Describe]}")
	anns, err := kgo.NewClient(kgo.SeedBrokers(c.Addr("SASL_PLAINTEXT").String()), kgo.ClientID("anns-app"),
		kgo.SASL(plain.Auth{User: "ann", Pass: "first"}.AsMechanism()))
	testutil.Must(t, err)
	defer anns.Close()
	c.produce(anns, &kgo.Record{Topic: "orders"})
	job := c.newClient(kgo.ClientID("<b>job\x1b\u202exxx"))
	c.produce(job, &kgo.Record{})
	job.Close()
	c.produce(c.newClient(kgo.ClientID("without-id"), kgo.DisableIdempotentWrite()), &kgo.Record{})

	// franz-go refuses a client id of this length.
	longID := kmsg.NewRequestFormatter(kmsg.FormatterClientID(strings.Repeat("x", 30_000)))
	conn, err := net.Dial("tcp", c.Addr("PLAINTEXT").String())
	testutil.Must(t, err)
	defer func() { _ = conn.Close() }()
	_, err = conn.Write(longID.AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1))
	testutil.Must(t, err)
	_, err = conn.Read(make([]byte, 1))
	testutil.Must(t, err)

	const jobID = `&lt;b&gt;job\x1b\u202exxx`
	ann, olga := c.visitor(otherHost, "ann:first"), c.visitor(otherHost, "olga:first")
	testutil.Await(t, "the job has ended", func() bool { return strings.Contains(olga.get(200, "/console/clients?q=job"), ">ended ") })
	for _, query := range []string{"", "?by=client-id", "?topic=orders", "?topic=orders&by=client-id"} {
		pageHas(t, olga.get(200, "/console/clients"+query), ">anns-app<", jobID, "!<b>", "!\x1b", "!"+strings.Repeat("x", 1000), "!Only your own")
		pageHas(t, ann.get(200, "/console/clients"+query), ">anns-app<", "!job", "!ANONYMOUS", "Only your own")
	}
	pageHas(t, olga.get(200, "/console/clients"), strings.Repeat("x", 200))
	pageHas(t, olga.get(200, "/console/topic?name=orders"), `href="clients?topic=orders"`)
	pageHas(t, olga.get(200, "/console/users"), `href="clients?user=User%3Aann"`)
	pageHas(t, olga.get(200, "/console/clients?user=User%3Aann"), ">anns-app<", "!job")
	olga.get(403, "/console/clients?topic=absent")
	c.visitor(thisHost, "").get(404, "/console/clients?topic=absent")
	c.visitor(otherHost, "").get(401, "/console/clients")

	const messages = "/console/messages?name=orders"
	pageHas(t, olga.get(200, messages), "Written by", ">User:ann</a> with the client id <code>anns-app<", jobID, "!<b>", "!without-id")
	pageHas(t, ann.get(200, messages), "<code>anns-app<", "!job", "!ANONYMOUS")
}

func TestConsoleDoesNotBlameTheNextInstanceOfATransactionalID(t *testing.T) {
	t.Parallel()
	c := startWithWriters(t, "transaction.state.log.num.partitions=1")
	for _, id := range []string{"first-instance", "second-instance"} {
		client := c.newClient(kgo.ClientID(id), kgo.TransactionalID("payments"))
		testutil.Must(t, client.BeginTransaction())
		c.produce(client, &kgo.Record{})
		testutil.Must(t, client.EndTransaction(t.Context(), kgo.TryCommit))
	}
	var records []string
	testutil.Await(t, "both records are committed", func() bool {
		records = strings.Split(c.visitor(thisHost, "").get(200, "/console/messages?name=orders&from=0"), "<details")[1:]
		return len(records) == 2
	})
	pageHas(t, records[0], "Written by", "first-instance", "!second-instance")
	pageHas(t, records[1], "second-instance")
}
