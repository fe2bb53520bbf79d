package tlsconfig

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

// toBER writes every length as indefinite and every octet string in two pieces, as Bouncy Castle
// may. It descends into strings that hold a sequence, but not into keys and certificates.
func toBER(e element, levels int) []byte {
	encoded := []byte{e.tag | tagConstructed, 0x80}
	switch {
	case e.tag == tagOctets:
		content := e.content
		if inner, err := wholeSequence(content); err == nil && levels > 0 {
			content = toBER(inner, levels-1)
		}
		for _, piece := range [][]byte{content[:len(content)/2], content[len(content)/2:]} {
			encoded = append(append(encoded, tagOctets, 0x82, byte(len(piece)>>8), byte(len(piece))), piece...)
		}
	case e.tag&tagConstructed == 0 || e.at(0).tag == tagInteger && e.at(2).tag == tagOctets:
		return e.raw
	}
	for _, child := range e.children {
		encoded = append(encoded, toBER(child, levels)...)
	}
	return append(encoded, 0, 0)
}

func berStore(t *testing.T, name string, levels int) keys {
	e, err := parseBER([]byte(testdata(t, name)))
	testutil.Must(t, err)
	return javaStore(name).with("keystore.location", tempFile(t, string(toBER(e, levels))))
}

func certificates(t *testing.T, names ...string) (list []*x509.Certificate) {
	c, err := readPEM([]byte(testdata(t, names...)))
	testutil.Must(t, err)
	for _, e := range c.certificates {
		list = append(list, outline(e.der))
	}
	return list
}

func warningsOf(l *Listener) string { return strings.Join(l.current.Load().warnings, "\n") }

func TestRareKeyStores(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	encrypted := func(name string) keys {
		return pemFile(t, testdata(t, name, "cert.pem", "ca.pem")).with("key.password", "key-secret")
	}
	edited := func(pairs ...string) keys {
		return pemFile(t, strings.NewReplacer(pairs...).Replace(testdata(t, "key.pem", "cert.pem", "ca.pem")))
	}
	for name, settings := range map[string]keys{
		"PBE-MD5-DES":           encrypted("key-md5.pem"),
		"PBES2 with SHA-512":    encrypted("key-sha512.pem"),
		"OpenSSL's own form":    encrypted("key-traditional.pem"),
		"indented":              edited("\n", "  \n\t "),
		"no white space":        edited("\n", ""),
		"no padding":            edited("=", ""),
		"fewer dashes":          edited("-----", "----"),
		"other labels":          edited(" CERTIFICATE", " X509 CERTIFICATE", " PRIVATE", " RSA PRIVATE"),
		"text around":           edited("-----BEGIN", "\uFEFFBag Attributes\n  friendlyName: a-b\n-----BEGIN"),
		"RC4 and RC2":           javaStore("openssl-rc4.p12"),
		"no MAC, no encryption": javaStore("openssl-open.p12"),
		"empty password":        javaStore("openssl-empty.p12").with("keystore.password", ""),
		"unused key password":   javaStore("openssl.p12").with("key.password", "other"),
		"BER around a MAC":      berStore(t, "keytool.p12", 0),
		"BER throughout":        berStore(t, "openssl-open.p12", 2),
		"several keys":          javaStore("several.p12"),
		"JCEKS":                 javaStore("several.jceks").with("keystore.type", "JCEKS"),
	} {
		l, err := New("X", "SSL", settings, discard)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		state, err := handshake(t, l, &tls.Config{RootCAs: poolOf(certificates(t, "ca.pem")), ServerName: "localhost"})
		if err != nil || len(state.client.PeerCertificates) != 2 {
			t.Errorf("%s: a chain of %d certificates, %v", name, len(state.client.PeerCertificates), err)
		}
		if several := strings.Contains(settings["ssl.keystore.location"], "several"); several {
			state, err := handshake(t, l, &tls.Config{InsecureSkipVerify: true, ServerName: "rsa.test"})
			if err != nil || state.client.PeerCertificates[0].Subject.CommonName != "rsa" || !strings.Contains(warningsOf(l), `entry "dsa" is not used`) {
				t.Errorf("%s: the other keys: %v, warnings %q", name, err, warningsOf(l))
			}
		} else if warningsOf(l) != "" {
			t.Errorf("%s: %s", name, warningsOf(l))
		}
	}
}

func TestRareTrustStores(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		settings keys
		trusted  []string
	}{
		"TRUSTED CERTIFICATE": {trusting("ca-trusted.pem", "").with("truststore.type", "PEM"), []string{"ca.pem"}},
		"negative serial":     {trusting("ca-old.pem", "").with("truststore.type", "PEM"), []string{"ca-old.pem"}},
		"any password":        {trusting("trust-open.p12", "changeit"), []string{"ca.pem"}},
		"commented out":       {trustingPEM("# ---- BEGIN OLD ----\n#" + strings.ReplaceAll(testdata(t, "ca-old.pem"), "\n", "\r\n# ") + "\n" + testdata(t, "ca.pem")), []string{"ca.pem"}},
		"no password":         {trusting("trust-open.p12", ""), []string{"ca.pem"}},
		"key and authority":   {trusting("both.p12", "store-secret"), []string{"ca.pem", "cert.pem"}},
	} {
		l, err := New("X", "SSL", c.settings, discard)
		if err != nil || !l.current.Load().config.ClientCAs.Equal(poolOf(certificates(t, c.trusted...))) || warningsOf(l) != "" {
			t.Errorf("%s: does not trust exactly %v, or warns: %v", name, c.trusted, err)
		}
	}
}

func trustingPEM(text string) keys {
	return trusting("", "").with("truststore.location", "", "truststore.type", "PEM", "truststore.certificates", text)
}

func TestNothingIsDroppedSilently(t *testing.T) {
	t.Parallel()
	clientOnly := signed(t, nil, x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	for want, settings := range map[string]keys{
		"certificate 1 (\"CN=brainpool\") is left out": trustingPEM(testdata(t, "ca-brainpool.pem", "ca.pem")),
		`the PEM block "X509 CRL" is ignored`:          trustingPEM(testdata(t, "ca.pem") + "-----BEGIN X509 CRL-----\nMAA=\n-----END X509 CRL-----"),
		"1 of 2 certificates are expired":              trustingPEM(testdata(t, "ca.pem") + certificatePEM(issue(t, nil, "old", -time.Hour))),
		"so every client is refused":                   trustingPEM(testdata(t, "cert.pem")),
		"is not marked as trusted":                     trusting("openssl.p12", "store-secret"),
		"(\"CN=pss\") is not in the chain":             pemFile(t, testdata(t, "key.pem", "cert.pem", "ca-pss.pem")),
		"the certificate is malformed":                 pemFile(t, testdata(t, "key.pem", "cert-malformed.pem")),
		"lacks the extended key usage serverAuth":      pemFile(t, keyPEM(t, clientOnly)+certificatePEM(clientOnly)),
		"every client of TLS 1.2 is refused":           javaStore("openssl.p12").with("cipher.suites", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"),
	} {
		if l, err := New("X", "SSL", settings, discard); err != nil {
			t.Errorf("%s: %v", want, err)
		} else if !strings.Contains(warningsOf(l), want) {
			t.Errorf("got the warnings %q, want %q", warningsOf(l), want)
		}
	}
}

// signed issues a certificate with SHA-1, so that crypto/x509 alone refuses it.
func signed(t *testing.T, issuer *tls.Certificate, template x509.Certificate) *tls.Certificate {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	testutil.Must(t, err)
	template.SignatureAlgorithm, template.BasicConstraintsValid = x509.SHA1WithRSA, true
	if template.NotAfter.IsZero() {
		template.NotAfter = time.Now().Add(time.Hour)
	}
	if template.Subject.CommonName == "" {
		template.Subject.CommonName = rand.Text()
	}
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: &template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, &template, issuer.Leaf, key.Public(), issuer.PrivateKey)
	testutil.Must(t, err)
	return &tls.Certificate{Certificate: append([][]byte{der}, issuer.Certificate...), Leaf: outline(der), PrivateKey: key}
}

func TestSignaturesThatJavaAccepts(t *testing.T) {
	t.Parallel()
	authority, leaf := x509.Certificate{IsCA: true}, x509.Certificate{}
	root, short := signed(t, nil, authority), signed(t, nil, x509.Certificate{IsCA: true, MaxPathLenZero: true})
	limited := signed(t, root, x509.Certificate{IsCA: true, PermittedDNSDomains: []string{"a.test"}})
	l, err := New("X", "SSL", trustingPEM(testdata(t, "ca-old.pem", "ca-pss.pem")+certificatePEM(root)+certificatePEM(short)), discard)
	testutil.Must(t, err)
	fixture := func(name string, damage byte) *tls.Certificate {
		pair, err := tls.X509KeyPair([]byte(testdata(t, name)), []byte(testdata(t, "key.pem")))
		testutil.Must(t, err)
		pair.Certificate[0][len(pair.Certificate[0])-1] ^= damage
		return &pair
	}
	reordered := signed(t, signed(t, signed(t, root, authority), authority), leaf)
	slices.Reverse(reordered.Certificate[1:])
	otherKey := signed(t, root, leaf)
	otherKey.PrivateKey = root.PrivateKey
	for name, c := range map[string]struct {
		client  *tls.Certificate
		refusal string
	}{
		"the longest salt":       {fixture("client-salt.pem", 0), ""},
		"an RSASSA-PSS key":      {fixture("client-pss.pem", 0), ""},
		"SHA-1":                  {signed(t, root, leaf), ""},
		"a chain out of order":   {reordered, ""},
		"a permitted name":       {signed(t, limited, x509.Certificate{DNSNames: []string{"x.a.test"}}), ""},
		"another name":           {signed(t, limited, x509.Certificate{DNSNames: []string{"b.test"}}), "is not permitted"},
		"a damaged signature":    {fixture("client-salt.pem", 1), "unknown authority"},
		"MD5":                    {fixture("client-md5.pem", 0), "insecure algorithm MD5"},
		"another's certificate":  {otherKey, "invalid signature by the client"},
		"a namesake of the root": {signed(t, signed(t, nil, x509.Certificate{IsCA: true, Subject: root.Leaf.Subject}), leaf), "unknown authority"},
		"issued by a client":     {signed(t, signed(t, root, leaf), leaf), "cannot sign this kind"},
		"too long a path":        {signed(t, signed(t, short, authority), leaf), "too many intermediates"},
		"an expired issuer":      {signed(t, signed(t, root, x509.Certificate{IsCA: true, NotAfter: time.Now().Add(-time.Hour)}), leaf), "unknown authority"},
		"only for servers":       {signed(t, root, x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}), "incompatible key usage"},
	} {
		state, err := handshake(t, l, showing(c.client))
		if !says(err, c.refusal) {
			t.Errorf("%s: %v", name, err)
		} else if user, _ := l.Principal(&state.server); err == nil && user != c.client.Leaf.Subject.String() {
			t.Errorf("%s: the user is %s", name, user)
		}
	}
}

func TestHostNames(t *testing.T) {
	t.Parallel()
	root := signed(t, nil, x509.Certificate{IsCA: true})
	limited := signed(t, root, x509.Certificate{IsCA: true, PermittedDNSDomains: []string{"a.test"}})
	named := func(name string) x509.Certificate { return x509.Certificate{Subject: pkix.Name{CommonName: name}} }
	both := named("b.test")
	both.DNSNames, both.IPAddresses = []string{"a.test"}, []net.IP{{127, 0, 0, 1}}
	for i, c := range []struct {
		server          *tls.Certificate
		host, algorithm string
		refusal         string
	}{
		{signed(t, root, named("B.test")), "b.test", "HTTPS", ""},
		{signed(t, root, named("*.b.test")), "x.b.test", "https", ""},
		{signed(t, root, named("a.test")), "b.test", "https", "valid for a.test, not b.test"},
		{signed(t, root, named("127.0.0.1")), "127.0.0.1", "https", "any IP SANs"},
		{signed(t, limited, named("b.test")), "b.test", "https", "legacy Common Name"},
		{signed(t, root, both), "b.test", "https", "valid for a.test, not b.test"},
		{signed(t, root, both), "127.0.0.1", "https", ""},
		{signed(t, root, both), "127.0.0.2", "https", "not 127.0.0.2"},
		{signed(t, root, both), "b.test", "", ""},
		{signed(t, nil, named("b.test")), "b.test", "", "unknown authority"},
	} {
		client, err := NewClient(map[string]string{"ssl.truststore.certificates": certificatePEM(root), identificationKey: c.algorithm})
		testutil.Must(t, err)
		server := &Listener{config: &tls.Config{Certificates: []tls.Certificate{*c.server}}}
		if _, err := handshake(t, server, client.For(c.host)); !says(err, c.refusal) {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

func TestKeyAndCertificateFilesOfAClient(t *testing.T) {
	t.Parallel()
	client, err := NewClient(keys{}.with("truststore.location", "testdata/ca.pem", "certificate.location", "testdata/cert.pem",
		"key.location", "testdata/key-traditional.pem", "key.password", "key-secret"))
	testutil.Must(t, err)
	l, err := New("X", "SSL", trusting("trust.p12", "store-secret"), discard)
	testutil.Must(t, err)
	state, err := handshake(t, l, client.For("localhost"))
	if user, _ := l.Principal(&state.server); err != nil || user != "CN=localhost" {
		t.Errorf("the user is %s: %v", user, err)
	}
}

// FuzzStores: no file panics, as a key store or as a trust store.
func FuzzStores(f *testing.F) {
	for _, name := range []string{
		"openssl-open.p12", "trust-open.p12", "keytool.jks", "several.jceks", "key-traditional.pem",
		"openssl-empty.p12", "openssl-legacy.p12", "key-pbes2.pem", "key-md5.pem", "ca-trusted.pem",
	} {
		data, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
		f.Add(data[:len(data)/2])
	}
	f.Add(bytes.Repeat([]byte{tagSequence, 0x80}, 1000))
	// Without a store password no integrity check stops a mutation. The key's lets it be decrypted.
	stores := func() keys { return keys{}.with("keystore.location", "a", "truststore.location", "a") }
	variants := []options{
		readOptions("", "SSL", stores()),
		readOptions("", "SSL", stores().with("key.password", "key-secret")),
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, o := range variants {
			c, in := &loaded{config: &tls.Config{}}, files{file{data: data}, file{data: data}}
			if (c.loadKeyStore(o, in) == nil) != (len(c.config.Certificates) > 0) || (c.loadTrustStore(o, in) == nil) != (c.trust.pool != nil) {
				t.Fatal("a store is neither loaded nor refused")
			}
		}
	})
}
