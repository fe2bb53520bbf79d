package server

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/obs"
)

// browserMarks are requests of a browser. In the last ones, a script has removed what it can.
var browserMarks = [][]string{
	{"User-Agent", "Mozilla/5.0 (X11; Linux x86_64)"},
	{"Origin", "http://HOST"},
	{"Referer", "http://HOST/"},
	{"Sec-Fetch-Site", "same-origin", "Sec-Fetch-Mode", "cors"},
	{"Accept-Language", "", "User-Agent", "Prometheus/3.0"},
	{"Accept-Language", "*", "User-Agent", "node", "X-Forwarded-For", "192.0.2.1"},
}

// guardedURLs returns a URL of each kind that a broker serves over HTTP, besides the console.
func guardedURLs(c *configured) []string {
	base := "http://" + c.http.addr.String()
	return []string{base + "/", base + "/metrics", base + "/debug/pprof/", base + "/debug/pprof/cmdline", c.SchemaRegistryURL() + "/subjects"}
}

// askAs sends a request under a host name, which also replaces HOST in the headers' values.
func askAs(t *testing.T, status int, method, url, host string, headers ...string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	testutil.Must(t, err)
	request.Host, request.Close = host, true
	for ; len(headers) > 0; headers = headers[2:] {
		request.Header.Set(headers[0], strings.ReplaceAll(headers[1], "HOST", host))
	}
	response, err := http.DefaultTransport.RoundTrip(request)
	testutil.Must(t, err)
	testutil.Must(t, response.Body.Close())
	if response.StatusCode != status {
		t.Errorf("%s %s as %s with %q: status %d, want %d", method, url, host, request.Header, response.StatusCode, status)
	}
}

func startGuarded(t *testing.T, settings ...string) *configured {
	return startIn(t, t.TempDir(), append(settings, "http.address=127.0.0.1:0", plainSchemas, "profiling.pprof.enable=true")...)
}

func TestPageWithAReboundNameGetsNothing(t *testing.T) {
	t.Parallel()
	c := startGuarded(t, "http.console.allowed.hosts=ingress.example", "schema.registry.advertised.url=http://schemas.example:80")
	callerOf(t, c.Server).register(200, "s", `"int"`)
	for _, url := range append(guardedURLs(c), "http://"+c.http.addr.String()+"/console/") {
		askAs(t, 403, "GET", url, "rebound.example:8080")
		askAs(t, 403, "GET", url, "rebound.example", "Authorization", "Basic YTpi")
		for _, marks := range browserMarks {
			for _, host := range []string{"rebound.example", "localhost.rebound.example", "printer.local", "printer"} {
				askAs(t, 403, "GET", url, host, marks...)
			}
			for _, host := range []string{"localhost:1", "127.0.0.1:1", "[::1]", "Ingress.Example.", "schemas.example"} {
				askAs(t, 200, "GET", url, host, marks...)
			}
		}
	}
	askAs(t, 403, "DELETE", c.SchemaRegistryURL()+"/subjects/s", "rebound.example", "Origin", "http://HOST")
	callerOf(t, c.Server).expect(200, "GET", "/subjects/s/versions/1", "")
	pageHas(t, c.page(403, "/metrics", "Host", "rebound.example:8080"), "http.console.allowed.hosts=rebound.example\n")

	inContainer := c.visitor("172.17.0.1:40000", "")
	inContainer.arrivesAt = "172.17.0.2"
	c.health.NotReady("storage", "salaries-0 is offline")
	for _, marks := range browserMarks {
		marks = append([]string{"Host", "rebound.example"}, marks...)
		for i := range marks {
			marks[i] = strings.ReplaceAll(marks[i], "HOST", "rebound.example")
		}
		for _, path := range []string{"/", "/metrics", "/debug/pprof/", "/console/"} {
			inContainer.get(403, path, marks...)
		}
		pageHas(t, inContainer.get(503, "/readyz", marks...), "!salaries")
	}
}

func TestProgramsCallByAnyNameOfAService(t *testing.T) {
	t.Parallel()
	c := startGuarded(t)
	for _, url := range guardedURLs(c) { // over loopback, as from a sidecar
		for _, host := range []string{"kaas:8081", "kaas.ns.svc", "kaas.ns.svc.cluster.local.:8081", "host.docker.internal"} {
			askAs(t, 200, "GET", url, host)
		}
		askAs(t, 200, "GET", url, "kaas.ns", "X-Forwarded-Proto", "http")
		askAs(t, 200, "GET", url, "kaas", "Accept-Language", "*", "Sec-Fetch-Mode", "cors", "User-Agent", "node")
	}
	for _, probe := range []string{"/healthz", "/readyz"} {
		c.page(200, probe, "Host", "balancer.example", "User-Agent", "Mozilla/5.0", "Origin", "http://other.example")
	}
	overNetwork := c.visitor(otherHost, "")
	overNetwork.arrivesAt = "192.0.2.2"
	for _, host := range []string{"kaas.ns", "ingress.example.com", "192.0.2.2:8080"} {
		overNetwork.get(200, "/metrics", "Host", host, "User-Agent", "Prometheus/3.0")
	}
	overNetwork.get(403, "/console/", "Host", "ingress.example.com")
}

func TestSidecarOfAPodNeedsNoHeader(t *testing.T) {
	t.Setenv("MY_POD_NAME", "kaas-0")
	h, err := startHTTP(loadConfig(t, "http.address=127.0.0.1:0"), &obs.Health{}, obs.NewRegistry(), slog.New(slog.DiscardHandler))
	testutil.Must(t, err)
	defer func() { testutil.Must(t, h.stop(t.Context())) }()
	url := "http://" + h.addr.String() + "/metrics"
	askAs(t, 200, "GET", url, "kaas.ns")
	askAs(t, 403, "GET", url, "rebound.example", "Accept-Language", "en") // through kubectl port-forward
}

func TestOtherSitesCanOnlyLink(t *testing.T) {
	t.Parallel()
	c := startGuarded(t)
	for _, url := range guardedURLs(c) {
		askAs(t, 200, "GET", url, "localhost", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "document")
		for _, foreign := range [][]string{
			{"Origin", "http://other.example"}, {"Origin", "http://localhost:3000"}, {"Origin", "null"},
			{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "script"}, {"Sec-Fetch-Site", "same-site"},
		} {
			for _, method := range []string{"GET", "POST", "OPTIONS"} {
				askAs(t, 403, method, url, "localhost", foreign...)
			}
		}
	}
	askAs(t, 403, "POST", c.SchemaRegistryURL()+"/v1/kaas/losses/accept", "localhost", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "document")
}

func TestALoginWorksUnderAnyName(t *testing.T) {
	t.Parallel()
	c := startConfigured(t, aclSettings(t, plainSchemas)...)
	const root = "Basic cm9vdDpsaXN0ZWQ=" // root:listed
	for _, url := range guardedURLs(c) {
		askAs(t, 200, "GET", url, "ingress.example", "Authorization", root, "Accept-Language", "en")
		askAs(t, 403, "GET", url, "ingress.example", "Authorization", root, "Origin", "http://other.example")
	}
}
