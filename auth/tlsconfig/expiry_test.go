package tlsconfig

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"kaas/auth/expiry"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

func TestCertificatesOfAListenerWithABundle(t *testing.T) {
	t.Parallel()
	own, clients := issue(t, nil, "own", time.Hour), issue(t, nil, "clients", time.Hour)
	bundle := certificatePEM(own) + certificatePEM(clients)
	for i := range limits.CertificatesPerStore {
		bundle += certificatePEM(issue(t, nil, fmt.Sprint("expired ", i), -time.Hour))
	}
	settings := func(name string) keys {
		leaf := issue(t, own, name, time.Hour)
		return keys{}.with("keystore.type", "PEM", "keystore.key", keyPEM(t, leaf), "client.auth", "required",
			"keystore.certificate.chain", certificatePEM(leaf)+certificatePEM(own),
			"truststore.type", "PEM", "truststore.certificates", bundle)
	}
	l, err := New("X", "SSL", settings("first"), discard)
	testutil.Must(t, err)
	holds(t, l.Certificates(), "key CN=first", "key CN=own", "trust CN=own")
	_, err = handshake(t, l, showing(issue(t, clients, "alice", time.Hour)))
	testutil.Must(t, err)
	l.Update(settings("second"))
	holds(t, l.Certificates(), "key CN=own", "key CN=second", "trust CN=clients", "trust CN=own")

	client, err := NewClient(settings("client"))
	testutil.Must(t, err)
	holds(t, client.Certificates(), "key CN=client", "key CN=own", "trust CN=own")
}

func holds(t *testing.T, certificates []expiry.Certificate, want ...string) {
	t.Helper()
	var got []string
	for _, c := range certificates {
		got = append(got, fmt.Sprint(c.Store, " ", c.Subject))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
