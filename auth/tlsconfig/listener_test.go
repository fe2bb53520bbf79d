package tlsconfig

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/testkit/testutil"
)

// issue makes a certificate that ends after validFor. Without an issuer, it is an authority.
func issue(t *testing.T, issuer *tls.Certificate, name string, validFor time.Duration) *tls.Certificate {
	public, private, err := ed25519.GenerateKey(nil)
	testutil.Must(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(validFor),
		IsCA: issuer == nil, BasicConstraintsValid: true,
	}
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: template, PrivateKey: private}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Leaf, public, issuer.PrivateKey)
	testutil.Must(t, err)
	leaf, err := x509.ParseCertificate(der)
	testutil.Must(t, err)
	return &tls.Certificate{Certificate: [][]byte{der}, Leaf: leaf, PrivateKey: private}
}

func certificatePEM(c *tls.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw}))
}

func keyPEM(t *testing.T, c *tls.Certificate) string {
	der, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	testutil.Must(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

type states struct{ client, server tls.ConnectionState }

func handshake(t *testing.T, l *Listener, config *tls.Config) (s states, err error) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	defer func() { _ = socket.Close() }()
	dialed, err := net.Dial("tcp", socket.Addr().String())
	testutil.Must(t, err)
	defer func() { _ = dialed.Close() }()
	accepted, err := socket.Accept()
	testutil.Must(t, err)
	client, server := tls.Client(dialed, config), tls.Server(accepted, l.Config())
	served := make(chan error)
	go func() {
		_, err := server.Write([]byte{1})
		served <- errors.Join(err, accepted.Close())
	}()
	_, err = client.Read(make([]byte, 1))
	err = errors.Join(err, <-served)
	return states{client.ConnectionState(), server.ConnectionState()}, err
}

// showing sends the certificate even if the server does not list its issuer.
func showing(c *tls.Certificate) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c, nil }}
}

// says reports whether err has the text, or is nil if the text is empty.
func says(err error, text string) bool {
	if err == nil || text == "" {
		return err == nil && text == ""
	}
	return strings.Contains(err.Error(), text)
}

func TestClientCertificates(t *testing.T) {
	t.Parallel()
	ca := issue(t, nil, "ca", time.Hour)
	clients := []*tls.Certificate{
		issue(t, ca, "alice", time.Hour), {}, issue(t, ca, "expired", -time.Hour), issue(t, issue(t, nil, "ca", time.Hour), "foreign", time.Hour),
	}
	base := javaStore("openssl.p12").with("truststore.type", "PEM", "truststore.certificates", certificatePEM(ca))
	prefixed := base.with()
	prefixed["x.ssl.client.auth"] = "required"
	const notAsked = "ANONYMOUS ANONYMOUS ANONYMOUS ANONYMOUS"
	refusals := map[string]string{
		"missing": "didn't provide a certificate", "expired": "certificate has expired",
		"foreign": "unknown authority", "unmapped": "no rule in ssl.principal.mapping.rules",
	}
	for _, c := range []struct {
		protocol string
		settings keys
		want     string
	}{
		{"SSL", base, notAsked},
		{"SSL", base.with("client.auth", "required"), "CN=alice missing expired foreign"},
		{"SSL", base.with("client.auth", "required", "enabled.protocols", "TLSv1.2"), "CN=alice missing expired foreign"},
		{"SSL", base.with("client.auth", "REQUESTED", "principal.mapping.rules", "RULE:CN=(.*)/$1/U"), "ALICE ANONYMOUS expired foreign"},
		{"SSL", base.with("client.auth", "required", "principal.mapping.rules", "RULE:OU=(.*)/$1/"), "unmapped missing expired foreign"},
		{"SASL_SSL", base.with("client.auth", "required"), notAsked},
		{"SASL_SSL", prefixed, "CN=alice missing expired foreign"},
	} {
		l, err := New("X", c.protocol, c.settings, discard)
		testutil.Must(t, err)
		var got []string
		for _, client := range clients {
			state, handshakeErr := handshake(t, l, showing(client))
			user, err := l.Principal(&state.server)
			if err = cmp.Or(handshakeErr, err); err != nil {
				user = err.Error()
			}
			for name, text := range refusals {
				if says(err, text) {
					user = name
				}
			}
			got = append(got, user)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s with ssl.client.auth=%s: %v, want %s", c.protocol, c.settings.Get("ssl.client.auth"), got, c.want)
		}
	}
}

func TestProtocolsAndSuites(t *testing.T) {
	t.Parallel()
	const suite = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
	for _, c := range []struct{ protocols, suites, want string }{
		{"TLSv1.2,TLSv1.3", "", "TLS 1.2,TLS 1.3"},
		{"TLSv1.3", "", "TLS 1.3"},
		{"TLSv1.2, TLSv1.1", "", "TLS 1.2"},
		{"", "TLS_AES_256_GCM_SHA384", "TLS 1.3"},
		{"", "TLS_DHE_RSA_WITH_AES_256_GCM_SHA384," + suite, "TLS 1.2"},
	} {
		l, err := New("X", "SSL", javaStore("openssl.p12").with("enabled.protocols", c.protocols, "cipher.suites", c.suites), discard)
		testutil.Must(t, err)
		var got []string
		for _, version := range []uint16{tls.VersionTLS11, tls.VersionTLS12, tls.VersionTLS13} {
			state, err := handshake(t, l, &tls.Config{InsecureSkipVerify: true, MinVersion: version, MaxVersion: version})
			if err != nil {
				continue
			}
			got = append(got, tls.VersionName(version))
			if name := tls.CipherSuiteName(state.client.CipherSuite); strings.Contains(c.suites, suite) && name != suite {
				t.Errorf("%v: the suite is %s", c, name)
			}
		}
		if strings.Join(got, ",") != c.want {
			t.Errorf("%v: got %v", c, got)
		}
	}
}

// mountSecret replaces the files of dir as the kubelet does, by renaming one symbolic link.
func mountSecret(t *testing.T, dir, key, certificate string) {
	version, err := os.MkdirTemp(dir, "..version")
	testutil.Must(t, err)
	for name, text := range map[string]string{"tls.key": key, "tls.crt": certificate} {
		testutil.Must(t, os.WriteFile(filepath.Join(version, name), []byte(text), 0o600))
		if err := os.Symlink("..data/"+name, filepath.Join(dir, name)); !errors.Is(err, os.ErrExist) {
			testutil.Must(t, err)
		}
	}
	testutil.Must(t, os.Symlink(version, filepath.Join(dir, "..next")))
	testutil.Must(t, os.Rename(filepath.Join(dir, "..next"), filepath.Join(dir, "..data")))
}

func TestRotation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		first, second, expired := issue(t, nil, "first", time.Hour), issue(t, nil, "second", time.Hour), issue(t, nil, "expired", -time.Hour)
		mountSecret(t, dir, keyPEM(t, first), certificatePEM(first))
		var log bytes.Buffer
		l, err := New("X", "SSL", keys{}.with("keystore.type", "PEM", "keystore.location", dir), slog.New(slog.NewTextHandler(&log, nil)))
		testutil.Must(t, err)
		served := l.Config()
		go l.Watch(t.Context())
		for i, step := range []struct {
			key, certificate, serves *tls.Certificate
			errors                   int
		}{{first, second, first, 1}, {expired, expired, first, 2}, {second, second, second, 2}} {
			mountSecret(t, dir, keyPEM(t, step.key), certificatePEM(step.certificate))
			time.Sleep(5 * tlsFilePoll)
			synctest.Wait()
			config, err := served.GetConfigForClient(nil)
			testutil.Must(t, err)
			l.mu.Lock() // the watcher logs under it
			if !config.Certificates[0].Leaf.Equal(step.serves.Leaf) || strings.Count(log.String(), "level=ERROR") != step.errors {
				t.Errorf("step %d serves %s:\n%s", i, config.Certificates[0].Leaf.Subject, &log)
			}
			l.mu.Unlock()
		}
	})
}

func TestUpdate(t *testing.T) {
	t.Parallel()
	ca := issue(t, nil, "ca", time.Hour)
	trustStore := tempFile(t, certificatePEM(ca))
	settings := javaStore("openssl.p12").with("client.auth", "required", "truststore.type", "PEM", "truststore.location", trustStore)
	l, err := New("X", "SSL", settings, discard)
	testutil.Must(t, err)
	alice := showing(issue(t, ca, "alice", time.Hour))
	alice.ServerName, alice.ClientSessionCache = "localhost", tls.NewLRUClientSessionCache(1)
	_, err = handshake(t, l, alice)
	testutil.Must(t, err)

	testutil.Must(t, os.Remove(trustStore))
	testutil.Must(t, l.Check(settings))
	bad := settings.with("truststore.location", "testdata/none")
	if err := l.Check(bad); err == nil || !strings.Contains(err.Error(), "cannot read testdata/none") {
		t.Errorf("Check of a missing file: %v", err)
	}
	l.Update(bad)
	state, err := handshake(t, l, alice)
	testutil.Must(t, err)
	if user, err := l.Principal(&state.server); user != "CN=alice" || !state.server.DidResume {
		t.Errorf("the second connection is %q (%v), resumed: %v", user, err, state.server.DidResume)
	}

	other := settings.with("truststore.location", "testdata/ca.pem")
	testutil.Must(t, l.Check(other))
	l.Update(other)
	if _, err := handshake(t, l, alice); !errors.As(err, new(x509.UnknownAuthorityError)) {
		t.Errorf("a client of a removed authority: %v", err)
	}
}

func TestTrustStoreCannotBeDroppedAtRunTime(t *testing.T) {
	l, err := New("X", "SSL", trusting("trust.jks", ""), discard)
	if err != nil {
		t.Fatal(err)
	}
	before := l.current.Load()
	without := javaStore("openssl.p12").with("client.auth", "required")
	if err := l.Check(without); err == nil || !strings.Contains(err.Error(), "there is no trust store") {
		t.Errorf("the check returned %v", err)
	}
	if l.Update(without); l.current.Load() != before {
		t.Error("the listener took a configuration without a trust store")
	}
}
