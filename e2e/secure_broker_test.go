//go:build e2e

package e2e

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
)

// certificateAuthority issues certificates. All authorities have the same name, so that a client
// also offers a certificate which the broker does not trust.
type certificateAuthority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	file        string
}

func newCertificateAuthority(t *testing.T) *certificateAuthority {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "test authority"}, NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(48 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	must(t, err)
	certificate, err := x509.ParseCertificate(der)
	must(t, err)
	return &certificateAuthority{certificate, key, secretFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))}
}

// issue returns a PEM file with a key and its certificate, for a client or for a server on the loopback address.
func (ca *certificateAuthority) issue(t *testing.T, name string, validFor time.Duration) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		Subject: pkix.Name{CommonName: name, Organization: []string{"tests"}}, NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(validFor),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		IPAddresses: []net.IP{net.ParseIP(process.Loopback)},
	}, ca.certificate, &key.PublicKey, ca.key)
	must(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	return secretFile(t, append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...))
}

func secretFile(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secret")
	must(t, os.WriteFile(path, content, 0o600))
	return path
}

const tokenIssuerName, tokenAudience = "https://issuer.test", "kafka"

var base64URL = base64.RawURLEncoding.EncodeToString

// tokenIssuer signs JWTs and serves its key as a JWKS.
type tokenIssuer struct {
	key   *rsa.PrivateKey
	url   string
	hangs atomic.Bool // requests get no response
}

func newTokenIssuer(t *testing.T) *tokenIssuer {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	issuer := &tokenIssuer{key: key}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if issuer.hangs.Load() {
			<-r.Context().Done()
			return
		}
		fmt.Fprintf(w, `{"keys":[{"kty":"RSA","use":"sig","alg":"RS256","kid":"first","e":"AQAB","n":%q}]}`, base64URL(key.N.Bytes()))
	}))
	t.Cleanup(server.Close)
	issuer.url = server.URL + "/keys"
	return issuer
}

// token returns a valid JWT for a subject, unless header or claims replace some of its fields.
func (i *tokenIssuer) token(t *testing.T, subject string, header, claims map[string]any) string {
	t.Helper()
	encode := func(fields, replaced map[string]any) string {
		maps.Copy(fields, replaced)
		text, err := json.Marshal(fields)
		must(t, err)
		return base64URL(text)
	}
	now := time.Now().Unix()
	signed := encode(map[string]any{"alg": "RS256", "typ": "JWT", "kid": "first"}, header) + "." +
		encode(map[string]any{"sub": subject, "iss": tokenIssuerName, "aud": tokenAudience, "iat": now - 7200, "exp": now + 3600}, claims)
	if header["alg"] == "none" {
		return signed + "."
	}
	digest := sha256.Sum256([]byte(signed))
	signature, err := rsa.SignPKCS1v15(rand.Reader, i.key, crypto.SHA256, digest[:])
	must(t, err)
	return signed + "." + base64URL(signature)
}

// secureBroker has a listener of each kind, every mechanism, and ACLs.
type secureBroker struct {
	*harness.Broker
	ca        *certificateAuthority
	issuer    *tokenIssuer
	listeners map[string]string // addresses by listener name
	superUser *kadm.Client
}

// The listener MTLS is an SSL listener that requires a client certificate.
var secureProtocols = map[string]string{"PLAINTEXT": "PLAINTEXT", "SSL": "SSL", "MTLS": "SSL", "SASL_PLAINTEXT": "SASL_PLAINTEXT", "SASL_SSL": "SASL_SSL"}

const jaasModules = "org.apache.kafka.common.security."

func startSecureBroker(t *testing.T, more ...string) *secureBroker {
	t.Helper()
	s := &secureBroker{ca: newCertificateAuthority(t), issuer: newTokenIssuer(t), listeners: map[string]string{}}
	listeners, protocols := "PLAINTEXT://{address}", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
	for _, name := range []string{"SSL", "MTLS", "SASL_PLAINTEXT", "SASL_SSL"} {
		s.listeners[name] = freeAddress(t)
		listeners += "," + name + "://" + s.listeners[name]
		protocols += "," + name + ":" + secureProtocols[name]
	}
	settings := []string{
		"listeners=" + listeners, "advertised.listeners=" + listeners, "listener.security.protocol.map=" + protocols,
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + s.ca.issue(t, "broker", time.Hour),
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + s.ca.file,
		"listener.name.mtls.ssl.client.auth=required", "ssl.principal.mapping.rules=RULE:^CN=([^,]+),O=tests$/$1/,DEFAULT",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		"sasl.oauthbearer.jwks.endpoint.url=" + s.issuer.url,
		"sasl.oauthbearer.expected.issuer=" + tokenIssuerName, "sasl.oauthbearer.expected.audience=" + tokenAudience,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin", "admin.compatibility=kafka",
	}
	for _, prefix := range []string{"listener.name.sasl_plaintext.", "listener.name.sasl_ssl."} {
		settings = append(settings,
			prefix+"plain.sasl.jaas.config="+jaasModules+`plain.PlainLoginModule required user_admin="admin-secret" user_plain="plain-secret";`,
			prefix+"scram-sha-256.sasl.jaas.config="+jaasModules+"scram.ScramLoginModule required;",
			prefix+"scram-sha-512.sasl.jaas.config="+jaasModules+"scram.ScramLoginModule required;",
			prefix+"oauthbearer.sasl.jaas.config="+jaasModules+"oauthbearer.OAuthBearerLoginModule required;",
			prefix+"oauthbearer.sasl.server.callback.handler.class="+jaasModules+"oauthbearer.OAuthBearerValidatorCallbackHandler")
	}
	if targetIsKafka() {
		// Kafka's broker and controller talk to each other without a login.
		settings = append(settings, "super.users=User:admin;User:ANONYMOUS")
	}
	s.Broker = startBrokerWithoutDisk(t, append(settings, more...)...)
	s.listeners["PLAINTEXT"] = s.Address
	s.superUser = kadm.NewClient(s.connect(t, s.login("SASL_PLAINTEXT", credentials{Mechanism: "PLAIN", User: "admin", Password: "admin-secret"})))
	for user, mechanism := range map[string]kadm.ScramMechanism{"scram256": kadm.ScramSha256, "scram512": kadm.ScramSha512} {
		altered, err := s.superUser.AlterUserSCRAMs(testContext(t), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: mechanism, Iterations: 4096, Password: user + "-secret"}})
		must(t, err)
		must(t, altered.Error())
	}
	return s
}

// credentials are what a client shows. User is also the principal that a certificate or token names.
type credentials struct {
	Mechanism string `json:"mechanism"`
	User      string `json:"user"`
	Password  string `json:"password"`
	Token     string `json:"token"`
	Keystore  string `json:"keystore"`
}

// clientLogin is all that a client needs to connect.
type clientLogin struct {
	credentials
	Address  string `json:"address"`
	Protocol string `json:"protocol"`
	CA       string `json:"ca"`
}

func (s *secureBroker) login(listener string, c credentials) clientLogin {
	return clientLogin{c, s.listeners[listener], secureProtocols[listener], s.ca.file}
}

func (l clientLogin) usesTLS() bool { return strings.HasSuffix(l.Protocol, "SSL") }

func (s *secureBroker) tlsConfig(t *testing.T, keystore string) *tls.Config {
	t.Helper()
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: process.Loopback}
	config.RootCAs.AddCert(s.ca.certificate)
	if keystore != "" {
		pair, err := tls.LoadX509KeyPair(keystore, keystore)
		must(t, err)
		config.Certificates = []tls.Certificate{pair}
	}
	return config
}

// connect returns a franz-go client that is closed with the test.
func (s *secureBroker) connect(t *testing.T, l clientLogin, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	options = append(options, kgo.SeedBrokers(l.Address))
	if l.usesTLS() {
		options = append(options, kgo.DialTLSConfig(s.tlsConfig(t, l.Keystore)))
	}
	switch l.Mechanism {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: l.User, Pass: l.Password}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(scram.Auth{User: l.User, Pass: l.Password}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(scram.Auth{User: l.User, Pass: l.Password}.AsSha512Mechanism()))
	case "OAUTHBEARER":
		options = append(options, kgo.SASL(oauth.Auth{Token: l.Token}.AsMechanism()))
	}
	return s.Client(t, options...)
}

// tryLogin connects once and sends a request.
func (s *secureBroker) tryLogin(t *testing.T, l clientLogin) error {
	t.Helper()
	client := s.connect(t, l, kgo.RequestRetries(0), kgo.RequestTimeoutOverhead(time.Minute))
	defer client.Close()
	ctx, cancel := context.WithTimeout(testContext(t), time.Minute)
	defer cancel()
	return client.Ping(ctx)
}
