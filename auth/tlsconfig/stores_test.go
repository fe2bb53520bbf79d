package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// keys are settings. Those that start with "x." have the listener's prefix.
type keys map[string]string

func (k keys) Get(key string) string {
	if k.Overrides(key) {
		return k["x."+key]
	}
	return k[key]
}

func (k keys) Overrides(key string) bool { _, ok := k["x."+key]; return ok }

// with returns the settings with more pairs of key and value; "ssl." is left out of the keys.
func (k keys) with(pairs ...string) keys {
	more := keys{}
	for key, value := range k {
		more[key] = value
	}
	for i := 0; i < len(pairs); i += 2 {
		more["ssl."+pairs[i]] = pairs[i+1]
	}
	return more
}

func testdata(t *testing.T, names ...string) (text string) {
	for _, name := range names {
		data, err := os.ReadFile(filepath.Join("testdata", name))
		testutil.Must(t, err)
		text += string(data)
	}
	return text
}

func tempFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "store")
	testutil.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func pemFile(t *testing.T, text string) keys {
	return keys{}.with("keystore.type", "PEM", "keystore.location", tempFile(t, text))
}

func javaStore(name string) keys {
	return keys{}.with("keystore.type", "JKS", "keystore.location", "testdata/"+name, "keystore.password", "store-secret")
}

func trusting(name, password string) keys {
	return javaStore("openssl.p12").with("client.auth", "required", "truststore.location", "testdata/"+name, "truststore.password", password)
}

var discard = slog.New(slog.DiscardHandler)

func TestKeyStores(t *testing.T) {
	t.Parallel()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(testdata(t, "ca.pem")))
	inline := func(lineBreak string) keys {
		return keys{}.with("keystore.type", "PEM", "key.password", "key-secret",
			"keystore.key", strings.ReplaceAll(testdata(t, "key-pbes2.pem"), "\n", lineBreak),
			"keystore.certificate.chain", strings.ReplaceAll(testdata(t, "cert.pem", "ca.pem"), "\n", lineBreak))
	}
	for name, settings := range map[string]keys{
		"PEM":                   pemFile(t, testdata(t, "key.pem", "cert.pem", "ca.pem")),
		"PEM in another order":  pemFile(t, testdata(t, "ca.pem", "cert.pem", "key-sec1.pem")),
		"PEM with CRLF":         pemFile(t, strings.ReplaceAll(testdata(t, "key.pem", "cert.pem", "ca.pem"), "\n", "\r\n")),
		"PBES2":                 pemFile(t, testdata(t, "key-pbes2.pem", "cert.pem", "ca.pem")).with("key.password", "key-secret"),
		"PBE-SHA1-3DES":         pemFile(t, testdata(t, "key-3des.pem", "cert.pem", "ca.pem")).with("key.password", "key-secret"),
		"inline":                inline("\n"),
		"inline on one line":    inline(" "),
		"inline with escapes":   inline(`\n`),
		"PKCS12":                javaStore("openssl.p12").with("keystore.type", "PKCS12"),
		"legacy PKCS12":         javaStore("openssl-legacy.p12").with("keystore.type", "pkcs12"),
		"keytool PKCS12 as JKS": javaStore("keytool.p12"),
		"JKS":                   javaStore("keytool.jks").with("key.password", "key-secret"),
	} {
		l, err := New("X", "SSL", settings, discard)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if state, err := handshake(t, l, &tls.Config{RootCAs: roots, ServerName: "localhost"}); err != nil || len(state.client.PeerCertificates) != 2 {
			t.Errorf("%s: a chain of %d certificates, %v", name, len(state.client.PeerCertificates), err)
		}
	}
}

func TestTrustStores(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		settings keys
		trusted  []string
	}{
		"PEM":                  {trusting("ca.pem", "").with("truststore.type", "PEM"), []string{"ca.pem"}},
		"inline":               {trusting("", "").with("truststore.location", "", "truststore.type", "PEM", "truststore.certificates", testdata(t, "ca.pem")), []string{"ca.pem"}},
		"JKS":                  {trusting("trust.jks", "store-secret"), []string{"ca.pem"}},
		"JKS without password": {trusting("trust.jks", ""), []string{"ca.pem"}},
		"PKCS12":               {trusting("trust.p12", "store-secret"), []string{"ca.pem"}},
		"JKS key store":        {trusting("keytool.jks", "store-secret"), []string{"ca.pem", "cert.pem"}},
		"PKCS12 key store":     {trusting("keytool.p12", "store-secret"), []string{"ca.pem", "cert.pem"}},
		"issuer only in chain": {trusting("openssl.p12", "store-secret"), []string{"cert.pem"}},
	} {
		want := x509.NewCertPool()
		want.AppendCertsFromPEM([]byte(testdata(t, c.trusted...)))
		if l, err := New("X", "SSL", c.settings, discard); err != nil || !l.current.Load().config.ClientCAs.Equal(want) {
			t.Errorf("%s: does not trust exactly %v: %v", name, c.trusted, err)
		}
	}
}

func TestErrorsNameTheKeyAndNoSecret(t *testing.T) {
	t.Parallel()
	good, key := javaStore("openssl.p12"), testdata(t, "key.pem")
	block, _ := pem.Decode([]byte(testdata(t, "key-pbes2.pem")))
	// The ciphertext, which has 144 bytes, is no longer a whole number of blocks.
	cut := block.Bytes[:len(block.Bytes)-1]
	cut[2]--
	cut[len(cut)-144]--
	cutKey := string(pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: cut}))
	for _, c := range []struct {
		settings keys
		want     string
	}{
		{keys{}, "set ssl.keystore.location"},
		{keys{"x.ssl.keystore.location": "testdata/none"}, "listener.name.x.ssl.keystore.location: cannot read testdata/none"},
		{good.with("keystore.location", "testdata"), "not a regular file"},
		{good.with("keystore.location", key), "not its content"},
		{good.with("keystore.location", tempFile(t, "")), "is empty"},
		{good.with("keystore.location", tempFile(t, testdata(t, "keytool.jks")[:100])), "damaged"},
		{good.with("keystore.password", "bad-secret"), "testdata/openssl.p12: the password is wrong or the content is damaged; check ssl.keystore.password"},
		{good.with("keystore.type", "PEM"), "not PEM"},
		{good.with("keystore.type", "BCFKS"), "valid values are JKS, PKCS12 and PEM"},
		{good.with("keystore.key", key), "set both"},
		{good.with("keystore.key", key, "keystore.certificate.chain", "a"), "remove one"},
		{javaStore("key.pem"), "set ssl.keystore.type=PEM"},
		{javaStore("trust.jks"), "no private key"},
		{javaStore("trust.p12"), "must hold one private key"},
		{javaStore("keytool.jks"), "set ssl.key.password"},
		{javaStore("keytool.jks").with("keystore.password", "bad-secret"), "check ssl.keystore.password"},
		{pemFile(t, key+testdata(t, "ca.pem")), "no certificate matches"},
		{pemFile(t, key+testdata(t, "cert.pem")+testdata(t, "ca.pem")[:200]), "cut off"},
		{pemFile(t, testdata(t, "key-pbes2.pem", "cert.pem")), "set ssl.key.password"},
		{pemFile(t, testdata(t, "key-pbes2.pem", "cert.pem")).with("key.password", "bad-secret"), "check ssl.key.password"},
		{pemFile(t, testdata(t, "key-3des.pem", "cert.pem")).with("key.password", "bad-secret"), "check ssl.key.password"},
		{pemFile(t, cutKey).with("key.password", "key-secret"), "damaged"},
		{trusting("trust.jks", "bad-secret"), "check ssl.truststore.password"},
		{trusting("openssl-trust.p12", "store-secret"), "keytool -importcert"},
		{trusting("key.pem", "").with("truststore.type", "PEM"), "there is no certificate"},
		{good.with("client.auth", "yes"), "ssl.client.auth is"},
		{good.with("enabled.protocols", "TLSv1.1"), "no supported protocol"},
		{good.with("enabled.protocols", "TLS1.3"), "unknown protocol"},
		{good.with("cipher.suites", "TLS_RSA_WITH_RC4_128_SHA"), "no supported suite"},
		{good.with("principal.mapping.rules", "default"), "ssl.principal.mapping.rules: rule 1"},
	} {
		_, err := New("X", "SSL", c.settings, discard)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "-secret") || strings.Contains(err.Error(), key[30:60]) {
			t.Errorf("got %v, want an error with %q and no secret", err, c.want)
		}
	}
}
