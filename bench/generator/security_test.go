package generator

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/auth/clientconfig"
)

// TestSecurity reads files as they are written for Kafka's own tools.
func TestSecurity(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	trusted := filepath.Join(dir, "ca.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(trusted, certificate, 0o600); err != nil {
		t.Fatal(err)
	}
	login := "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\n  username=\"al\\\\\"ice\" password=\"se=cret\";\n"
	read := func(text string) (clientconfig.Config, error) {
		path := filepath.Join(dir, "client.properties")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return clientconfig.Load(path)
	}
	for _, c := range []struct {
		text, mechanism string
		encrypted       bool
	}{
		{"bootstrap.servers=a:1\nacks=all\n", "", false},
		{"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n" + login, "SCRAM-SHA-512", false},
		{"security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-256\n" + login, "SCRAM-SHA-256", true},
		{"security.protocol=sasl_plaintext\nsasl.mechanism=PLAIN\n" + login, "PLAIN", false},
		{"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=" + trusted + "\n", "", true},
	} {
		s, err := read(c.text)
		if err != nil || strings.HasSuffix(s.Protocol, "SSL") != c.encrypted || (s.SASL != nil) != (c.mechanism != "") || s.SASL != nil && s.SASL.Name() != c.mechanism {
			t.Errorf("%q: %+v %v", c.text, s, err)
		}
	}
	for text, want := range map[string]string{
		"security.protocol=HTTPS\n":                                                      "must be PLAINTEXT",
		"security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI\n" + login:                    "must be PLAIN",
		"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n":                             "username=",
		"security.protocol=SSL\nssl.keystore.location=/k\n":                              "ssl.keystore.location: cannot read /k",
		"security.protocol=SSL\nssl.keystore.location=/k\nssl.keystore.type=JKS\n":       "ssl.keystore.location: cannot read /k",
		"security.protocol=SSL\nssl.cipher.suites=x\n":                                   "ssl.cipher.suites has no supported suite",
		"security.protocol=SSL\nssl.truststore.location=/none\n":                         "ssl.truststore.location",
		"security.protocol=SSL\nssl.truststore.location=" + dir + "/client.properties\n": "neither JKS nor PKCS12",
	} {
		if _, err := read(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, err := clientconfig.Load(filepath.Join(dir, "missing")); err == nil || !strings.Contains(err.Error(), "--command-config") {
		t.Error(err)
	}
	// A certificate is trusted or it is not, whatever name it has.
	for text, trust := range map[string]bool{
		"ssl.truststore.location=" + trusted + "\n":                                         true,
		"ssl.truststore.location=" + trusted + "\nssl.endpoint.identification.algorithm=\n": true,
		"ssl.endpoint.identification.algorithm=\n":                                          false,
	} {
		s, err := read("security.protocol=SSL\n" + text)
		if err != nil {
			t.Fatal(err)
		}
		r := &run{plan: Plan{Bootstrap: []string{server.Listener.Addr().String()}}, security: s}
		conn, err := r.dial(t.Context())
		if (err == nil) != trust {
			t.Errorf("%q: %v", text, err)
		}
		if err == nil {
			_ = conn.Close()
		}
	}
	s, err := read("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n" + login)
	if err != nil {
		t.Fatal(err)
	}
	_, first, err := s.SASL.Authenticate(t.Context(), "broker")
	if err != nil || string(first) != "\x00al\"ice\x00se=cret" {
		t.Errorf("%q %v", first, err)
	}
	client, err := kgo.NewClient((&run{plan: DefaultPlan(), security: s}).clientOptions()...)
	if err != nil {
		t.Fatal(err)
	}
	client.Close()
}

func TestCommandConfigNamesTheBrokers(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(path, []byte("bootstrap.servers=PLAINTEXT://a:1, b:2\nacks=1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for given, want := range map[bool]string{false: "a:1 b:2", true: "127.0.0.1:9092"} {
		plan, notices := DefaultPlan(), new(strings.Builder)
		plan.CommandConfig = path
		if err := plan.applyCommandConfig(given, notices); err != nil || strings.Join(plan.Bootstrap, " ") != want || !strings.Contains(notices.String(), "ignored: acks") {
			t.Errorf("got %v, %q, %v; want %s and a notice", plan.Bootstrap, notices, err, want)
		}
	}
}
