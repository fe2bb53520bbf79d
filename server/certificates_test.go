package server

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestEveryHolderOfCertificatesHasSeries(t *testing.T) {
	t.Parallel()
	// The broker's clients load their stores without a working server, so this one hangs up.
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, socket.Close()) })
	go func() {
		for conn, err := socket.Accept(); err == nil; conn, err = socket.Accept() {
			_ = conn.Close()
		}
	}()
	address := socket.Addr().String()
	const ca = testStores + "ca.pem"
	source := filepath.Join(t.TempDir(), "source.properties")
	testutil.Must(t, os.WriteFile(source, []byte("bootstrap.servers="+address+"\nsecurity.protocol=SSL\nssl.ca.location="+ca), 0o600))
	cfg, _ := tlsTestConfig(t, "log.dirs="+t.TempDir(), "listeners=SSL://127.0.0.1:0,SASL_SSL://127.0.0.1:0", "ssl.client.auth=required",
		"http.tls.enable=true", "mirror.source.config="+source, "schema.registry.listeners=https://127.0.0.1:0",
		"schema.registry.url=https://"+address, "schema.registry.ssl.truststore.location="+ca, "schema.registry.ssl.truststore.type=PEM",
		"http.console.messages.enable=true", "sasl.enabled.mechanisms=OAUTHBEARER",
		"sasl.oauthbearer.jwks.endpoint.url=https://"+address, "sasl.oauthbearer.jwks.endpoint.ca.location="+ca,
		"sasl.oauthbearer.expected.issuer=a", "sasl.oauthbearer.expected.audience=b")
	var page strings.Builder
	mustStart(t, cfg).registry.Write(&page)
	for _, want := range [][2]string{
		{"listener SSL", "key"}, {"listener SSL", "trust"}, {"listener SASL_SSL", "key"}, {"oauth SASL_SSL", "trust"},
		{"http", "key"}, {"schema registry", "key"}, {"schema registry client", "trust"}, {"mirror", "trust"},
	} {
		for _, family := range []string{"expiry", "overdue"} {
			series := fmt.Sprintf("\nkaas_certificate_%s_timestamp_seconds{holder=%q,store=%q,certificate=", family, want[0], want[1])
			if !strings.Contains(page.String(), series) {
				t.Errorf("/metrics has no %s", series)
			}
		}
	}
}
