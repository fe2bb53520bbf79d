package server

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
)

// post sends a form from the console's own page, and returns the body or where it is sent next.
func (v visitor) post(status int, path, form string, headers ...string) string {
	v.t.Helper()
	request, response := httptest.NewRequest(http.MethodPost, "http://localhost:8080/console/"+path, strings.NewReader(form)), httptest.NewRecorder()
	request.RemoteAddr = v.remote
	headers = append([]string{"Content-Type", "application/x-www-form-urlencoded", "Origin", "http://localhost:8080"}, headers...)
	for ; len(headers) > 0; headers = headers[2:] {
		request.Header.Set(headers[0], headers[1])
	}
	if name, password, ok := strings.Cut(v.login, ":"); ok {
		request.SetBasicAuth(name, password)
	}
	v.http.server.Handler.ServeHTTP(response, request)
	if response.Code != status {
		v.t.Errorf("%s as %q with %q: status %d, want %d: %.3000s", path, v.login, request.Header, response.Code, status, response.Body)
	}
	return response.Body.String() + response.Header().Get("Location")
}

// confirmation returns what the form below a preview would send.
func confirmation(page string) string {
	form := url.Values{}
	for _, match := range regexp.MustCompile(`type="hidden" name="(id|offsets)" value="([^"]*)"`).FindAllStringSubmatch(page, -1) {
		form.Set(match[1], match[2])
	}
	return form.Encode()
}

type lockedBuffer struct {
	mu sync.Mutex
	// +checklocks:mu
	text bytes.Buffer
}

func (b *lockedBuffer) Write(data []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(data)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func startAudited(t *testing.T, settings ...string) (*configured, *lockedBuffer) {
	cfg, _, err := config.LoadBroker(nil, nil, append(settings, "audit.log.enable=true"))
	testutil.Must(t, err)
	log := new(lockedBuffer)
	options := quietOptions(cfg)
	options.Logger = slog.New(slog.NewJSONHandler(log, nil))
	c := &configured{t: t, Server: New(options)}
	testutil.Must(t, c.Start(t.Context()))
	c.client = c.newClient()
	t.Cleanup(c.end)
	return c, log
}

func TestConsoleChangesNeedTheSettingAndALogin(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ setting, login, reason string }{
		{"http.auth.users=ann:secret", "ann:secret", "http.console.changes.enable"},
		{"http.console.changes.enable=true", "", "Changes need a login"},
	} {
		c := startIn(t, t.TempDir(), "http.address=127.0.0.1:0", row.setting)
		c.fill("orders", 0, nil)
		for _, path := range []string{"produce?name=orders", "reset?name=readers", "restore?id=x"} {
			pageHas(t, c.visitor(thisHost, row.login).post(403, path, "value=x"), row.reason)
		}
		c.awaitTopic("orders", c.images.Load().Topic("orders").ID, 0)
	}
}

func TestConsoleChangesFollowTheACLsAndAreAudited(t *testing.T) {
	t.Parallel()
	c, log := startAudited(t, aclSettings(t, "http.console.changes.enable=true", `create.topic.policy=principal == "User:bob" ? "Not bob." : ""`)...)
	id := c.fill("orders", 5, map[string]*string{"retention.ms": new("-1"), "max.message.bytes": new("1000")})
	c.commit("orders", 4)
	all := []string{"{resource: {type: topic, name: orders}, operations: [Read, Write, Create]}", "{resource: {type: group, name: readers}, operations: [Read]}"}
	c.putUser("ann", "pw", all...)
	c.putUser("bob", "pw", all...)
	c.putUser("eve", "pw", "{resource: {type: topic, name: orders}, operations: [Describe]}", "{resource: {type: group, name: readers}, operations: [Describe]}")
	ann, bob, eve := c.visitor(otherHost, "ann:pw"), c.visitor(otherHost, "bob:pw"), c.visitor(otherHost, "eve:pw")

	const produce = "produce?name=orders"
	pageHas(t, eve.post(403, produce, "value=x"), "has no Write permission")
	pageHas(t, c.visitor(thisHost, "").post(403, produce, "value=x"), "Changes need a login")
	for _, foreign := range [][]string{{"Origin", "http://other.example"}, {"Origin", "null"}, {"Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "document"}} {
		pageHas(t, ann.post(403, produce, "value=x", foreign...), "own pages")
	}
	ann.get(200, "/console/"+produce+"&value=x")
	ann.post(405, "topics", "")
	ann.post(400, produce, "value="+strings.Repeat("x", 300_000))
	pageHas(t, ann.post(400, produce, "value=kept&headers=h"), "name=value", "kept</textarea>")
	pageHas(t, ann.post(409, produce, "value="+strings.Repeat("x", 2000)), "MESSAGE_TOO_LARGE")
	root := c.visitor(otherHost, "root:listed")
	pageHas(t, root.post(409, "produce?name=__consumer_offsets", "key=k&value=x"), "Only the brokers write")
	c.fill("table", 0, map[string]*string{"cleanup.policy": new("compact")})
	pageHas(t, root.post(409, "produce?name=table", "value=x"), "needs a key")
	c.awaitTopic("orders", id, 5)
	pageHas(t, ann.post(303, produce, "key=k&value=private%0D%0Atext&headers=h%3D1"), "offset=5")
	pageHas(t, ann.get(200, "/console/messages?name=orders&from=5"), "private\ntext", "h: 1")

	const reset = "reset?name=readers&topic=orders"
	preview := ann.get(200, "/console/"+reset+"&to=1")
	pageHas(t, preview, "goes back by 3<")
	pageHas(t, ann.get(200, "/console/"+reset+"&to=latest"), "skips 2<")
	pageHas(t, ann.get(200, "/console/"+reset+"&to=1h"), "skips 1<")
	ann.get(400, "/console/"+reset+"&to=")
	eve.post(403, reset, confirmation(preview))
	pageHas(t, ann.post(409, reset, "id=other&offsets=1"), "Preview again")
	member := c.newClient(kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	testutil.Must(t, member.PollFetches(t.Context()).Err())
	pageHas(t, ann.post(409, reset, confirmation(preview)), "Stop its consumers")
	member.Close()
	c.mustHaveCommitted("orders", 4)
	pageHas(t, ann.get(200, "/console/"+ann.post(303, reset, confirmation(preview))), `<td class="number">1</td><td class="number">6</td>`)

	c.moveToTrash("orders")
	restore := "restore?id=" + id.String()
	pageHas(t, ann.get(200, "/console/trash"), "<td>orders</td>", ">Restore<")
	pageHas(t, eve.post(403, restore, ""), "has no Create permission")
	pageHas(t, bob.post(409, restore, ""), "POLICY_VIOLATION: Not bob.")
	pageHas(t, ann.get(200, "/console/trash"), "<td>orders</td>", "!<td>restore</td>")
	ann.post(303, restore, "")
	c.awaitTopic("orders", id, 6)

	const by = `"host":"192.0.2.1","listener":"http","request":`
	pageHas(t, log.String(), "!private",
		`"User:ann",`+by+`"Produce","change":{"bytes":13,"offset":5,"partition":0,"topic":"orders"},"result":"NONE"`, `"result":"MESSAGE_TOO_LARGE"`,
		`"User:ann",`+by+`"ResetOffsets","change":{"group":"readers","offsets":[1],"topic":"orders"},"result":"NONE"`,
		`"User:bob",`+by+`"RestoreTopic"`, `"result":"POLICY_VIOLATION"`, `"User:ann",`+by+`"RestoreTopic"`)
}

func TestConsoleResetsAShareGroup(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), "http.address=127.0.0.1:0", "http.console.changes.enable=true", "http.auth.users=ann:pw", "share.coordinator.state.topic.num.partitions=1")
	c.fill("orders", 5, map[string]*string{"retention.ms": new("-1")})
	admin, offsets, ann := kadm.NewClient(c.client), kadm.Offsets{}, c.visitor(thisHost, "ann:pw")
	offsets.AddOffset("orders", 0, 4, -1)
	testutil.Await(t, "the group exists", func() bool {
		altered, err := admin.AlterShareGroupOffsets(t.Context(), "workers", offsets)
		return err == nil && altered.Error() == nil
	})
	const reset = "reset?name=workers&topic=orders"
	ann.post(303, reset, confirmation(ann.get(200, "/console/"+reset+"&to=2")))
	described, err := admin.DescribeShareGroupOffsets(t.Context(), "workers")
	if got, _ := described["workers"].Offsets.Lookup("orders", 0); err != nil || got.StartOffset != 2 {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestConsoleRestoresInClusterMode(t *testing.T) {
	f := newFakeCluster(t)
	c := f.startBroker("http.address=127.0.0.1:0", "http.console.changes.enable=true", "http.auth.users=ann:pw")
	id, ann := c.fill("orders", 2, map[string]*string{"retention.ms": new("-1")}), c.visitor(thisHost, "ann:pw")
	f.delete("orders")
	c.awaitTrash(id)
	ann.post(303, "restore?id="+id.String(), "")
	c.awaitTopic("orders", id, 2)
}

func TestConsoleExplainsAccess(t *testing.T) {
	t.Parallel()
	c := startConfigured(t, aclSettings(t, "transaction.state.log.num.partitions=1")...)
	c.fill("orders", 0, nil)
	c.fill("removed", 0, nil)
	c.moveToTrash("removed")
	c.putUser("ann", "pw", "{resource: {type: topic, name: ord, patternType: prefix}, operations: [Write]}",
		"{resource: {type: topic, name: orders}, operations: [All], type: deny, host: 192.0.2.9}", "{resource: {type: transactionalId, name: mine}, operations: [Describe]}")
	local, ann := c.visitor(thisHost, ""), c.visitor(otherHost, "ann:pw")
	for query, want := range map[string][]string{
		"user=ann&operation=DESCRIBE":             {">Allowed<", `id="matching"`, "an ACL allows it"},
		"user=User:ann&operation=READ":            {">Denied<", `!id="matching"`, "no ACL allows it"},
		"user=ann&operation=WRITE&host=192.0.2.9": {">Denied<", "a denial wins"},
		"user=root&operation=DELETE":              {">Allowed<", "super.users"},
	} {
		pageHas(t, local.get(200, "/console/acls?type=TOPIC&resource=orders&q=none&"+query), want...)
	}
	pageHas(t, local.get(200, "/console/acls?type=TOPIC&resource=orders&q=none&user=ann&operation=DESCRIBE"), "<td>ord</td><td>PREFIXED</td>", "!192.0.2.9", "!<td>mine")
	pageHas(t, local.get(400, "/console/acls?type=TOPIC&resource=orders&user=ann&operation=READ&host=desk"), "not an IP address")
	pageHas(t, local.get(200, "/console/users"), "<td>ann</td><td>SCRAM-SHA-256, SCRAM-SHA-512</td>", ">3</a>")
	pageHas(t, local.get(200, "/console/configuration?q=jaas"), "(hidden)", "!listed")
	local.get(404, "/console/configuration?broker=7")
	_, err := kadm.NewClient(c.client).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("<app>")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 2048}}}})
	testutil.Must(t, err)
	pageHas(t, local.get(200, "/console/quotas"), "<td>&lt;app&gt;</td>", "2048 (2 KiB/s)")
	for _, path := range []string{"users", "acls", "quotas", "configuration"} {
		pageHas(t, ann.get(403, "/console/"+path), "CLUSTER_AUTHORIZATION_FAILED", "!<td>")
	}

	c.fill("hidden", 0, nil)
	for _, id := range []string{"mine", "theirs"} {
		producer := c.newClient(kgo.TransactionalID(id))
		testutil.Must(t, producer.BeginTransaction())
		c.produce(producer, &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "hidden"})
	}
	pageHas(t, local.get(200, "/console/transactions"), "<td>theirs</td>", ">Ongoing<", "<td>hidden [0], orders [0]</td>")
	pageHas(t, ann.get(200, "/console/transactions"), "<td>mine</td>", "<td>orders [0]</td>", "!theirs")
	pageHas(t, local.get(200, "/console/trash"), "<td>removed</td>", "!>Restore<")
	pageHas(t, ann.get(200, "/console/trash"), "!<td>removed")
}

// tokenIn returns the field by which the console knows a form that is sent twice.
func tokenIn(page string) string {
	return "once=" + regexp.MustCompile(`name="once" value="([^"]*)"`).FindStringSubmatch(page)[1]
}

func TestConsoleMakesEachChangeOnceAndAsShown(t *testing.T) {
	t.Parallel()
	c, log := startAudited(t, aclSettings(t, "http.console.changes.enable=true")...)
	id := c.fill("orders", 5, map[string]*string{"retention.ms": new("-1")})
	c.commit("orders", 4)
	root := c.visitor(otherHost, "root:listed")
	twice := func(path, form string) string {
		first := root.post(303, path, form)
		if second := root.post(303, path, form); second != first {
			t.Errorf("%s leads to %s, and then to %s", path, first, second)
		}
		return first
	}
	const produce = "produce?name=orders"
	result := twice(produce, "value=x&"+tokenIn(root.get(200, "/console/"+produce)))
	token := tokenIn(root.get(200, "/console/"+result))
	pageHas(t, root.post(200, result, "value=&"+token), "offset 5 of", "The form was empty")
	pageHas(t, twice(result, "value=x&"+token), "offset=6")

	const reset = "reset?name=readers&topic=orders&to=1"
	preview := root.get(200, "/console/"+reset)
	form := confirmation(preview) + "&" + tokenIn(preview) + "&topic=orders"
	pageHas(t, root.post(409, reset, form+"&to=2"), "edited after the preview", "goes back by 2<")
	pageHas(t, root.post(303, reset, form+"&to=3&previewing="), "to=3")
	c.mustHaveCommitted("orders", 4)
	twice(reset, form+"&to=1")

	c.moveToTrash("orders")
	restore := "restore?id=" + id.String()
	twice(restore, tokenIn(root.get(200, "/console/"+restore)))
	c.awaitTopic("orders", id, 7)
	for request, want := range map[string]int{"Produce": 2, "ResetOffsets": 1, "RestoreTopic": 1} {
		if got := strings.Count(log.String(), `"listener":"http","request":"`+request+`"`); got != want {
			t.Errorf("%s ran %d times, want %d", request, got, want)
		}
	}
}
