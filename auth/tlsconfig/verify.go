package tlsconfig

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"time"

	"kaas/auth/expiry"
)

// tlsChainSignatures bounds the signatures that are checked for a peer whose chain crypto/x509
// has refused. Java follows chains of up to 10 certificates.
const tlsChainSignatures = 20

// trust is the content of a trust store. Its zero value trusts the system's authorities.
type trust struct {
	certificates []*x509.Certificate
	pool         *x509.CertPool
	authorities  *expiry.Authorities
}

func poolOf(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool
}

// verify checks the certificates of a peer and returns the chains to a trusted one. It takes the
// place of the check in crypto/tls, which refuses signatures that a JVM accepts.
func (t trust) verify(shown []*x509.Certificate, usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	options := x509.VerifyOptions{Roots: t.pool, Intermediates: poolOf(shown[1:]), KeyUsages: []x509.ExtKeyUsage{usage}}
	chains, err := shown[0].Verify(options)
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		if path := t.signedPath(shown); path != nil && (usage != x509.ExtKeyUsageServerAuth || !isPublicSHA1(path)) {
			chains, err = verifyPath(path, options)
		}
	}
	if err != nil {
		return nil, &tls.CertificateVerificationError{UnverifiedCertificates: shown, Err: err}
	}
	if t.pool == nil {
		expiry.VerifiedByEnvironment(chains)
	}
	t.authorities.Verified(chains)
	return chains, nil
}

// signedPath follows valid signatures from the peer's certificate to a trusted one. It returns nil
// if there is no such path.
func (t trust) signedPath(shown []*x509.Certificate) []*x509.Certificate {
	path, checks := []*x509.Certificate{shown[0]}, 0
	signedLast := func(issuer *x509.Certificate) bool {
		last := path[len(path)-1]
		if slices.Contains(path, issuer) || !namesIssuer(last, issuer) || time.Now().After(issuer.NotAfter) {
			return false
		}
		checks++
		return checks <= tlsChainSignatures && signedBy(last, issuer)
	}
	for {
		if i := slices.IndexFunc(t.certificates, signedLast); i >= 0 {
			return append(path, t.certificates[i])
		}
		i := slices.IndexFunc(shown, signedLast)
		if i < 0 {
			return nil
		}
		path = append(path, shown[i])
	}
}

// isPublicSHA1 reports whether a path has SHA-1 below one of the system's authorities. A JVM
// refuses that of a server.
func isPublicSHA1(path []*x509.Certificate) bool {
	last := len(path) - 1
	if !slices.ContainsFunc(path[:last], func(c *x509.Certificate) bool {
		return c.SignatureAlgorithm == x509.SHA1WithRSA || c.SignatureAlgorithm == x509.ECDSAWithSHA1
	}) {
		return false
	}
	_, err := path[last].Verify(x509.VerifyOptions{KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return err == nil
}

// verifyPath applies every rule of crypto/x509 to a path whose signatures are already checked:
// times, basic constraints, key usages, name constraints and policies. That package has no option
// to leave out signatures, so it gets copies that are signed with a key made for this call.
func verifyPath(path []*x509.Certificate, options x509.VerifyOptions) ([][]*x509.Certificate, error) {
	copies := make([]*x509.Certificate, len(path))
	for i, c := range path {
		copies[i] = new(*c)
		if i == 0 {
			continue
		}
		public, private, err := ed25519.GenerateKey(nil)
		if err != nil {
			return nil, err
		}
		issuer, child := copies[i], copies[i-1]
		issuer.PublicKeyAlgorithm, issuer.PublicKey = x509.Ed25519, public
		child.SignatureAlgorithm, child.Signature = x509.PureEd25519, ed25519.Sign(private, child.RawTBSCertificate)
		child.RawIssuer = issuer.RawSubject
	}
	last := len(copies) - 1
	options.Roots, options.Intermediates = poolOf(copies[last:]), poolOf(copies[1:last])
	if _, err := copies[0].Verify(options); err != nil {
		return nil, err
	}
	return [][]*x509.Certificate{path}, nil
}

// namesIssuer compares names as Java does, without regard to case and to the types of strings.
func namesIssuer(c, issuer *x509.Certificate) bool {
	if bytes.Equal(c.RawIssuer, issuer.RawSubject) {
		return true
	}
	a, b := c.Issuer.Names, issuer.Subject.Names
	if len(a) == 0 || len(a) != len(b) {
		return false
	}
	for i := range a {
		x, isText := a[i].Value.(string)
		y, _ := b[i].Value.(string)
		if !isText || !a[i].Type.Equal(b[i].Type) || !strings.EqualFold(x, y) {
			return false
		}
	}
	return true
}

const oidPSS, oidMGF1 = "1.2.840.113549.1.1.10", "1.2.840.113549.1.1.8"

// signedBy also accepts RSASSA-PSS with any salt length, and SHA-1 in the other schemes. MD5 stays
// refused.
func signedBy(c, issuer *x509.Certificate) bool {
	key, isRSA := rsaKeyOf(issuer)
	if isRSA && key.N.BitLen() > 2*8192 { // the peer chooses the size, and so the cost
		return false
	}
	certificate, err := parseBER(c.Raw)
	if err != nil {
		return false
	}
	algorithm := certificate.at(1)
	if algorithm.at(0).oid() != oidPSS {
		return issuer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
	}
	hash, maskHash, saltBytes := crypto.SHA1, crypto.SHA1, 20 // the defaults of RFC 4055
	for _, field := range algorithm.at(1).children {
		switch value := field.at(0); {
		case field.tag == tagContext:
			hash = digests[value.at(0).oid()]
		case field.tag == tagContext+1 && value.at(0).oid() == oidMGF1:
			maskHash = digests[value.at(1, 0).oid()]
		case field.tag == tagContext+2:
			saltBytes = value.integer()
		case field.tag != tagContext+3 || value.integer() != 1:
			return false
		}
	}
	if !isRSA || hash == 0 || hash == crypto.MD5 || hash == crypto.SHA1 || hash != maskHash || saltBytes < 0 {
		return false
	}
	return rsa.VerifyPSS(key, hash, digest(hash, c.RawTBSCertificate), c.Signature, &rsa.PSSOptions{SaltLength: saltBytes}) == nil
}

// rsaKeyOf also returns a key that is restricted to RSASSA-PSS, which crypto/x509 leaves out.
func rsaKeyOf(c *x509.Certificate) (*rsa.PublicKey, bool) {
	if key, ok := c.PublicKey.(*rsa.PublicKey); ok {
		return key, true
	}
	info, err := parseBER(c.RawSubjectPublicKeyInfo)
	if err != nil || info.at(0, 0).oid() != oidPSS || len(info.at(1).content) == 0 {
		return nil, false
	}
	key, err := x509.ParsePKCS1PublicKey(info.at(1).content[1:])
	return key, err == nil
}

// verifyHost compares the common name if the certificate has no DNS names, as Java does (RFC 2818,
// section 3.1). An address must be among the alternative names.
func verifyHost(chains [][]*x509.Certificate, host string) error {
	leaf := chains[0][0]
	// The constraints of an authority have not been applied to the common name.
	constrained := slices.ContainsFunc(slices.Concat(chains...), func(c *x509.Certificate) bool {
		return len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains) > 0
	})
	if len(leaf.DNSNames) == 0 && leaf.Subject.CommonName != "" && !constrained {
		leaf = &x509.Certificate{DNSNames: []string{leaf.Subject.CommonName}, IPAddresses: leaf.IPAddresses}
	}
	return leaf.VerifyHostname(host)
}
