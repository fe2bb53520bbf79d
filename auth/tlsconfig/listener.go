// Package tlsconfig makes a listener's TLS configuration from Kafka's ssl.* keys, follows rotated
// key stores and trust stores, and maps client certificates to principals.
//
// Errors and log lines name keys and files. They never contain a password or a private key.
package tlsconfig

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"kaas/auth/expiry"
)

// tlsFilePoll is how often the stores are read again. Polling also sees replaced symbolic
// links and network file systems, which inotify misses.
const tlsFilePoll = time.Second

// Anonymous is the principal of a client that showed no certificate.
const Anonymous = "ANONYMOUS"

// Listener is the TLS configuration of one listener. It is safe for concurrent use.
type Listener struct {
	name     string
	protocol string
	logger   *slog.Logger
	config   *tls.Config
	current  atomic.Pointer[loaded]

	// mu serializes reloads. Handshakes do not take it.
	mu sync.Mutex
	// +checklocks:mu
	wanted options
	// tried is the input of the last load, so that a bad file is reported once.
	// +checklocks:mu
	tried input
}

// input is everything that a configuration is made from.
type input struct {
	options options
	files   files
}

func readInput(o options) input { return input{options: o, files: readFiles(o)} }

func (in input) equal(other input) bool { return reflect.DeepEqual(in, other) }

// loaded is a working configuration. It is immutable.
type loaded struct {
	config   *tls.Config
	chains   []expiry.Certificate
	trust    trust
	rules    Rules
	warnings []string
}

func (c *loaded) leaf() *x509.Certificate { return c.config.Certificates[0].Leaf }

// verifyClient refuses a handshake with a certificate that is not trusted. So the PeerCertificates
// of a connection are verified, although its VerifiedChains are empty.
func (c *loaded) verifyClient(state tls.ConnectionState) error {
	if len(state.PeerCertificates) == 0 {
		return nil // ClientAuth says whether one is required
	}
	_, err := c.trust.verify(state.PeerCertificates, x509.ExtKeyUsageClientAuth)
	return err
}

// New reads the stores of the listener with that name and security protocol.
func New(name, protocol string, settings Settings, logger *slog.Logger) (*Listener, error) {
	in := readInput(readOptions(name, protocol, settings))
	first, err := load(in)
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", name, err)
	}
	l := &Listener{name: name, protocol: protocol, logger: logger.With(slog.String("listener", name)), wanted: in.options, tried: in}
	if err := checkExpiry(in.options, first); err != nil {
		// As in Kafka, this does not stop the start: other listeners work, and the file can be replaced.
		first.warnings = append(first.warnings, err.Error())
	}
	l.config = &tls.Config{
		MinVersion:         tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return l.current.Load().config, nil },
	}
	l.use(first)
	return l, nil
}

// Config returns a configuration whose handshakes always use the latest stores.
func (l *Listener) Config() *tls.Config { return l.config }

// Principal returns the user name of a connection whose handshake is complete, without "User:".
func (l *Listener) Principal(state *tls.ConnectionState) (string, error) {
	if state == nil || len(state.PeerCertificates) == 0 {
		return Anonymous, nil
	}
	subject, err := distinguishedName(state.PeerCertificates[0].RawSubject)
	if err != nil {
		return "", fmt.Errorf("the subject of the client certificate is malformed: %w", err)
	}
	return l.current.Load().rules.Apply(subject)
}

// Check reports whether Update would accept the settings. It reads files. Unchanged settings
// always pass, so that a damaged file does not block changes of other keys.
func (l *Listener) Check(settings Settings) error {
	o := readOptions(l.name, l.protocol, settings)
	l.mu.Lock()
	unchanged := reflect.DeepEqual(o, l.wanted)
	l.mu.Unlock()
	if unchanged {
		return nil
	}
	if _, err := l.loadNext(readInput(o)); err != nil {
		return fmt.Errorf("listener %s: %w", l.name, err)
	}
	return nil
}

// Update applies new settings to new connections. If they do not work, it logs that and keeps the
// previous configuration until they do.
func (l *Listener) Update(settings Settings) {
	l.mu.Lock()
	l.wanted = readOptions(l.name, l.protocol, settings)
	l.mu.Unlock()
	l.reload()
}

// Watch picks up changed files until ctx ends.
func (l *Listener) Watch(ctx context.Context) {
	ticker := time.NewTicker(tlsFilePoll)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			l.reload()
		}
	}
}

func (l *Listener) reload() {
	l.mu.Lock()
	defer l.mu.Unlock()
	in := readInput(l.wanted)
	if in.equal(l.tried) {
		return
	}
	next, err := l.loadNext(in)
	if err != nil && !in.equal(readInput(l.wanted)) {
		return // the files are being replaced; the next poll sees the result
	}
	l.tried = in
	if err != nil {
		l.logger.Error("the new TLS configuration is not usable; the previous one stays in use", slog.Any("error", err))
		return
	}
	next.trust.authorities.Inherit(l.current.Load().trust.authorities)
	l.use(next)
	l.logger.Info("reloaded the TLS configuration",
		slog.String("subject", next.leaf().Subject.String()), slog.Time("notAfter", next.leaf().NotAfter))
}

// loadNext loads a replacement. It refuses an expired certificate, unless that is already in use.
func (l *Listener) loadNext(in input) (*loaded, error) {
	next, err := load(in)
	if err != nil || next.leaf().Equal(l.current.Load().leaf()) {
		return next, err
	}
	return next, checkExpiry(in.options, next)
}

func (l *Listener) use(next *loaded) {
	l.current.Store(next)
	for _, warning := range next.warnings {
		l.logger.Warn("check the TLS configuration", slog.String("reason", warning))
	}
}

func checkExpiry(o options, c *loaded) error {
	if end := c.leaf().NotAfter; time.Now().After(end) {
		return fmt.Errorf("%s: the certificate expired on %s, so clients refuse it; renew it", o.keySource(), end.UTC().Format(time.RFC3339))
	}
	return nil
}

func load(in input) (*loaded, error) {
	o := in.options
	// Small first records help browsers render early. Here they only cost system calls.
	c := &loaded{config: &tls.Config{MinVersion: tls.VersionTLS12, DynamicRecordSizingDisabled: true}}
	if err := c.setProtocols(o); err != nil {
		return nil, err
	}
	if err := c.setCipherSuites(o); err != nil {
		return nil, err
	}
	if err := c.setClientAuth(o); err != nil {
		return nil, err
	}
	var err error
	if c.rules, err = ParseRules(o.mappingRules.value); err != nil {
		return nil, fmt.Errorf("%s: %w", o.mappingRules.key, err)
	}
	if err := c.loadKeyStore(o, in.files); err != nil {
		return nil, err
	}
	c.checkServing(o)
	if o.verifiesClients() {
		if err := c.loadTrustStore(o, in.files); err != nil {
			return nil, err
		}
		c.checkAuthorities(o)
		c.config.ClientCAs = c.trust.pool // clients choose their certificate by these names
	}
	c.describeStores()
	return c, nil
}
