package tlsconfig

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"

	"kaas/auth/expiry"
)

const identificationKey = "ssl.endpoint.identification.algorithm"

// clientSettings are a client's properties, which have no listener prefix.
type clientSettings map[string]string

func (s clientSettings) Get(key string) string { return s[key] }
func (clientSettings) Overrides(string) bool   { return false }

// Client is the TLS configuration of a client.
type Client struct {
	// Warnings name what was left out of the stores and settings.
	Warnings  []string
	config    *tls.Config
	chains    []expiry.Certificate
	trust     trust
	checkHost bool
}

// NewClient reads Kafka's ssl.* properties. Besides those, the files ssl.key.location and
// ssl.certificate.location of librdkafka can take the place of a key store.
func NewClient(properties map[string]string) (*Client, error) {
	o := readOptions("", "SSL", clientSettings(properties))
	f := files{keyStore: readStore(o.keyStore, "tls.key", "tls.crt"), trustStore: readStore(o.trustStore, "ca.crt")}
	for name, text := range map[string]*setting{"ssl.key.location": &o.key, "ssl.certificate.location": &o.chain} {
		if path := properties[name]; path != "" {
			read := readStore(store{location: setting{name, path}})
			if read.failure != "" {
				return nil, errors.New(read.failure)
			}
			*text = setting{name, string(read.data)}
		}
	}
	c := &loaded{config: &tls.Config{MinVersion: tls.VersionTLS12}}
	if err := c.loadTrustStore(o, f); err != nil {
		return nil, err
	}
	if o.keyStore.location.isSet() || o.key.isSet() || o.chain.isSet() {
		if err := c.loadKeyStore(o, f); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(c.setProtocols(o), c.setCipherSuites(o)); err != nil {
		return nil, err
	}
	algorithm, set := properties[identificationKey]
	if algorithm != "" && !strings.EqualFold(algorithm, "https") {
		return nil, errors.New(identificationKey + " must be https or empty")
	}
	c.describeStores()
	return &Client{Warnings: c.warnings, config: c.config, chains: c.chains, trust: c.trust, checkHost: !set || algorithm != ""}, nil
}

// NewHTTPSClient reads the ssl.* options of a JAAS line, which hold for the issuer of tokens.
// As in Java, the host name is always checked.
func NewHTTPSClient(options map[string]string) (*Client, error) {
	c, err := NewClient(options)
	if err == nil {
		c.checkHost = true
	}
	return c, err
}

// For returns the configuration for connections to a host.
func (c *Client) For(host string) *tls.Config {
	config := c.config.Clone()
	config.InsecureSkipVerify = true // VerifyConnection checks the chain and the name
	config.VerifyConnection = func(state tls.ConnectionState) error {
		chains, err := c.trust.verify(state.PeerCertificates, x509.ExtKeyUsageServerAuth)
		if err != nil || !c.checkHost {
			return err
		}
		// ServerName is empty for an address. It differs from host for an HTTPS proxy.
		return verifyHost(chains, cmp.Or(state.ServerName, host))
	}
	return config
}

// Dial connects to host:port and completes the handshake.
func (c *Client) Dial(ctx context.Context, dialer *net.Dialer, address string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	return (&tls.Dialer{NetDialer: dialer, Config: c.For(host)}).DialContext(ctx, "tcp", address)
}
