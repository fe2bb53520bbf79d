package server

import (
	"crypto/tls"
	"fmt"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
)

const listedRoot = `sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_root="listed";`

// startWithStores starts a broker with the test's key store and trust store. The clients trust it,
// and the first one shows CN=localhost.
func startWithStores(t *testing.T, settings ...string) (s *Server, withCertificate, without *tls.Config) {
	t.Helper()
	cfg, withCertificate := tlsTestConfig(t, append([]string{"log.dirs=" + t.TempDir(), "http.address="}, settings...)...)
	without = withCertificate.Clone()
	without.Certificates = nil
	return mustStart(t, cfg), withCertificate, without
}

func TestSchemaRegistryIsOpenOnAnOpenBroker(t *testing.T) {
	t.Parallel()
	caller := callerOf(t, startIn(t, t.TempDir(), plainSchemas).Server)
	caller.register(200, "a", `"int"`)
	caller.as("of", "another registry").register(200, "b", `"int"`)

	// A name that nobody has checked gets no rights.
	guarded := startConfigured(t, "log.dirs="+t.TempDir(), plainSchemas, "super.users=User:root",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	callerOf(t, guarded.Server).as("root", "unchecked").register(40301, "a", `"int"`)
}

func TestOneListenerWithLoginsClosesTheSchemaRegistry(t *testing.T) {
	t.Parallel()
	mixed := []string{"listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.2:0", "sasl.enabled.mechanisms=PLAIN", listedRoot, plainSchemas}
	caller := callerOf(t, startIn(t, t.TempDir(), mixed...).Server)
	caller.isTurnedAway()
	caller.as("root", "wrong").isTurnedAway()
	caller.as("root", "").isTurnedAway()
	caller.as("", "").isTurnedAway()
	caller.with("Authorization", "Bearer token").isTurnedAway()
	caller.with("Authorization", "Basic !").isTurnedAway()
	caller.as("root", "listed").register(200, "a", `"int"`)

	opened := callerOf(t, startIn(t, t.TempDir(), append(mixed, schemaAnonymousKey+"=true")...).Server)
	opened.register(200, "a", `"int"`)
	opened.as("root", "wrong").isTurnedAway()
}

func TestSchemaLoginEndsWithThePassword(t *testing.T) {
	t.Parallel()
	c := startConfigured(t, aclSettings(t, plainSchemas)...)
	caller := callerOf(t, c.Server)
	c.putUser("ann", "first")
	caller.as("ann", "first").getsIn()
	file := c.putUser("ann", "second")
	caller.as("ann", "first").isTurnedAway()
	caller.as("ann", "second").getsIn()
	c.removeFile(file)
	testutil.Await(t, "the user is removed", func() bool { return c.users.Account("ann") == nil })
	caller.as("ann", "second").isTurnedAway()
}

func TestSchemaLoginByToken(t *testing.T) {
	t.Parallel()
	jwks, mechanism := tokenIssuer(t)
	c := startConfigured(t, aclSettings(t, plainSchemas, "super.users=User:job", "sasl.enabled.mechanisms=OAUTHBEARER",
		"sasl.oauthbearer.jwks.endpoint.url=file://"+jwks, "sasl.oauthbearer.expected.issuer=idp", "sasl.oauthbearer.expected.audience=kaas")...)
	caller := callerOf(t, c.Server)
	withToken := func(audience string) schemaCaller {
		_, message, err := mechanism(audience).Authenticate(t.Context(), "")
		testutil.Must(t, err)
		_, value, _ := strings.Cut(string(message), "auth=")
		return caller.with("Authorization", strings.TrimRight(value, "\x01"))
	}
	withToken("kaas").register(200, "a", `"int"`)
	withToken("another service").isTurnedAway()
	caller.with("Authorization", "Bearer ").isTurnedAway()

	c.putUser("ann", "first")
	caller.as("ann", "first").isTurnedAway() // no listener takes passwords
}

func TestSchemaLoginByCertificate(t *testing.T) {
	t.Parallel()
	s, withCertificate, without := startWithStores(t, "listeners=SSL://127.0.0.1:0", "ssl.client.auth=required", secureSchemas,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:localhost",
		"ssl.principal.mapping.rules=RULE:^CN=([^,]+).*$/$1/")
	caller := callerOf(t, s)
	caller.over(withCertificate).register(200, "a", `"int"`)
	caller.over(without).isTurnedAway()
	caller.over(without).as("localhost", "any").isTurnedAway()

	key, certificate, _ := selfSignedPEM(t)
	pair, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	testutil.Must(t, err)
	untrusted := without.Clone()
	untrusted.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	// With TLS 1.3 the client has finished first, and its request may meet the close and not the alert.
	untrusted.MaxVersion = tls.VersionTLS12
	_, text, err := caller.over(untrusted).send("GET", "/schemas/types", "")
	if err == nil || !strings.Contains(err.Error(), "remote error: tls: bad certificate") {
		t.Errorf("a certificate of another authority gets %q and %v", text, err)
	}
}

func TestSchemaRegistryTakesTheLoginOfEachListener(t *testing.T) {
	t.Parallel()
	s, withCertificate, without := startWithStores(t, "listeners=SASL_SSL://127.0.0.1:0,SSL://127.0.0.2:0", secureSchemas,
		"listener.name.ssl.ssl.client.auth=required", "sasl.enabled.mechanisms=PLAIN", listedRoot)
	caller := callerOf(t, s)
	caller.over(withCertificate).getsIn()
	caller.over(without).as("root", "listed").getsIn()
	caller.over(without).isTurnedAway()
	caller.over(withCertificate).as("root", "wrong").isTurnedAway()
}

func TestSchemaRegistryNeedsBothWhereTheListenerDoes(t *testing.T) {
	t.Parallel()
	s, withCertificate, without := startWithStores(t, "listeners=SASL_SSL://127.0.0.1:0", secureSchemas,
		"listener.name.sasl_ssl.ssl.client.auth=required", "sasl.enabled.mechanisms=PLAIN", listedRoot)
	caller := callerOf(t, s)
	caller.over(withCertificate).as("root", "listed").getsIn()
	caller.over(withCertificate).isTurnedAway()
	caller.over(without).as("root", "listed").isTurnedAway()
}

func TestSchemaRegistryHasTLSWithoutATLSListener(t *testing.T) {
	t.Parallel()
	s, withCertificate, without := startWithStores(t, "listeners=PLAINTEXT://127.0.0.1:0", secureSchemas, "ssl.client.auth=required")
	callerOf(t, s).over(withCertificate).getsIn()
	callerOf(t, s).over(without).isTurnedAway()

	_, err := tryStart(t, loadConfig(t, "log.dirs="+t.TempDir(), secureSchemas))
	pageHas(t, fmt.Sprint(err), config.RegistryListenersKey+" has https", "ssl.keystore.location")
}

func TestSchemaRegistryWithoutTLSOnABrokerWithIt(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{
		"listeners=SASL_SSL://:0":                                                 "[http://127.0.0.1:0] <nil>",
		"listeners=SASL_SSL://:0,SASL_PLAINTEXT://:0":                             "[] <nil>",
		"listeners=SSL://:0":                                                      "[] <nil>",
		"listeners=SSL://:0 ssl.client.auth=required":                             "nobody could log in",
		"listeners=SSL://:0,PLAINTEXT://:0 ssl.client.auth=required":              "nobody could log in",
		"listeners=SASL_SSL://:0 listener.name.sasl_ssl.ssl.client.auth=required": "nobody could log in",
	} {
		exposed, err := checkSchemaAccess(loadConfig(t, append(strings.Fields(settings), plainSchemas)...))
		if got := fmt.Sprint(exposed, " ", err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", settings, got, want)
		}
	}
}

func TestSchemaRegistryFollowsANewCertificate(t *testing.T) {
	t.Parallel()
	const prefix = "listener.name.ssl.ssl.keystore."
	oldKey, oldCertificate, trustingOld := selfSignedPEM(t)
	key, certificate, trusting := selfSignedPEM(t)
	c := startIn(t, t.TempDir(), "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", secureSchemas,
		prefix+"type=PEM", prefix+"key="+oldKey, prefix+"certificate.chain="+oldCertificate)
	callerOf(t, c.Server).over(trustingOld).getsIn()
	c.setOnBroker(0, prefix+"key", key, prefix+"certificate.chain", certificate)
	callerOf(t, c.Server).over(trusting).getsIn()
}

func TestSchemaChangesFollowACLsAndAreAudited(t *testing.T) {
	t.Parallel()
	c, log := startAudited(t, aclSettings(t, plainSchemas)...)
	c.putUser("ann", "pw", "{resource: {type: topic, name: orders}, operations: [Write]}")
	c.putUser("bob", "pw", "{resource: {type: topic, name: orders}, operations: [Read]}",
		"{resource: {type: topic, name: orders}, operations: [All], host: 192.0.2.7}")
	caller := callerOf(t, c.Server)
	root, ann, bob := caller.as("root", "listed"), caller.as("ann", "pw"), caller.as("bob", "pw")

	caller.isTurnedAway() // although User:ANONYMOUS is a super user
	ann.register(200, "orders-value", `{"type": "fixed", "name": "TextOfASchema", "size": 1}`)
	ann.register(409, "orders-value", `{"type": "fixed", "name": "TextOfASchema", "size": 2}`)
	root.register(200, "salaries-value", `"long"`)
	ann.register(40301, "salaries-value", `"long"`)
	bob.register(40301, "orders-key", `"long"`)

	pageHas(t, bob.expect(200, "GET", "/subjects", ""), "orders-value", "!salaries")
	bob.expect(200, "GET", "/schemas/ids/1", "")
	bob.expect(40403, "GET", "/schemas/ids/2", "") // as if it did not exist
	bob.expect(40301, "GET", "/subjects/salaries-value/versions/1", "")
	for _, user := range []schemaCaller{ann, bob} {
		user.expect(40301, "PUT", "/config/orders-value", `{"compatibility": "NONE"}`)
		user.expect(40301, "PUT", "/mode", `{"mode": "READONLY"}`)
		user.expect(40301, "DELETE", "/subjects/orders-value", "")
	}
	root.expect(200, "PUT", "/config/orders-value", `{"compatibility": "FULL"}`)
	root.expect(200, "DELETE", "/subjects/salaries-value", "")

	c.end() // writes the lines that are queued
	const from = `"host":"127.0.0.1","listener":"schema-registry",`
	pageHas(t, log.String(), "!TextOfASchema", "!listed",
		`"principal":"User:ann",`+from+`"request":"RegisterSchema","change":{"id":1,"subject":"orders-value","version":1},"result":"NONE"`,
		`"change":{"subject":"orders-value"},"result":"409"`,
		`"principal":"User:root",`+from+`"request":"DeleteSubject"`, "FULL",
		`"event":"denial","principal":"User:bob"`)
}
