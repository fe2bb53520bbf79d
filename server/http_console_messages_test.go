package server

import (
	"fmt"
	"html"
	"math/rand/v2"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
)

var (
	rowPosition = regexp.MustCompile(`"partition:offset">(\d+:\d+)<`)
	browsing    = []string{"http.address=127.0.0.1:0", "http.console.messages.enable=true"}
)

func positionsIn(page string) (positions []string) {
	for _, match := range rowPosition.FindAllStringSubmatch(page, -1) {
		positions = append(positions, match[1])
	}
	return positions
}

// linkIn returns the query that a pattern finds, or "".
func linkIn(page, pattern string) string {
	if match := regexp.MustCompile(strings.Replace(pattern, "LINK", `(\?[^"]*)`, 1)).FindStringSubmatch(page); match != nil {
		return html.UnescapeString(match[1])
	}
	return ""
}

// walk follows a button from page to page, and returns the rows of all of them.
func (c *configured) walk(query, button string) (positions []string) {
	c.t.Helper()
	for pages := 0; query != ""; pages++ {
		page := c.page(200, "/console/messages"+query)
		if pages > 1000 {
			c.t.Fatalf("%s makes no progress", query)
		}
		positions, query = append(positions, positionsIn(page)...), linkIn(page, `href="LINK">`+button+"<")
	}
	return positions
}

func (c *configured) produce(client *kgo.Client, records ...*kgo.Record) {
	c.t.Helper()
	testutil.Must(c.t, client.ProduceSync(c.t.Context(), records...).FirstErr())
}

func TestConsoleMergesAndSearchesPartitions(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	c := startIn(t, t.TempDir(), browsing...)
	_, err := kadm.NewClient(c.client).CreateTopic(t.Context(), 4, 1, map[string]*string{"retention.ms": new("-1"), "segment.bytes": new("1048576")}, "orders")
	testutil.Must(t, err)
	manual, random := kgo.RecordPartitioner(kgo.ManualPartitioner()), rand.New(rand.NewPCG(1, 2))
	plain, transactional := c.newClient(manual, kgo.ProducerBatchCompression(kgo.NoCompression())), c.newClient(manual, kgo.TransactionalID("t"))
	epoch := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	var committed []*kgo.Record
	for round, n := 0, 0; round < 24; round++ {
		var records []*kgo.Record
		for range 1 + random.IntN(150) { // the last partition stays empty
			padding := strings.Repeat("x", []int{1, 1, 100, 20_000}[random.IntN(4)])
			r := &kgo.Record{Partition: random.Int32N(3), Timestamp: epoch.Add(time.Duration(n) * time.Second), Key: fmt.Append(nil, "k", n%100),
				Value: fmt.Appendf(nil, `{"n":%d,"tag":"Tag-%d.","pad":%q}`, n, n%7, padding), Headers: []kgo.RecordHeader{{Key: "h", Value: fmt.Append(nil, n%5)}}}
			records, n = append(records, r), n+1
		}
		if round%3 == 0 {
			c.produce(plain, records...)
		} else {
			testutil.Must(t, transactional.BeginTransaction())
			c.produce(transactional, records...)
			testutil.Must(t, transactional.EndTransaction(t.Context(), round%3 == 1))
		}
		if round%3 != 2 {
			committed = append(committed, records...)
		}
	}
	testutil.Await(t, "the markers are written", func() bool {
		return !slices.ContainsFunc([]int32{0, 1, 2}, func(id int32) bool { p := c.store.Get("orders", id); return p.LastStableOffset() < p.LogEndOffset() })
	})
	for query, wanted := range map[string]func(n int, r *kgo.Record) bool{
		"":                        func(int, *kgo.Record) bool { return true },
		"&partition=1":            func(_ int, r *kgo.Record) bool { return r.Partition == 1 },
		"&search=tAG-3.":          func(n int, _ *kgo.Record) bool { return n%7 == 3 },
		"&by=regex&search=g-[12]": func(n int, _ *kgo.Record) bool { return n%7 == 1 || n%7 == 2 },
		"&by=key&search=k7":       func(n int, _ *kgo.Record) bool { return n%100 == 7 },
		"&by=header&search=h%3D4": func(n int, _ *kgo.Record) bool { return n%5 == 4 },
		"&by=filter&search=" + url.QueryEscape("value.n % 300 == 0"): func(n int, _ *kgo.Record) bool { return n%300 == 0 },
	} {
		var want []string
		for _, r := range committed {
			if wanted(int(r.Timestamp.Sub(epoch).Seconds()), r) {
				want = append(want, fmt.Sprint(r.Partition, ":", r.Offset))
			}
		}
		forward, backward := c.walk("?name=orders&from=0"+query, "(?:Newer|Continue)"), c.walk("?name=orders"+query, "(?:Older|Continue)")
		if slices.Reverse(backward); len(want) == 0 || !samePerPartition(forward, want) || !samePerPartition(backward, want) {
			t.Errorf("%q: want %v\nforward %v\nbackward %v", query, want, forward, backward)
		}
	}

	const path = "/console/messages?name=orders"
	page := c.page(200, path+"&from=2020-01-01+00:00:05")
	if got := positionsIn(page); len(got) != 50 || !slices.EqualFunc(got, committed[5:55], isAt) && !strings.Contains(page, "have run out") {
		t.Errorf("from a time: %v", got)
	}
	pageHas(t, c.page(200, path+"&by=filter&search=value.nope"), "The search has no answer for", "no such key: nope")
	pageHas(t, c.page(400, path+"&by=filter&search=value.n+%3E"), "the filter: column")
	pageHas(t, c.page(400, path+"&by=regex&search=("), "the regular expression")
	pageHas(t, c.page(400, path+"&before=-1"), "the position in the link is damaged")

	tail := linkIn(c.page(200, path+"&search=late&partition=3"), `data-tail="LINK"`)
	for offset := range 2 {
		c.produce(plain, &kgo.Record{Partition: 3, Value: []byte("other")}, &kgo.Record{Partition: 3, Value: []byte("late")})
		page = c.page(200, "/console/messages"+tail)
		if got := positionsIn(page); !slices.Equal(got, []string{fmt.Sprint("3:", 2*offset+1)}) {
			t.Errorf("the tail has %v", got)
		}
		tail = linkIn(page, `data-tail="LINK"`)
	}
}

func isAt(position string, r *kgo.Record) bool {
	return position == fmt.Sprint(r.Partition, ":", r.Offset)
}

// samePerPartition is what holds when a slow machine cuts a page short: each message once, in its partition's order.
func samePerPartition(got, want []string) bool {
	byPartition := func(list []string) []string {
		return slices.SortedStableFunc(slices.Values(list), func(a, b string) int { return int(a[0]) - int(b[0]) })
	}
	return slices.Equal(byPartition(got), byPartition(want))
}

func TestConsolePagesAcrossCompactedOffsets(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	c := startIn(t, t.TempDir(), append(browsing, "log.cleaner.backoff.ms=50")...)
	c.fill("orders", 0, map[string]*string{"cleanup.policy": new("compact"), "segment.ms": new("1"), "min.cleanable.dirty.ratio": new("0")})
	client := c.newClient()
	for round := range 3 {
		records := []*kgo.Record{kgo.KeyStringRecord(fmt.Sprint("kept-", round), "x")}
		for range 9999 {
			records = append(records, kgo.KeyStringRecord("replaced", "x"))
		}
		c.produce(client, records...)
	}
	testutil.Await(t, "the log is compacted", func() bool {
		c.produce(client, kgo.KeyStringRecord("replaced", "x"))
		got := positionsIn(c.page(200, "/console/messages?name=orders&from=0"))
		return len(got) > 3 && got[2] == "0:20000" && len(got[3]) == len("0:30000") && got[3] >= "0:29999"
	})
	if got := c.walk("?name=orders&search=kept", "Continue"); !slices.Equal(got, []string{"0:20000", "0:10000", "0:0"}) {
		t.Errorf("found %v", got)
	}
}

func TestConsoleDecodesMessages(t *testing.T) {
	t.Parallel()
	registry := httptest.NewServer(memregistry.StaticHandler("kaas:secret",
		memregistry.StaticSchema{Subject: "orders-value", Text: `{"type":"record","name":"Order","fields":[{"name":"amount","type":"long"}]}`}))
	defer registry.Close()
	c := startIn(t, t.TempDir(), append(browsing, "schema.registry.url="+registry.URL, "schema.registry.basic.auth.user.info=kaas:secret")...)
	c.fill("orders", 0, nil)
	client := c.newClient()
	c.produce(client, kgo.StringRecord("\x00\x00\x00\x00\x01\x0e"), kgo.StringRecord("\x00\x00\x00\x00\x09\x0e"))
	c.commit("orders", 1)
	const path = "/console/messages?name=orders"
	testutil.Await(t, "the schemas are downloaded", func() bool { return !strings.Contains(c.page(200, path), "not available") })
	pageHas(t, c.page(200, path), "{&#34;amount&#34;:7}", "avro, schema 1", "not decoded: schema 9: the registry has no such schema", "00 00 00 00 09 0e")
	pageHas(t, c.page(200, path+"&format=hex"), "00 00 00 00 01 0e", "!amount&#34;")
	pageHas(t, c.page(200, path+"&by=filter&search=value.amount%3D%3D7"), "Offset 0 ", "!Offset 1 ")
	pageHas(t, c.page(200, path+"&search=value.amount+%3E+6"), "1 found", "1 records could not be decoded", "no such schema")
	pageHas(t, c.page(200, path+"&search=value.amount+%3E+6&by=text"), "0 found")
	pageHas(t, c.page(200, path+"&search=the+value+(new)"), "0 found")
	pageHas(t, c.page(400, path+"&search=value.amount+%3E+six"), "the filter: column")
	pageHas(t, c.page(200, "/console/messages?name=__consumer_offsets"), "&#34;group&#34;:&#34;readers&#34;", "internal format")
	pageHas(t, c.page(200, "/console/configuration?q=schema.registry"), registry.URL, "(hidden)", "!kaas:secret")

	registry.Close()
	c.produce(client, kgo.StringRecord("\x00\x00\x00\x00\x02\x0e"))
	pageHas(t, c.page(200, path), "Records are not decoded", "00 00 00 00 02 0e")
	pageHas(t, c.page(503, path+"&search=amount"), "cannot be searched without the schema registry", "!search is complete")
}

func TestConsoleCountsEachUndecodedRecordOnce(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), browsing...)
	c.fill("orders", 0, nil)
	var records []*kgo.Record
	for range 120 {
		records = append(records, kgo.StringRecord("\x00\x00\x00\x00\x01hit"), kgo.StringRecord("\x00\x00\x00\x00\x01"), kgo.StringRecord("text"))
	}
	c.produce(c.newClient(), records...)
	for _, query := range []string{"?name=orders&search=hit", "?name=orders&search=hit&from=0"} {
		var page string
		for ; query != ""; query = linkIn(page, `href="LINK">Continue`) {
			page = c.page(200, "/console/messages"+query)
		}
		pageHas(t, page, "120 found; the search is complete", "240 records could not be decoded")
	}
}

func TestConsoleSaysHowASearchWasRead(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), browsing...)
	c.fill("orders", 0, nil)
	search := func(status int, text string) string {
		return c.page(status, "/console/messages?name=orders&search="+url.QueryEscape(text))
	}
	for _, text := range []string{"value.amount = 250.5", "value.amount=1", `headers["a"] = "b"`, "value.a => 1", "value.a > 1 AND value.b < 2"} {
		pageHas(t, search(400, text), "the filter: column", "read as a filter", "!Nothing matches")
	}
	for _, text := range []string{"key=abc", "amount > 100", "vaule.a == 1", "Value.a = 1", `value.a.contains("x"`, "value.a eq 1", "offset = 5"} {
		pageHas(t, search(200, text), "searched as text", "error in the filter: column")
	}
	for _, text := range []string{"ann", "order=5", "<order>", "value.json"} {
		pageHas(t, search(200, text), "searched as text", "!no valid filter")
	}
	pageHas(t, search(200, "value.amount == 250.5"), "searched as a filter")
	pageHas(t, search(200, ""), "!searched as")
}

func TestConsoleTailSkipsNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir, browsing...)
	c.fill("orders", 0, nil)
	var want, got []string
	write := func(partition int32, count int) {
		var records []*kgo.Record
		for range count {
			records = append(records, &kgo.Record{Partition: partition, Value: []byte("x")})
		}
		client := c.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer client.Close()
		c.produce(client, records...)
		for _, r := range records {
			want = append(want, fmt.Sprint(r.Partition, ":", r.Offset))
		}
	}
	tail := linkIn(c.page(200, "/console/messages?name=orders"), `data-tail="LINK"`)
	step := func() string {
		page := c.page(200, "/console/messages"+tail)
		rows := positionsIn(page)
		slices.Reverse(rows)
		got, tail = append(got, rows...), linkIn(page, `data-tail="LINK"`)
		return page
	}
	write(0, 120)
	pageHas(t, step(), "catching up")
	c.end()
	c = startIn(t, dir, browsing...)
	admin := kadm.NewClient(c.client)
	_, err := admin.CreatePartitions(t.Context(), 1, "orders")
	testutil.Must(t, err)
	write(1, 60)
	testutil.Await(t, "the tail is live", func() bool { return strings.Contains(step(), `data-state="live"`) })
	if !samePerPartition(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}

	write(0, 3)
	before := kadm.Offsets{}
	before.AddOffset("orders", 0, 122, -1)
	_, err = admin.DeleteRecords(t.Context(), before)
	testutil.Must(t, err)
	pageHas(t, step(), "before the tail reached them: 2.", "Offset 122 ")
	pageHas(t, step(), "before the tail reached them: 2.", "!Offset 122 ")
	_, err = admin.DeleteTopic(t.Context(), "orders")
	testutil.Must(t, err)
	c.fill("orders", 0, nil)
	pageHas(t, c.page(409, "/console/messages"+tail), "another one has its name")
}
