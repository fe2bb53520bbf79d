package config

import (
	"math"
	"net/netip"
	"strconv"
	"strings"
)

const (
	jaasKey            = "sasl.jaas.config"
	callbackHandlerKey = "sasl.server.callback.handler.class"
	jwksKey            = "sasl.oauthbearer.jwks.endpoint.url"
	jwtValidatorKey    = "sasl.oauthbearer.jwt.validator.class"
	clientAuthKey      = "ssl.client.auth"
	ipOverridesKey     = "max.connections.per.ip.overrides"
	creationRateKey    = "max.connection.creation.rate"

	securityPackage = "org.apache.kafka.common.security."
	whyGoTLS        = "TLS is implemented by Go's crypto/tls, which has no such setting"
	whyNoPeers      = "brokers connect to each other only at peer.address, with a key from the shared volume"
)

var storeTypeCheck = oneOfFold("JKS", "PKCS12", "PEM", "JCEKS")

// securityKeys are the keys of TLS, SASL and the limits of connections. The keys that only a
// broker's own clients use are among the inert ones.
var securityKeys = []Key{
	{Name: "ssl.keystore.type", Type: String, Default: "JKS", check: storeTypeCheck, Dynamic: true,
		Doc: "Format of the key store: JKS, JCEKS, PKCS12 or PEM."},
	{Name: "ssl.keystore.location", Type: String, NullDefault: true, Dynamic: true,
		Doc: "File with the broker's private key and certificate chain. It is read again when it changes."},
	{Name: "ssl.keystore.password", Type: Password, NullDefault: true, Dynamic: true,
		Doc: "Password of a JKS or PKCS12 key store."},
	{Name: "ssl.key.password", Type: Password, NullDefault: true, Dynamic: true,
		Doc: "Password of the private key. For JKS and PKCS12 the default is the key store's password."},
	{Name: "ssl.keystore.key", Type: Password, NullDefault: true, Dynamic: true,
		Doc: "Private key as PEM text, in place of ssl.keystore.location."},
	{Name: "ssl.keystore.certificate.chain", Type: Password, NullDefault: true, Dynamic: true,
		Doc: "Certificate chain of ssl.keystore.key as PEM text."},
	{Name: "ssl.truststore.type", Type: String, Default: "JKS", check: storeTypeCheck, Dynamic: true,
		Doc: "Format of the trust store: JKS, JCEKS, PKCS12 or PEM."},
	{Name: "ssl.truststore.location", Type: String, NullDefault: true, Dynamic: true,
		Doc: "File with the certificates of the authorities that sign client certificates. It is read again when it changes."},
	{Name: "ssl.truststore.password", Type: Password, NullDefault: true, Dynamic: true,
		Doc: "Password of a JKS or PKCS12 trust store."},
	{Name: "ssl.truststore.certificates", Type: Password, NullDefault: true, Dynamic: true,
		Doc: "Trusted certificates as PEM text, in place of ssl.truststore.location."},
	{Name: clientAuthKey, Type: String, Default: "none", check: oneOfFold("none", "requested", "required"), Dynamic: true,
		Doc: "Whether clients present a certificate: none, requested or required. As in Kafka, a SASL_SSL listener asks for one only if the key has that listener's prefix."},
	{Name: "ssl.principal.mapping.rules", Type: String, Default: "DEFAULT",
		Doc: "Rules that turn the distinguished name of a client certificate into a user name, RULE:pattern/replacement/[LU] or DEFAULT, separated by commas. The first rule that matches is used."},
	{Name: "ssl.enabled.protocols", Type: List, Default: "TLSv1.2,TLSv1.3", Dynamic: true,
		Doc: "TLS versions that clients may use."},
	{Name: "ssl.protocol", Type: String, Default: "TLSv1.3", Dynamic: true,
		Doc: "Java's name of the TLS implementation. The versions that clients may use are set by ssl.enabled.protocols."},
	{Name: "ssl.cipher.suites", Type: List, Default: "", Dynamic: true,
		Doc: "Cipher suites that clients may use, by their IANA names. If empty, the defaults of Go's crypto/tls apply."},
	{Name: "ssl.engine.factory.class", Type: Class, NullDefault: true, Only: []string{securityPackage + "ssl.DefaultSslEngineFactory"}, Dynamic: true, AtStart: true,
		Standing: Refused, Why: "Java plug-ins cannot run in kaas, and a broker that ignores it would use other keys and trust other certificates",
		Doc: "Kafka's plug-in that sets up TLS."},
	{Name: "ssl.trustmanager.algorithm", Type: String, Default: "PKIX", Only: []string{"PKIX", "SunX509", "SunPKIX", "X509", "X.509"}, Dynamic: true, AtStart: true,
		Standing: Refused, Why: "certificates are verified by the rules of PKIX, and a broker that ignores another algorithm would trust other certificates",
		Doc: "Java's algorithm that verifies certificates."},
	{Name: "ssl.keymanager.algorithm", Type: String, Default: "SunX509", Dynamic: true, Standing: NoEffect, Why: whyGoTLS,
		Doc: "Java's algorithm that selects a key."},
	{Name: "ssl.provider", Type: String, NullDefault: true, Dynamic: true, Standing: NoEffect, Why: whyGoTLS,
		Doc: "Java's security provider for TLS."},
	{Name: "ssl.secure.random.implementation", Type: String, NullDefault: true, Dynamic: true, Standing: NoEffect, Why: whyGoTLS,
		Doc: "Java's source of random numbers."},
	{Name: "ssl.endpoint.identification.algorithm", Type: String, Default: "https", Dynamic: true, Standing: NoEffect, Why: whyNoPeers,
		Doc: "How a broker verifies the host name of another broker."},

	{Name: jaasKey, Type: Password, NullDefault: true, Dynamic: true,
		Doc: "JAAS line of a mechanism, set as listener.name.<listener>.<mechanism>.sasl.jaas.config. For PLAIN, each option user_<name>=\"<password>\" declares a user. Only Kafka's own login modules are accepted."},
	{Name: callbackHandlerKey, Type: Class, NullDefault: true,
		Doc: "Kafka's plug-in that checks the logins of a mechanism. Only Kafka's own classes for PLAIN, SCRAM and signed JWTs are accepted, and kaas does their work with or without this key."},
	{Name: jwksKey, Type: String, NullDefault: true,
		Doc: "Where the public keys that sign JWTs come from: an https, http or file URL of a JSON Web Key Set. OAUTHBEARER requires it."},
	// Like the URL, these two are never dynamic: an admin client could send any file to any address.
	{Name: "sasl.oauthbearer.jwks.endpoint.ca.location", Type: String, NullDefault: true, OwnKey: true,
		Doc: "PEM file with the CA certificates of an https JWKS endpoint. If not set, those of the system are used."},
	{Name: "sasl.oauthbearer.jwks.endpoint.token.location", Type: String, NullDefault: true, OwnKey: true,
		Doc: "File with a bearer token for an https JWKS endpoint, such as a pod's service account token. It is read for each request."},
	{Name: "sasl.oauthbearer.jwks.endpoint.refresh.ms", Type: Long, Default: "3600000", check: atLeast(1),
		Doc: "Interval at which the JSON Web Key Set is read again, in milliseconds."},
	{Name: "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", Type: Long, Default: "100", check: atLeast(0),
		Doc: "First wait after the JSON Web Key Set could not be read, in milliseconds."},
	{Name: "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", Type: Long, Default: "10000", check: atLeast(0),
		Doc: "Longest wait after the JSON Web Key Set could not be read, in milliseconds."},
	{Name: "sasl.oauthbearer.expected.issuer", Type: String, NullDefault: true,
		Doc: "Value that the iss claim of a JWT must have."},
	{Name: "sasl.oauthbearer.expected.audience", Type: List, Default: "",
		Doc: "Values of which the aud claim of a JWT must have one."},
	{Name: "sasl.oauthbearer.allow.unverified.issuer", Type: Boolean, Default: "false",
		Doc: "Whether OAUTHBEARER may run without sasl.oauthbearer.expected.issuer."},
	{Name: "sasl.oauthbearer.allow.unverified.audience", Type: Boolean, Default: "false",
		Doc: "Whether OAUTHBEARER may run without sasl.oauthbearer.expected.audience."},
	{Name: "sasl.oauthbearer.clock.skew.seconds", Type: Int, Default: "30", check: words(0),
		Doc: "Tolerance for the times in a JWT, in seconds."},
	{Name: "sasl.oauthbearer.sub.claim.name", Type: String, Default: "sub",
		Doc: "Claim of a JWT that holds the user name."},
	{Name: "sasl.oauthbearer.scope.claim.name", Type: String, Default: "scope",
		Doc: "Claim of a JWT that holds its scope."},
	{Name: jwtValidatorKey, Type: Class, Default: securityPackage + "oauthbearer.DefaultJwtValidator",
		Only:     []string{securityPackage + "oauthbearer.DefaultJwtValidator", securityPackage + "oauthbearer.BrokerJwtValidator"},
		Standing: Refused, Why: "Java plug-ins cannot run in kaas, and a broker that ignores it would accept other tokens",
		Doc: "Kafka's plug-in that validates JWTs."},

	{Name: ipOverridesKey, Type: String, Default: "", check: check{ipOverridesWellFormed, "host:count, separated by commas"}, Dynamic: true,
		Doc: "Limits that replace max.connections.per.ip for single addresses or host names, as host:count separated by commas."},
	{Name: creationRateKey, Type: Int, Default: "2147483647", check: words(0), Dynamic: true,
		Doc: "Maximum number of new connections per second. With a listener's prefix, it is an additional limit for that listener."},

	{Name: "admin.compatibility", Type: String, Default: "resources", check: oneOf("resources", "kafka"), OwnKey: true,
		Doc: "With resources, admin requests change only KafkaUser resources that exist, and never delete a password. With kafka, they behave as in Kafka: the broker creates the KafkaUser that an ACL, a password or a quota needs, and removes it when it is empty again."},
	{Name: "audit.log.enable", Type: Boolean, Default: "false", OwnKey: true,
		Doc: "Whether the broker logs a line for each admin change and each denial."},
	{Name: "http.tls.enable", Type: Boolean, Default: "false", OwnKey: true,
		Doc: "Whether http.address is served with TLS. It uses the ssl.* keys, which listener.name.http.ssl.* overrides."},
	{Name: "http.auth.users", Type: Password, Default: "", check: check{httpUsersWellFormed, "name:password, separated by commas"}, OwnKey: true,
		Doc: "Users of http.address, as name:password separated by commas. If set, everything except /healthz and /readyz requires HTTP basic authentication. With an authorizer, Kafka users are accepted too, and ACLs apply to both."},
	{Name: "http.console.enable", Type: Boolean, Default: "true", OwnKey: true,
		Doc: "Whether http.address serves the web console at /console/."},
	{Name: "http.console.messages.enable", Type: Boolean, Default: "false", OwnKey: true,
		Doc: "Whether the console shows messages. The user who has logged in, or else User:ANONYMOUS, needs Read on the topic."},
	{Name: "http.console.changes.enable", Type: Boolean, Default: "false", OwnKey: true,
		Doc: "Whether a user who has logged in to the console can produce a message, reset a group's offsets and restore a topic from the trash, as far as the ACLs allow."},
	{Name: "http.console.trust.loopback", Type: Boolean, Default: "true", OwnKey: true,
		Doc: "Whether a broker with logins or an authorizer gives an HTTP caller on its own host, as through kubectl port-forward, what a listener gives it without a login. With false, it is treated like a caller from another host."},
	{Name: "http.console.allowed.hosts", Type: List, Default: "", OwnKey: true,
		Doc: "Host names, without a port, by which a browser without a login may use http.address and the schema registry. IP addresses, localhost, the machine's name and the hosts in the configuration are always allowed."},
}

func httpUsersWellFormed(parsed any) bool {
	for _, entry := range splitList(parsed.(string)) {
		if name, password, _ := strings.Cut(entry, ":"); name == "" || password == "" {
			return false
		}
	}
	return true
}

func ipOverridesWellFormed(parsed any) bool {
	_, ok := parseIPOverrides(parsed.(string))
	return ok
}

// parseIPOverrides reads host:count.
func parseIPOverrides(value string) (map[string]int32, bool) {
	limits := map[string]int32{}
	for _, entry := range splitMap(value) {
		host, number, ok := cutMapEntry(entry)
		host = strings.Trim(host, "[]")
		count, err := strconv.ParseInt(number, 10, 32)
		if !ok || err != nil || count < 0 || count > math.MaxInt32 || host == "" || !hostShape.MatchString(host) {
			return nil, false
		}
		if _, err := netip.ParseAddr(host); err != nil && strings.Contains(host, ":") {
			return nil, false
		}
		limits[host] = int32(count)
	}
	return limits, true
}
