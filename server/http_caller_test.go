package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/auth/scram"
	"kaas/internal/testkit/testutil"
)

const (
	otherHost = "192.0.2.1:40000"
	thisHost  = "127.0.0.1:40000"
)

// visitor sends requests to the handler itself, so that they can come from any address.
type visitor struct {
	*configured
	remote, login string
	tls           *tls.ConnectionState
	// arrivesAt is the broker's address of the connection.
	arrivesAt string
}

func (c *configured) visitor(remote, login string) visitor {
	return visitor{configured: c, remote: remote, login: login}
}

func (v visitor) get(status int, path string, headers ...string) string {
	v.t.Helper()
	request, response := httptest.NewRequest(http.MethodGet, "http://localhost:8080"+path, nil), httptest.NewRecorder()
	request.RemoteAddr, request.TLS = v.remote, v.tls
	arrival := &net.TCPAddr{IP: net.ParseIP(v.arrivesAt)}
	request = request.WithContext(context.WithValue(request.Context(), http.LocalAddrContextKey, arrival))
	for ; len(headers) > 0; headers = headers[2:] {
		if request.Header.Set(headers[0], headers[1]); headers[0] == "Host" {
			request.Host = headers[1]
		}
	}
	if name, password, ok := strings.Cut(v.login, ":"); ok {
		request.SetBasicAuth(name, password)
	}
	v.http.server.Handler.ServeHTTP(response, request)
	if response.Code != status {
		v.t.Errorf("%s from %s as %q with %q: status %d, want %d: %.2000s", path, v.remote, v.login, request.Header, response.Code, status, response.Body)
	}
	return response.Body.String()
}

func aclSettings(t *testing.T, more ...string) []string {
	return append([]string{
		"log.dirs=" + t.TempDir(), "offsets.topic.num.partitions=2", "group.initial.rebalance.delay.ms=0", "http.address=127.0.0.1:0",
		"http.console.messages.enable=true", "profiling.pprof.enable=true",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS;User:root;User:CN=localhost",
		"listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.2:0", "sasl.enabled.mechanisms=PLAIN",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_root="listed";`,
	}, more...)
}

// putUser writes a KafkaUser with a password, waits until that is in force, and returns the file.
func (c *configured) putUser(name, password string, acls ...string) string {
	c.t.Helper()
	path := filepath.Join(c.resourcesDir(), name+".yaml")
	testutil.Must(c.t, os.WriteFile(path, fmt.Appendf(nil, `apiVersion: kaas.io/v1alpha1
kind: KafkaUser
metadata: {name: %[1]s}
spec:
  authentication: {type: scram-sha-512, password: {name: %[1]s-password}}
  authorization: {type: simple, acls: [%[3]s]}
---
apiVersion: v1
kind: Secret
metadata: {name: %[1]s-password}
stringData: {password: %[2]s}
`, name, password, strings.Join(acls, ", ")), 0o600))
	c.rescan()
	testutil.Await(c.t, "the password is in force", func() bool { return scram.CheckPassword(c.users, name, password) })
	return path
}

var consolePaths = []string{
	"", "topics", "topic?name=orders", "messages?name=orders", "groups", "group?name=readers", "brokers", "resources", "denials", "transactions", "trash",
}

func TestConsoleNeedsALoginFromAnotherHost(t *testing.T) {
	t.Parallel()
	c := startConfigured(t, aclSettings(t, "http.console.allowed.hosts=proxy.example")...)
	c.fill("orders", 1, map[string]*string{"retention.ms": new("-1")})
	c.commit("orders", 1)
	stranger, local := c.visitor(otherHost, ""), c.visitor(thisHost, "")
	for _, path := range append(consolePaths, "../debug/pprof/cmdline") {
		path = strings.Replace("/console/"+path, "/console/..", "", 1)
		pageHas(t, stranger.get(401, path), "!orders", "!readers")
		c.visitor(otherHost, "root:listed").get(200, path, "Host", "ingress.example")
		local.get(200, path)
	}
	pageHas(t, stranger.get(200, "/metrics"), `reason="authentication failed"} 0`)
	for _, login := range []string{"root:wrong", "root:", "nobody:listed", "ANONYMOUS:"} {
		c.visitor(otherHost, login).get(401, "/console/")
	}
	pageHas(t, stranger.get(200, "/metrics"), `reason="authentication failed"} 4`)
	stranger.get(200, "/readyz")

	stranger.get(401, "/console/", "X-Forwarded-For", "127.0.0.1")
	c.visitor("127.0.0.6:40000", "").get(401, "/console/")
	c.visitor("[::1]:40000", "").get(200, "/console/", "Host", "[::1]:8080")
	for _, header := range [][]string{
		{"X-Forwarded-For", "192.0.2.1"}, {"Forwarded", "for=192.0.2.1"}, {"X-Real-IP", ""}, {"Via", "1.1 proxy"},
		{"Host", "rebound.example"}, {"Host", "localhost.example"}, {"Host", "proxy.example"}, {"Host", "192.0.2.2:8080"},
	} {
		local.get(401, "/console/", header...)
	}
	pageHas(t, local.get(200, "/console/"), ">Log in<")
	local.get(401, "/console/login")
	c.visitor(thisHost, "root:listed").get(302, "/console/login")

	distrusting := startConfigured(t, aclSettings(t, "http.console.trust.loopback=false")...)
	distrusting.visitor(thisHost, "").get(401, "/console/")
	open := startIn(t, t.TempDir(), "http.address=127.0.0.1:0")
	pageHas(t, open.visitor(otherHost, "").get(200, "/console/"), "!Log in")
}

func TestConsoleShowsWhatTheACLsAllow(t *testing.T) {
	t.Parallel()
	c := startConfigured(t, aclSettings(t, "http.auth.users=monitor:secret")...)
	for topic, records := range map[string]int{"orders": 3, "hidden-topic": 40} {
		c.fill(topic, records, map[string]*string{"retention.ms": new("-1")})
		c.commit(topic, 1)
	}
	member := c.newClient(kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("orders", "hidden-topic"), kgo.DisableAutoCommit())
	testutil.Must(t, member.PollFetches(t.Context()).Err())
	other := c.newClient(kgo.ConsumerGroup("hidden-group"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	testutil.Must(t, other.PollFetches(t.Context()).Err())
	testutil.Must(t, other.CommitUncommittedOffsets(t.Context()))
	for name, text := range map[string]string{
		"bad.yaml": "apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata: {name: hidden-bad}\nspec: {config: {retention.ms: x}}\n", "hidden-file.yaml": "{[",
	} {
		testutil.Must(t, os.WriteFile(filepath.Join(c.resourcesDir(), name), []byte(text), 0o600))
	}
	acls := []string{
		"{resource: {type: topic, name: orders}, operations: [Describe]}", "{resource: {type: group, name: readers}, operations: [Describe]}",
		"{resource: {type: topic, name: orders}, operations: [Read, DescribeConfigs], host: 192.0.2.7}",
	}
	c.putUser("ann", "first", acls...)
	c.putUser("olga", "first", append(acls, "{resource: {type: cluster}, operations: [Describe]}")...)
	ann, olga, monitor := c.visitor(otherHost, "ann:first"), c.visitor(otherHost, "olga:first"), c.visitor(otherHost, "monitor:secret")

	for _, path := range []string{"topic?name=hidden-topic", "messages?name=hidden-topic", "group?name=hidden-group"} {
		existing := strings.ReplaceAll(ann.get(403, "/console/"+path), "hidden-", "absent-")
		if absent := ann.get(403, "/console/"+strings.ReplaceAll(path, "hidden-", "absent-")); existing != absent {
			t.Errorf("%s tells what exists:\n%s\n%s", path, existing, absent)
		}
	}
	monitor.get(403, "/console/topic?name=orders")
	for _, path := range consolePaths {
		for _, v := range []visitor{ann, olga, c.visitor(thisHost, "ann:first")} {
			status := map[bool]int{true: 403, false: 200}[strings.HasPrefix(path, "messages")]
			pageHas(t, v.get(status, "/console/"+path), `!hidden-topic`, "!hidden-group", "!hidden-bad", "!hidden-file", "!__consumer_offsets", "!Offset 0")
		}
	}
	pageHas(t, ann.get(200, "/console/"), "User:ann", `"topics">1<`, `"groups">1<`, `"resources">0<`, `<dt>Partitions</dt><dd class="">1<`, "!Produce latency")
	pageHas(t, ann.get(200, "/console/groups"), `"number">2<`, `!"number">41<`)
	pageHas(t, ann.get(200, "/console/group?name=readers"), `<dt>Lag</dt><dd class="">2<`, "<td>orders [0]</td>")
	pageHas(t, ann.get(200, "/console/topic?name=orders"), ">readers<", "!retention.ms")
	pageHas(t, ann.get(200, "/console/brokers"), ">Ready<", "!PLAINTEXT", "!Partitions")
	pageHas(t, olga.get(200, "/console/brokers"), "Partitions", `"number">1<`, `!"number">4<`)
	pageHas(t, ann.get(200, "/console/denials"), "<td>User:ann", "!User:monitor")
	pageHas(t, olga.get(200, "/console/denials"), "<td>User:ann", "User:monitor")
	ann.get(403, "/debug/pprof/cmdline")
	pageHas(t, ann.get(200, "/metrics"), `topic="orders"`, "!hidden-")
	c.visitor(otherHost, "").get(401, "/metrics")

	atHerDesk := c.visitor("192.0.2.7:40000", "ann:first")
	pageHas(t, atHerDesk.get(200, "/console/topic?name=orders"), "retention.ms")
	pageHas(t, atHerDesk.get(200, "/console/messages?name=orders"), "Offset 0")
	root := c.visitor(otherHost, "root:listed")
	pageHas(t, root.get(200, "/console/groups"), "hidden-group", `"number">41<`)
	pageHas(t, root.get(200, "/console/resources"), "hidden-bad", "hidden-file")
	for _, v := range []visitor{monitor, c.visitor(thisHost, "monitor:secret")} {
		pageHas(t, v.get(200, "/console/"), "!orders", "!readers")
	}
	c.visitor(thisHost, "").get(401, "/console/")
}

func TestConsoleLoginEndsWithThePassword(t *testing.T) {
	t.Parallel()
	c := startConfigured(t, aclSettings(t)...)
	c.putUser("ann", "first")
	c.visitor(otherHost, "ann:first").get(200, "/console/denials")
	file := c.putUser("ann", "second")
	c.visitor(otherHost, "ann:first").get(401, "/console/denials")
	c.visitor(otherHost, "ann:second").get(200, "/console/denials")
	c.removeFile(file)
	testutil.Await(t, "the user is removed", func() bool { return c.users.Account("ann") == nil })
	c.visitor(otherHost, "ann:second").get(401, "/console/denials")
}

func TestConsoleLoginByCertificate(t *testing.T) {
	t.Parallel()
	_, client := tlsTestConfig(t)
	c := startConfigured(t, aclSettings(t, "http.tls.enable=true", "listener.name.http.ssl.client.auth=required",
		"ssl.keystore.location="+testStores+"keytool.p12", "ssl.keystore.password=store-secret", "ssl.truststore.location="+testStores+"trust.jks")...)
	v := c.visitor(otherHost, "root:listed")
	v.get(403, "/console/")
	chain := []*x509.Certificate{client.Certificates[0].Leaf}
	v.tls = &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
	pageHas(t, v.get(200, "/console/"), "User:root")
	v.login = "root:wrong"
	v.get(401, "/console/")
	v.login = ""
	pageHas(t, v.get(200, "/console/"), "User:CN=localhost")
}
