// Package expiry reports when the certificates that a process holds expire, in the log and as
// metrics. Each holder describes its stores as a list of Certificate, and a Monitor polls the lists.
package expiry

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/limits"
)

// Store says what a certificate is held for.
type Store string

// The stores.
const (
	KeyStore   Store = "key"   // the holder shows it to its peers
	TrustStore Store = "trust" // the holder verifies its peers with it
)

// Certificate is what a Monitor needs to know of one.
type Certificate struct {
	Store               Store
	Subject             string
	NotBefore, NotAfter time.Time
}

// Describe summarizes a certificate.
func Describe(store Store, c *x509.Certificate) Certificate {
	subject := c.Subject.String()
	if subject == "" && len(c.DNSNames) > 0 { // as cert-manager issues them
		subject = c.DNSNames[0]
	}
	return Certificate{store, fmt.Sprintf("%.200s", subject), c.NotBefore, c.NotAfter}
}

// Authorities are the certificates of a trust store, and which of them are in use. A nil pointer
// is an empty store. It is safe for concurrent use.
//
// All certificates of a small store count, because somebody chose each of them. A larger store is
// a bundle of public authorities, of which some have always expired. There, only those count that
// have verified a peer, or issued the holder's own certificate.
type Authorities struct {
	byHash map[[sha256.Size]byte]*authority
}

type authority struct {
	Certificate
	used atomic.Bool
}

// NewAuthorities leaves out a certificate whose renewal, with the same name and key, is there too.
func NewAuthorities(certificates []*x509.Certificate) *Authorities {
	latest := map[[2]string]*x509.Certificate{}
	for _, c := range certificates {
		identity := [2]string{string(c.RawSubject), string(c.RawSubjectPublicKeyInfo)}
		if other := latest[identity]; other == nil || c.NotAfter.After(other.NotAfter) {
			latest[identity] = c
		}
	}
	a := &Authorities{byHash: make(map[[sha256.Size]byte]*authority, len(latest))}
	for _, c := range latest {
		a.byHash[sha256.Sum256(c.Raw)] = &authority{Certificate: Describe(TrustStore, c)}
	}
	return a
}

// Use notes that something depends on a certificate, if the store has it.
func (a *Authorities) Use(c *x509.Certificate) {
	if a == nil {
		return
	}
	if found := a.byHash[sha256.Sum256(c.Raw)]; found != nil && !found.used.Load() {
		found.used.Store(true)
	}
}

// Verified notes the chains of a peer. Of several roots, it depends on the one that lasts longest.
func (a *Authorities) Verified(chains [][]*x509.Certificate) {
	if a == nil || len(chains) == 0 {
		return
	}
	best := slices.MaxFunc(chains, func(x, y []*x509.Certificate) int {
		return x[len(x)-1].NotAfter.Compare(y[len(y)-1].NotAfter)
	})
	a.Use(best[len(best)-1])
}

// Inherit takes over what the previous version of the store knows about use.
func (a *Authorities) Inherit(previous *Authorities) {
	if a == nil || previous == nil {
		return
	}
	for hash, old := range previous.byHash {
		if kept := a.byHash[hash]; kept != nil && old.used.Load() {
			kept.used.Store(true)
		}
	}
}

// Certificates returns those that count, in no order.
func (a *Authorities) Certificates() []Certificate {
	if a == nil {
		return nil
	}
	var counted []Certificate
	for _, entry := range a.byHash {
		if len(a.byHash) <= limits.CertificatesPerStore || entry.used.Load() {
			counted = append(counted, entry.Certificate)
		}
	}
	return counted
}

// ReadPEM returns the certificates in data or, if that is empty, in a file. It skips what it cannot
// read, because the library that uses the file reports that.
func ReadPEM(data []byte, path string) []*x509.Certificate {
	if len(data) == 0 {
		info, err := os.Stat(path)
		if err != nil || !info.Mode().IsRegular() || info.Size() > limits.TLSFileBytes {
			return nil
		}
		if data, err = os.ReadFile(filepath.Clean(path)); err != nil {
			return nil
		}
	}
	var certificates []*x509.Certificate
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			certificates = append(certificates, c)
		}
	}
	return certificates
}

// environment has the trust stores that variables name, by variable. Go and the AWS SDK do not
// follow changes of these files, so they are read once here too.
var environment = sync.OnceValue(func() map[string]*Authorities {
	stores := map[string]*Authorities{}
	// Both often name the system's bundle, which takes a megabyte to parse.
	byPath := map[string]*Authorities{}
	for _, variable := range []string{"SSL_CERT_FILE", "AWS_CA_BUNDLE"} {
		path := os.Getenv(variable)
		if path == "" {
			continue
		}
		if byPath[path] == nil {
			byPath[path] = NewAuthorities(ReadPEM(nil, path))
		}
		stores[variable] = byPath[path]
	}
	return stores
})

// VerifiedByEnvironment notes the chains of a server that a client without a trust store of its own
// has accepted.
func VerifiedByEnvironment(chains [][]*x509.Certificate) {
	for _, store := range environment() {
		store.Verified(chains)
	}
}

// NoteConnection is VerifiedByEnvironment as a tls.Config's VerifyConnection. It refuses nothing.
func NoteConnection(state tls.ConnectionState) error {
	VerifiedByEnvironment(state.VerifiedChains)
	return nil
}
