package tlsconfig

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// Settings are the configuration keys as one listener sees them.
type Settings interface {
	// Get returns listener.name.<x>.<key>, else <key>, else the default; "" for null.
	Get(key string) string
	// Overrides reports whether listener.name.<x>.<key> is set.
	Overrides(key string) bool
}

// setting is a value with the key under which the user set it.
type setting struct{ key, value string }

func (s setting) isSet() bool { return s.value != "" }

func (s setting) is(value string) bool { return strings.EqualFold(s.value, value) }

func (s setting) list() []string {
	return strings.FieldsFunc(s.value, func(r rune) bool { return r == ',' || r == ' ' })
}

// store is the part of the options that key store and trust store have in common.
type store struct{ kind, location, password setting }

func (s store) String() string { return s.location.key + " " + s.location.value }

type options struct {
	keyStore, trustStore                store
	key, keyPassword, chain, trusted    setting
	protocols, cipherSuites, clientAuth setting
	mappingRules                        setting
	// ignoredClientAuth is the key that would make ssl.client.auth apply to this listener.
	ignoredClientAuth string
}

func readOptions(listener, protocol string, settings Settings) options {
	prefix := "listener.name." + strings.ToLower(listener) + "."
	get := func(key string) setting {
		if settings.Overrides(key) {
			return setting{prefix + key, settings.Get(key)}
		}
		return setting{key, settings.Get(key)}
	}
	o := options{
		keyStore:   store{get("ssl.keystore.type"), get("ssl.keystore.location"), get("ssl.keystore.password")},
		trustStore: store{get("ssl.truststore.type"), get("ssl.truststore.location"), get("ssl.truststore.password")},
		key:        get("ssl.keystore.key"), keyPassword: get("ssl.key.password"),
		chain: get("ssl.keystore.certificate.chain"), trusted: get("ssl.truststore.certificates"),
		protocols: get("ssl.enabled.protocols"), cipherSuites: get("ssl.cipher.suites"),
		clientAuth: get("ssl.client.auth"), mappingRules: get("ssl.principal.mapping.rules"),
	}
	// As in Kafka, the key without a prefix applies only to SSL listeners.
	if protocol != "SSL" && !settings.Overrides("ssl.client.auth") {
		if protocol == "SASL_SSL" && o.verifiesClients() {
			o.ignoredClientAuth = prefix + "ssl.client.auth"
		}
		o.clientAuth.value = "none"
	}
	return o
}

func (o options) verifiesClients() bool { return o.clientAuth.isSet() && !o.clientAuth.is("none") }

// keySource names where the listener's certificate comes from.
func (o options) keySource() string {
	if o.chain.isSet() {
		return o.chain.key
	}
	return o.keyStore.String()
}

// trustSource names where the trusted certificates come from.
func (o options) trustSource() string {
	if o.trusted.isSet() {
		return o.trusted.key
	}
	return o.trustStore.String()
}

func (c *loaded) warnf(format string, args ...any) {
	c.warnings = append(c.warnings, fmt.Sprintf(format, args...))
}

func (c *loaded) setClientAuth(o options) error {
	switch {
	case !o.verifiesClients():
		if o.ignoredClientAuth != "" {
			c.warnf("ssl.client.auth does not apply to SASL_SSL listeners; set %s to ask for client certificates", o.ignoredClientAuth)
		}
		return nil
	case o.clientAuth.is("required"):
		c.config.ClientAuth = tls.RequireAnyClientCert
	case o.clientAuth.is("requested"):
		c.config.ClientAuth = tls.RequestClientCert
	default:
		return fmt.Errorf("%s is %.50q; valid values are required, requested and none", o.clientAuth.key, o.clientAuth.value)
	}
	c.config.VerifyConnection = c.verifyClient // crypto/tls also calls it for a resumed session
	if !o.trustStore.location.isSet() && !o.trusted.isSet() {
		prefix := strings.TrimSuffix(o.clientAuth.key, "ssl.client.auth")
		if o.trustStore.location.key != "ssl.truststore.location" { // the listener's empty value hides the plain key
			prefix = strings.TrimSuffix(o.trustStore.location.key, "ssl.truststore.location")
		}
		return fmt.Errorf("%s asks for client certificates, but there is no trust store to check them against; "+
			"name the authority that signs them with %[2]sssl.truststore.type=PEM and %[2]sssl.truststore.location=clients-ca.crt, "+
			"or set %[1]s=none", o.clientAuth.key, prefix)
	}
	return nil
}

func (c *loaded) setProtocols(o options) error {
	var versions []uint16
	for _, name := range o.protocols.list() {
		switch name {
		case "TLSv1.2":
			versions = append(versions, tls.VersionTLS12)
		case "TLSv1.3":
			versions = append(versions, tls.VersionTLS13)
		case "TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello": // Java also accepts these names and disables them
			c.warnf("%s: %s is insecure and stays off", o.protocols.key, name)
		default:
			return fmt.Errorf("%s: unknown protocol %.50q; valid values are TLSv1.2 and TLSv1.3", o.protocols.key, name)
		}
	}
	switch {
	case !o.protocols.isSet():
		c.config.MaxVersion = tls.VersionTLS13
	case len(versions) == 0:
		return fmt.Errorf("%s has no supported protocol; add TLSv1.2 or TLSv1.3", o.protocols.key)
	default:
		c.config.MinVersion, c.config.MaxVersion = slices.Min(versions), slices.Max(versions)
	}
	return nil
}

// setCipherSuites also turns off a protocol version for which no suite is listed, as Java does.
func (c *loaded) setCipherSuites(o options) error {
	if !o.cipherSuites.isSet() {
		return nil
	}
	known := slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites())
	forTLS13 := map[string]bool{}
	for _, name := range o.cipherSuites.list() {
		i := slices.IndexFunc(known, func(s *tls.CipherSuite) bool { return s.Name == name })
		switch {
		case i < 0 || strings.Contains(name, "_RC4_") || strings.Contains(name, "_3DES_"):
			c.warnf("%s: %.80q is not supported and stays off", o.cipherSuites.key, name)
		case slices.Contains(known[i].SupportedVersions, tls.VersionTLS13):
			forTLS13[name] = true
		default:
			c.config.CipherSuites = append(c.config.CipherSuites, known[i].ID)
		}
	}
	if len(c.config.CipherSuites) == 0 {
		c.config.MinVersion = tls.VersionTLS13
	}
	if len(forTLS13) == 0 {
		c.config.MaxVersion = tls.VersionTLS12
	}
	if c.config.MinVersion > c.config.MaxVersion {
		return fmt.Errorf("%s has no supported suite for the protocols in %s; remove the key to use the defaults", o.cipherSuites.key, o.protocols.key)
	}
	if c.config.MaxVersion == tls.VersionTLS13 && len(forTLS13) < 3 {
		c.warnf("%s cannot choose among the suites of TLS 1.3; AES-128-GCM, AES-256-GCM and ChaCha20-Poly1305 are all on", o.cipherSuites.key)
	}
	return nil
}
