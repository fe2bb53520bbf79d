package server

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/obs"
)

const standardAuthorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"

func TestHTTPIsAsClosedAsTheListeners(t *testing.T) {
	t.Parallel()
	c := startConfigured(t, aclSettings(t, "authorizer.class.name=")...) // plaintext is on loopback only
	c.fill("orders", 1, map[string]*string{"retention.ms": new("-1")})
	c.commit("orders", 1)
	c.putUser("ann", "pw")
	c.health.NotReady("storage", "orders-0 is offline")
	for _, stranger := range []struct {
		visitor
		headers []string
	}{
		{c.visitor(otherHost, ""), nil},
		{c.visitor("127.0.0.6:40000", ""), nil},
		{c.visitor(thisHost, ""), []string{"X-Forwarded-For", "192.0.2.7"}},
	} {
		for _, path := range append(consolePaths, "configuration", "users") {
			stranger.get(401, "/console/"+path, stranger.headers...)
		}
		for _, path := range []string{"", "cmdline", "heap"} {
			stranger.get(401, "/debug/pprof/"+path, stranger.headers...)
		}
		pageHas(t, stranger.get(200, "/metrics", stranger.headers...), "\nkaas_topics ", "!orders", "!readers")
		pageHas(t, stranger.get(503, "/readyz", stranger.headers...), "!orders")
		stranger.get(200, "/healthz", stranger.headers...)
	}
	for _, path := range []string{"/console/topics", "/metrics", "/debug/pprof/"} {
		c.visitor(otherHost, "ann:wrong").get(401, path)
	}
	for _, v := range []visitor{c.visitor(otherHost, "ann:pw"), c.visitor(otherHost, "root:listed"), c.visitor(thisHost, "")} {
		pageHas(t, v.get(200, "/console/messages?name=orders"), "Offset 0")
		pageHas(t, v.get(200, "/metrics"), `group="readers",topic="orders"`)
		pageHas(t, v.get(503, "/readyz"), "orders-0")
		v.get(200, "/debug/pprof/cmdline")
	}
}

// A proxy that adds no header looks like a local caller.
func TestLocalCallerGetsNoMoreThanFromTheListeners(t *testing.T) {
	t.Parallel()
	const onlyLogins, onlyRoot = "listeners=SASL_PLAINTEXT://127.0.0.1:0", "super.users=User:root"
	for name, test := range map[string]struct {
		settings []string
		console  int
	}{
		"logins":                    {[]string{onlyLogins, "authorizer.class.name="}, 401},
		"logins and ACLs":           {[]string{onlyLogins}, 401},
		"ACLs and an open listener": {[]string{onlyRoot}, 200},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := &configured{t: t, Server: mustStart(t, loadConfig(t, aclSettings(t, test.settings...)...))}
			c.health.NotReady("storage", "orders-0 is offline")
			c.registry.Collect(func(add obs.Add) { add("kaas_topic_partitions", 1, "orders") })
			root := c.visitor(thisHost, "root:listed")
			pageHas(t, root.get(200, "/console/configuration"), "super.users")
			pageHas(t, root.get(200, "/metrics"), "orders")
			pageHas(t, root.get(503, "/readyz"), "orders-0")
			root.get(200, "/debug/pprof/cmdline")

			local := c.visitor(thisHost, "")
			local.get(test.console, "/console/topics")
			local.get(map[int]int{200: 403, 401: 401}[test.console], "/console/configuration")
			c.visitor(thisHost, "root:wrong").get(test.console, "/console/topics")
			pageHas(t, local.get(200, "/metrics"), "\nkaas_topics ", "!orders")
			pageHas(t, local.get(503, "/readyz"), "kaas health", "!orders")
			local.get(401, "/debug/pprof/cmdline")
			local.get(200, "/healthz")
		})
	}
}

// The operator has the brokers' configuration, and no users.
func TestWhichListenersOpenHTTP(t *testing.T) {
	t.Parallel()
	for settings, open := range map[string]bool{
		"listeners=PLAINTEXT://127.0.0.1:1":                                         true,
		"listeners=PLAINTEXT://:1,SASL_PLAINTEXT://:2":                              true,
		"listeners=PLAINTEXT://0.0.0.0:1,SASL_PLAINTEXT://:2":                       true,
		"listeners=PLAINTEXT://192.0.2.2:1,SASL_PLAINTEXT://:2":                     true,
		"listeners=PLAINTEXT://192.0.2.3:1,SASL_PLAINTEXT://:2":                     false,
		"listeners=PLAINTEXT://localhost:1,SASL_PLAINTEXT://:2":                     false,
		"listeners=PLAINTEXT://[::1]:1,SSL://:2 ssl.client.auth=required":           false,
		"listeners=SSL://:1 ssl.client.auth=requested":                              true,
		"listeners=SSL://:1 ssl.client.auth=required":                               false,
		"listeners=SASL_SSL://:1":                                                   false,
		"listeners=PLAINTEXT://:1 super.users=User:ANONYMOUS " + standardAuthorizer: false,
	} {
		stores := []string{
			"ssl.keystore.location=" + testStores + "keytool.p12", "ssl.keystore.password=store-secret",
			"ssl.truststore.location=" + testStores + "trust.jks", "profiling.pprof.enable=true",
		}
		handler := httpHandler(&obs.Health{}, obs.NewRegistry(), newHTTPLogins(loadConfig(t, append(stores, strings.Fields(settings)...)...), nil))
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP("192.0.2.2")})
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequestWithContext(ctx, http.MethodGet, "/debug/pprof/", nil))
		if want := map[bool]int{true: 200, false: 401}[open]; response.Code != want {
			t.Errorf("%s: status %d, want %d", settings, response.Code, want)
		}
	}
}

func TestMetricsNameWhatTheCallerMayDescribe(t *testing.T) {
	t.Parallel()
	c := startConfigured(t, aclSettings(t)...)
	for _, topic := range []string{"orders", "salaries"} {
		c.fill(topic, 2, map[string]*string{"retention.ms": new("-1")})
		c.commit(topic, 1)
	}
	const orders = "{resource: {type: topic, name: orders}, operations: [Read]}"
	c.putUser("ann", "pw", orders)
	c.putUser("bob", "pw", orders, "{resource: {type: group, name: readers}, operations: [Describe]}")
	scrape := func(remote, login string) string { return c.visitor(remote, login).get(200, "/metrics") }

	// User:ANONYMOUS is a super user, but only on a listener that the caller cannot reach.
	pageHas(t, scrape(otherHost, ""), "\nkaas_topics ", "kaas_request_seconds_bucket{", "\ngo_info{", "!topic=", "!group=")
	pageHas(t, scrape(otherHost, "ann:pw"), `kaas_topic_partitions{topic="orders"}`, "!salaries", "!readers")
	pageHas(t, scrape(otherHost, "bob:pw"), `kaas_group_lag_offsets{group="readers",topic="orders"} 1`, "!salaries")
	pageHas(t, scrape(thisHost, ""), `kaas_group_lag_offsets{group="readers",topic="salaries"} 1`)
	c.visitor(otherHost, "ann:wrong").get(401, "/metrics")
	c.visitor(otherHost, "ann:pw").get(403, "/debug/pprof/heap")
	c.health.NotReady("storage", "salaries-0 is offline")
	pageHas(t, c.visitor(otherHost, "ann:pw").get(503, "/readyz"), "!salaries")
	pageHas(t, c.visitor(otherHost, "root:listed").get(503, "/readyz"), "salaries")

	// As if the plaintext listener were on all addresses.
	c.http.logins.listenerAddresses[0] = boundAddress("")
	pageHas(t, scrape(otherHost, ""), `topic="salaries"`)
}

// This is the login of the chart's ServiceMonitor.
func TestMonitoringUserGetsEverySeriesWithoutASCRAMListener(t *testing.T) {
	t.Parallel()
	cfg, _ := tlsTestConfig(t, "log.dirs="+t.TempDir(), "http.address=127.0.0.1:0", "listeners=SSL://127.0.0.1:0",
		"ssl.client.auth=required", standardAuthorizer, "super.users=User:root")
	c := &configured{t: t, Server: mustStart(t, cfg)}
	acls := []string{"{resource: {type: cluster}, operations: [Describe]}"}
	for _, kind := range []string{"topic", "group", "transactionalId"} {
		acls = append(acls, "{resource: {type: "+kind+`, name: "*"}, operations: [Describe]}`)
	}
	c.putUser("monitor", "pw", acls...)
	c.putUser("root", "pw")
	c.registry.Collect(addEverySeries)
	count := func(v visitor) int {
		lines := 0
		for line := range strings.Lines(v.get(200, "/metrics")) {
			if strings.Contains(line, `="sample"`) {
				lines++
			}
		}
		return lines
	}
	all, monitored := count(c.visitor(otherHost, "root:pw")), count(c.visitor(otherHost, "monitor:pw"))
	if monitored != all || count(c.visitor(otherHost, "")) >= all {
		t.Errorf("the login gets %d of %d series, and a stranger %d", monitored, all, count(c.visitor(otherHost, "")))
	}
	c.visitor(otherHost, "").get(401, "/console/")
}

// addEverySeries gives each family a series whose labels have the value "sample".
func addEverySeries(add obs.Add) {
	for _, f := range obs.Families {
		if f.Kind != obs.KindHistogram {
			add(f.Name, 1, strings.Fields(strings.Repeat("sample ", len(f.Labels)))...)
		}
	}
}

func TestProcessWithoutUsersServesTotalsToAnyLogin(t *testing.T) {
	t.Parallel()
	registry := obs.NewRegistry()
	registry.Collect(addEverySeries)
	h, err := startHTTP(loadConfig(t, aclSettings(t)...), &obs.Health{}, registry, slog.New(slog.DiscardHandler))
	testutil.Must(t, err)
	defer func() { testutil.Must(t, h.stop(t.Context())) }()
	c := &configured{t: t, Server: &Server{http: h}}
	pageHas(t, c.visitor(otherHost, "monitor:pw").get(200, "/metrics"),
		"\nkaas_operator_leader 1", "\nkaas_operator_events_total{", "\nkaas_kubernetes_requests_total{", "!topic=", "!client_id=")
}
