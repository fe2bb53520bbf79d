package server

import (
	"log/slog"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestClientCertificatesNeedATrustStore(t *testing.T) {
	t.Parallel()
	for settings, prefix := range map[string]string{
		"listeners=SSL://127.0.0.1:0 ssl.client.auth=required":                             "",
		"listeners=SSL://127.0.0.1:0 ssl.client.auth=requested":                            "",
		"listeners=SASL_SSL://127.0.0.1:0 listener.name.sasl_ssl.ssl.client.auth=required": "listener.name.sasl_ssl.",
		"http.tls.enable=true listener.name.http.ssl.client.auth=required":                 "listener.name.http.",
		"schema.registry.listeners=https://127.0.0.1:0 ssl.client.auth=required":           "",
	} {
		base := []string{"listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + t.TempDir(), "ssl.truststore.location="}
		cfg, _ := tlsTestConfig(t, append(base, strings.Fields(settings)...)...)
		s := New(Options{Config: cfg, Logger: slog.New(slog.DiscardHandler)})
		err := s.Start(t.Context())
		if err == nil {
			testutil.Must(t, s.Shutdown(t.Context()))
		}
		if want := " " + prefix + "ssl.truststore.location=clients-ca.crt"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want a refusal with%s", settings, err, want)
		}
	}
}
