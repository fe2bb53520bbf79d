package server

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/obs"
)

const testStores = "../auth/tlsconfig/testdata/"

// tlsTestConfig returns a broker configuration with stores, and a client that shows CN=localhost.
func tlsTestConfig(t *testing.T, settings ...string) (*config.Broker, *tls.Config) {
	cfg, _, err := config.LoadBroker(nil, nil, append([]string{
		"http.address=127.0.0.1:0", "ssl.keystore.location=" + testStores + "keytool.p12", "ssl.keystore.password=store-secret",
		"ssl.truststore.location=" + testStores + "trust.jks",
	}, settings...))
	testutil.Must(t, err)
	pair, err := tls.LoadX509KeyPair(testStores+"cert.pem", testStores+"key.pem")
	testutil.Must(t, err)
	ca, err := os.ReadFile(testStores + "ca.pem")
	testutil.Must(t, err)
	client := &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
	client.RootCAs.AppendCertsFromPEM(ca)
	return cfg, client
}

func TestKafkaUserLogsInByCertificate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testutil.Must(t, os.Mkdir(filepath.Join(dir, "resources"), 0o700))
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "resources", "user.yaml"), []byte(`
apiVersion: kaas.io/v1alpha1
kind: KafkaUser
metadata: {name: localhost}
spec:
  authentication: {type: tls}
  authorization: {type: simple, acls: [{resource: {type: topic, name: mine}, operations: [All]}]}
`), 0o600))
	cfg, withCertificate := tlsTestConfig(t, "listeners=SSL://127.0.0.1:0", "ssl.client.auth=requested", "log.dirs="+dir,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	s := mustStart(t, cfg)
	anonymous := withCertificate.Clone()
	anonymous.Certificates = nil
	for i, c := range []struct {
		tls   *tls.Config
		topic string
		want  error
	}{{anonymous, "mine", kerr.TopicAuthorizationFailed}, {withCertificate, "other", kerr.TopicAuthorizationFailed}, {withCertificate, "mine", nil}} {
		client, err := kgo.NewClient(kgo.SeedBrokers(s.Addr("SSL").String()), kgo.DialTLSConfig(c.tls))
		testutil.Must(t, err)
		if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, c.topic); !errors.Is(err, c.want) {
			t.Errorf("case %d: got %v, want %v", i, err, c.want)
		}
		client.Close()
	}
}

func TestHTTPWithTLSAndLogins(t *testing.T) {
	t.Parallel()
	cfg, withCertificate := tlsTestConfig(t, "http.tls.enable=true", "listener.name.http.ssl.client.auth=required",
		"http.auth.users=a:one,b:two:2", "profiling.pprof.enable=true")
	h, err := startHTTP(cfg, &obs.Health{}, obs.NewRegistry(), slog.New(slog.DiscardHandler))
	testutil.Must(t, err)
	defer func() { testutil.Must(t, h.stop(t.Context())) }()
	anonymous := withCertificate.Clone()
	anonymous.Certificates = nil
	for _, c := range []struct {
		tls         *tls.Config
		login, path string
		want        int
	}{
		{anonymous, "", "/healthz", http.StatusOK},
		{anonymous, "", "/readyz", http.StatusOK},
		{anonymous, "a:one", "/metrics", http.StatusForbidden},
		{withCertificate, "", "/metrics", http.StatusUnauthorized},
		{withCertificate, "", "/debug/pprof/", http.StatusUnauthorized},
		{withCertificate, "a:two:2", "/metrics", http.StatusUnauthorized},
		{withCertificate, "a:one", "/metrics", http.StatusOK},
		{withCertificate, "b:two:2", "/debug/pprof/", http.StatusOK},
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprint("https://", h.addr, c.path), nil)
		testutil.Must(t, err)
		if name, password, ok := strings.Cut(c.login, ":"); ok {
			request.SetBasicAuth(name, password)
		}
		response, err := (&http.Transport{TLSClientConfig: c.tls, DisableKeepAlives: true}).RoundTrip(request)
		testutil.Must(t, err)
		testutil.Must(t, response.Body.Close())
		if response.StatusCode != c.want {
			t.Errorf("%s as %q: status %d, want %d", c.path, c.login, response.StatusCode, c.want)
		}
	}
}
