// Package clientconfig turns the properties file of a Kafka client into options for franz-go. It
// reads the keys of Java's clients and of librdkafka.
//
// A security setting that cannot be applied is an error, so a mistake never falls back to
// plaintext. Any other key that could change a result takes effect or gets a warning. Messages
// name keys and never contain a password.
package clientconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"kaas/auth/expiry"
	"kaas/auth/tlsconfig"
	"kaas/meta/config"
)

// Config is what a properties file says. Its zero value means PLAINTEXT.
type Config struct {
	Bootstrap string         // bootstrap.servers; may be empty
	Protocol  string         // security.protocol, in upper case
	SASL      sasl.Mechanism // nil without a login
	// Warnings are for the user of any command.
	Warnings []string

	tls        *tlsconfig.Client
	issuerTLS  *tlsconfig.Client
	login      httpLogin
	path       string
	properties map[string]string
}

// Load reads a properties file. Without a path it returns the defaults.
func Load(path string) (Config, error) { return LoadWith(path, nil) }

// LoadWith is Load with properties that win over the file's.
func LoadWith(path string, overrides map[string]string) (c Config, err error) {
	c = Config{path: path, properties: map[string]string{}}
	if path != "" {
		if c.properties, err = config.ReadClientKeys(path, isUsed); err != nil {
			return Config{}, fmt.Errorf("--command-config: %w", err)
		}
	}
	if len(overrides) > 0 {
		c.path = strings.TrimPrefix(path+" with -X", " with ")
	}
	for other, key := range spellings { // an override also replaces the other spelling
		if _, given := overrides[key]; given {
			delete(c.properties, other)
		} else if _, given := overrides[other]; given {
			delete(c.properties, key)
		}
	}
	maps.Copy(c.properties, overrides)
	if err := c.parse(); err != nil {
		return Config{}, fmt.Errorf("%s: %w", c.path, err)
	}
	return c, nil
}

// Certificates returns those for the brokers and for the issuer of tokens.
func (c Config) Certificates() []expiry.Certificate {
	return slices.Concat(c.tls.Certificates(), c.issuerTLS.Certificates())
}

// RegistryProperties are those of the schema registry.
func (c Config) RegistryProperties() map[string]string {
	properties := maps.Clone(c.properties)
	maps.DeleteFunc(properties, func(key, _ string) bool { return !listed(registryKeys, key) })
	return properties
}

func (c *Config) warnf(format string, args ...any) {
	c.Warnings = append(c.Warnings, c.path+": "+fmt.Sprintf(format, args...))
}

func (c *Config) parse() (err error) {
	p := c.properties
	if c.Protocol = strings.ToUpper(cmp.Or(p["security.protocol"], "PLAINTEXT")); !isProtocol(c.Protocol) {
		return errors.New("security.protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
	}
	if err := c.checkKeys(); err != nil {
		return err
	}
	if err := translate(p); err != nil {
		return err
	}
	c.Bootstrap = p["bootstrap.servers"]
	if strings.HasSuffix(c.Protocol, "SSL") {
		if err := c.parseTLS(); err != nil {
			return err
		}
	} else {
		c.warnUnused("ssl.keystore.location", "ssl.keystore.key", "ssl.key.location", "ssl.truststore.location", "ssl.truststore.certificates")
	}
	if strings.HasPrefix(c.Protocol, "SASL") {
		c.SASL, err = c.mechanism()
	} else {
		c.warnUnused("sasl.jaas.config", "sasl.username", "sasl.oauthbearer.token.endpoint.url")
	}
	return err
}

// warnUnused names the stores and logins that the protocol leaves out.
func (c *Config) warnUnused(keys ...string) {
	if keys = slices.DeleteFunc(keys, func(key string) bool { return c.properties[key] == "" }); len(keys) > 0 {
		c.warnf("security.protocol=%s does not use %s", c.Protocol, strings.Join(keys, ", "))
	}
}

func (c *Config) parseTLS() (err error) {
	p := c.properties
	if !slices.Contains([]string{"", "SSL", "TLS", "TLSV1.2", "TLSV1.3"}, strings.ToUpper(p["ssl.protocol"])) {
		return errors.New("ssl.protocol must be TLS, TLSv1.2 or TLSv1.3")
	}
	if !slices.Contains([]string{"", "PKIX", "SUNPKIX", "SUNX509", "X509", "X.509"}, strings.ToUpper(p["ssl.trustmanager.algorithm"])) {
		return errors.New("ssl.trustmanager.algorithm must be PKIX or SunX509")
	}
	if class := p["ssl.engine.factory.class"]; class != "" && class != "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory" {
		return errors.New("ssl.engine.factory.class names a Java class that kaas cannot run; remove the key")
	}
	if verify := p["enable.ssl.certificate.verification"]; verify != "" && !strings.EqualFold(verify, "true") {
		return errors.New("enable.ssl.certificate.verification must be true; name the broker's authority in ssl.ca.location instead")
	}
	if c.tls, err = tlsconfig.NewClient(p); err != nil {
		return err
	}
	for _, warning := range c.tls.Warnings {
		c.warnf("%s", warning)
	}
	return nil
}

func isProtocol(name string) bool {
	return slices.Contains([]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, name)
}

// Seeds splits a list of brokers. As in Kafka, a name and "://" before an address mean nothing,
// but one that promises TLS does not get plaintext.
func (c Config) Seeds(list string) ([]string, error) {
	seeds := strings.Fields(strings.ReplaceAll(list, ",", " "))
	malformed := errors.New("--bootstrap and bootstrap.servers take host:port, or several separated by commas")
	for i, seed := range seeds {
		if scheme, address, ok := strings.Cut(seed, "://"); ok {
			if scheme = strings.ToUpper(scheme); (scheme == "SSL" || scheme == "SASL_SSL") && c.tls == nil {
				return nil, fmt.Errorf("the broker's address begins with %s://, but that does not turn on TLS; set security.protocol=%[1]s in --command-config", scheme)
			}
			seeds[i] = address
		}
		if seeds[i] == "" || strings.ContainsAny(seeds[i], "/@") {
			return nil, malformed
		}
		if _, port, err := net.SplitHostPort(seeds[i]); err == nil {
			if _, err := strconv.ParseUint(strings.TrimPrefix(port, "+"), 10, 16); err != nil {
				return nil, fmt.Errorf("the bootstrap address %s has an invalid port; write a number up to 65535", seeds[i])
			}
		}
	}
	if len(seeds) == 0 {
		return nil, malformed
	}
	return seeds, nil
}

// Dial opens a connection, with TLS if the file says so. It does not log in.
func (c Config) Dial(ctx context.Context, address string, timeout time.Duration) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: timeout}
	if c.tls == nil {
		return dialer.DialContext(ctx, "tcp", address)
	}
	return c.tls.Dial(ctx, dialer, address)
}

// Options are those that every client needs to connect and log in.
func (c Config) Options(dialTimeout time.Duration) []kgo.Opt {
	options := []kgo.Opt{kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
		return c.Dial(ctx, address, dialTimeout)
	})}
	if id := c.properties["client.id"]; id != "" {
		options = append(options, kgo.ClientID(id))
	}
	if c.SASL != nil {
		options = append(options, kgo.SASL(c.SASL))
	}
	return options
}
