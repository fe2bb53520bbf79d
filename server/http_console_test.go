package server

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

// page requires a status and returns the body. headers are pairs of names and values.
func (c *configured) page(status int, path string, headers ...string) string {
	c.t.Helper()
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "http://"+c.http.addr.String()+path, nil)
	testutil.Must(c.t, err)
	request.Close = true
	for ; len(headers) > 0; headers = headers[2:] {
		request.Header.Set(headers[0], headers[1])
	}
	request.Host = request.Header.Get("Host")
	if name := request.Header.Get("User"); name != "" {
		request.SetBasicAuth(name, "secret")
	}
	response, err := http.DefaultTransport.RoundTrip(request)
	testutil.Must(c.t, err)
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	testutil.Must(c.t, err)
	if response.StatusCode != status {
		c.t.Errorf("%s %q: status %d, want %d: %.2000s", path, request.Header, response.StatusCode, status, body)
	}
	return string(body)
}

// pageHas checks for texts. One that begins with "!" must be absent.
func pageHas(t *testing.T, page string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(page, text) == absent {
			t.Errorf("%q (wanted: %v) in %.5000s", text, !absent, page)
		}
	}
}

func (c *configured) newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.Addr("PLAINTEXT").String()), kgo.DefaultProduceTopic("orders"))...)
	testutil.Must(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

func TestConsolePages(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir, "http.address=127.0.0.1:0", "http.console.allowed.hosts=kaas.example")
	c.fill("orders", 7, map[string]*string{"retention.ms": new("-1")})
	c.commit("orders", 2)
	for name, text := range map[string]string{
		"bad.yaml":    "apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata: {name: bad}\nspec: {config: {retention.ms: <b>}}\n",
		"broken.yaml": "{[",
	} {
		testutil.Must(t, os.WriteFile(filepath.Join(c.resourcesDir(), name), []byte(text), 0o600))
	}
	c.rescan()
	pageHas(t, c.page(200, "/console/"), "1 of 1", ">orders<", ">readers<", "!__consumer_offsets")
	pageHas(t, c.page(200, "/console/topics?q=ORD"), ">orders<", "!__consumer_offsets")
	pageHas(t, c.page(200, "/console/topic?name=orders"), `"number">7<`, ">readers<", "<td>retention.ms</td><td>-1</td>")
	pageHas(t, c.page(200, "/console/group?name=readers"), `"number">2</td><td class="number">7</td><td class="number">5<`)
	pageHas(t, c.page(200, "/console/groups"), ">Empty<")
	pageHas(t, c.page(200, "/console/brokers"), ">Ready<")
	pageHas(t, c.page(200, "/console/resources"), "<td>bad</td>", "broken.yaml", "!<b>", "!<td>orders")
	pageHas(t, c.page(404, "/console/group?name="+url.QueryEscape("<img>")), "&lt;img&gt;", "!<img>")
	pageHas(t, c.page(403, "/console/messages?name=orders"), "http.console.messages.enable")
	c.page(404, "/console/topic")
	c.page(404, "/console/templates/page.html")

	pageHas(t, c.page(200, "/", "Accept", "*/*"), rootPage(false))
	c.page(302, "/", "Accept", "text/html,*/*")
	for host, status := range map[string]int{"localhost:1": 200, "[::1]:1": 200, "KAAS.example": 200, "other.example": 403, "localhost.other.example:1": 403} {
		c.page(status, "/console/denials", "Host", host)
	}
	c.page(403, "/metrics", "Host", "other.example")
	c.page(200, "/console/", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "document")
	c.page(403, "/console/", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "iframe")
	c.page(403, "/console/", "Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "empty")
}

func TestConsoleShowsMembersOfBothProtocols(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), "http.address=127.0.0.1:0", "group.initial.rebalance.delay.ms=0")
	c.fill("orders", 1, map[string]*string{"retention.ms": new("-1")})
	groups := map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer())}}
	for group, options := range groups {
		client := c.newClient(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.ClientID("<app>"))...)
		testutil.Must(t, client.PollFetches(t.Context()).Err())
	}
	for group := range groups {
		pageHas(t, c.page(200, "/console/group?name="+group), `<dt>Protocol</dt><dd class="">`+group, "<td>&lt;app&gt;</td>", "<td>orders [0]</td>")
	}
}

func TestConsoleCanBeDisabled(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), "http.address=127.0.0.1:0", "http.console.enable=false")
	c.page(404, "/console/")
	c.page(200, "/", "Accept", "text/html")
}

func TestConsoleAsksTheAuthorizer(t *testing.T) {
	t.Parallel()
	settings := []string{
		"http.address=127.0.0.1:0", "http.console.messages.enable=true", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	}
	c := startIn(t, t.TempDir(), append(settings, "http.auth.users=ann:secret,bob:secret", "super.users=User:ANONYMOUS;User:ann")...)
	c.fill("orders", 1, map[string]*string{"retention.ms": new("-1")})
	c.page(401, "/console/")
	pageHas(t, c.page(200, "/console/messages?name=orders", "User", "ann", "Host", "other.example"), "Offset 0")
	pageHas(t, c.page(403, "/console/messages?name=orders", "User", "bob"), "TOPIC_AUTHORIZATION_FAILED", "!Offset 0")
	pageHas(t, c.page(200, "/console/denials", "User", "ann"), "User:bob", "Topic:LITERAL:orders", "127.0.0.1")

	withoutLogin := startIn(t, t.TempDir(), append(settings, "super.users=User:ann")...)
	pageHas(t, withoutLogin.page(403, "/console/messages?name=orders", "User", "ann"), "User:ANONYMOUS has no Read")
}

// This test is not parallel, because all brokers of the process share their decompressors.
func TestConsoleShowsCommittedMessagesWithinBounds(t *testing.T) {
	testutil.SkipIfShort(t)
	s := newServer(loadConfig(t, "log.dirs="+t.TempDir(), "transaction.state.log.num.partitions=1",
		"http.address=127.0.0.1:0", "http.console.messages.enable=true"))
	s.testScanTime = time.Minute // with the race detector, inflating 16 MiB would end the page
	c := (&fakeCluster{t: t}).start(s)
	c.fill("orders", 0, map[string]*string{"retention.ms": new("-1"), "max.message.bytes": new("40000000")})
	produce := func(client *kgo.Client, records ...*kgo.Record) {
		testutil.Must(t, client.ProduceSync(t.Context(), records...).FirstErr())
	}
	var small []*kgo.Record
	for i := range 60 {
		small = append(small, &kgo.Record{Value: fmt.Appendf(nil, "<m%d>", i), Timestamp: time.Date(2020, 1, 1, 0, i, 0, 0, time.UTC)})
	}
	large := kgo.ProducerBatchMaxBytes(40_000_000)
	zstd, plain := c.newClient(large, kgo.ProducerBatchCompression(kgo.ZstdCompression())), c.newClient(large, kgo.ProducerBatchCompression(kgo.NoCompression()))
	produce(zstd, small...)
	huge := bytes.Repeat([]byte("h"), limits.ConsoleBatchBytes+1)
	produce(zstd, kgo.SliceRecord(huge))
	produce(plain, kgo.SliceRecord(huge))
	produce(plain, kgo.SliceRecord(huge[:1<<20]))
	transactional := c.newClient(kgo.TransactionalID("t"))
	for _, value := range []string{"was-aborted", "was-committed", "still-open"} {
		testutil.Must(t, transactional.BeginTransaction())
		if produce(transactional, kgo.StringRecord(value)); value != "still-open" {
			testutil.Must(t, transactional.EndTransaction(t.Context(), value == "was-committed"))
		}
	}

	const path = "/console/messages?name=orders"
	newest := c.page(200, path)
	pageHas(t, newest, "&lt;m59&gt;", "!<m59>", "Offsets 60 to 60 are not shown", "Offsets 61 to 61 are not shown", "the first 16384 of 1048576 bytes",
		"was-committed", "!was-aborted", "!still-open", "!Offset 64 ", "until an open transaction ends: 1.")
	if len(newest) > 100_000 {
		t.Errorf("the page has %d bytes", len(newest))
	}
	fromThree := c.page(200, path+"&from=3")
	pageHas(t, fromThree, "!Offset 2 ", "Offset 3 ", "Offset 52 ", "!Offset 53 ")
	pageHas(t, c.page(200, "/console/messages"+linkIn(fromThree, `href="LINK">Newer`)), "!Offset 52 ", "Offset 53 ", "Offsets 61 to 61 are not shown", "was-committed")
	pageHas(t, c.page(200, path+"&from=2020-01-01+00:40&format=hex"), "!Offset 39 ", "Offset 40 ", "3c 6d 34 30 3e")
	pageHas(t, c.page(200, path+"&from=99999"), "No committed messages")
	pageHas(t, c.page(400, path+"&from=soon"), "neither an offset nor a time")
	pageHas(t, c.page(400, path+"&partition=1"), "from 0 to 0")
}
