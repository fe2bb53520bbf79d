package tlsconfig

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

func openKeyStore(o options, f files) (*contents, error) {
	s := o.keyStore
	switch inline := o.key.isSet() || o.chain.isSet(); {
	case !inline && !s.location.isSet():
		return nil, fmt.Errorf("TLS needs a certificate; set %s, or %s and %s", s.location.key, o.key.key, o.chain.key)
	case !inline:
		return s.open(f.keyStore)
	case !o.key.isSet() || !o.chain.isSet():
		return nil, fmt.Errorf("only one of %s and %s is set; set both", o.key.key, o.chain.key)
	case o.key.value == o.chain.value: // one text with both
		return s.openInline(o.key)
	}
	return s.openInline(setting{o.key.key + " with " + o.chain.key, o.key.value + "\n" + o.chain.value})
}

// loadKeyStore takes every key that can serve. Those whose certificates are valid come first.
func (c *loaded) loadKeyStore(o options, f files) error {
	in, err := openKeyStore(o, f)
	source := o.keySource()
	switch {
	case err != nil:
		return err
	case in.isPEM && len(in.keys) != 1:
		return fmt.Errorf("%s: there are %d private keys; a PEM key store holds one, with its certificate chain", source, len(in.keys))
	case len(in.keys) == 0:
		return fmt.Errorf("%s: there is no private key; a key store must hold one private key or more, so this may be the trust store", source)
	}
	storePassword := o.keyStore.password
	if in.isPEM {
		storePassword = setting{}
	}
	var loose []*x509.Certificate
	for _, e := range in.certificates {
		loose = append(loose, outline(e.der))
	}
	var firstErr error
	var valid, invalid []tls.Certificate
	for i, e := range in.keys {
		pair, err := in.keyPair(e, loose, o.keyPassword, storePassword)
		switch now := time.Now(); {
		case err != nil:
			firstErr = cmp.Or(firstErr, fmt.Errorf("%s: %s: %w", source, e.name("key", i), err))
			c.warnf("%s: %s is not used: %v", source, e.name("key", i), err)
		case now.Before(pair.Leaf.NotBefore) || now.After(pair.Leaf.NotAfter):
			invalid = append(invalid, pair)
		default:
			valid = append(valid, pair)
		}
	}
	if c.config.Certificates = valid; len(valid) == 0 {
		c.config.Certificates = invalid
	} else {
		for _, pair := range invalid {
			c.warnf("%s: the certificate of %.200q is expired or not yet valid, and is not used", source, pair.Leaf.Subject)
		}
	}
	if len(c.config.Certificates) == 0 {
		return firstErr
	}
	c.warnUnused(source, in, slices.Concat(valid, invalid))
	return nil
}

// warnUnused names the certificates that are neither in a key's chain nor entries of their own.
func (c *loaded) warnUnused(source string, in *contents, pairs []tls.Certificate) {
	sent := map[string]bool{}
	for _, pair := range pairs {
		for _, der := range pair.Certificate {
			sent[string(der)] = true
		}
	}
	for i, e := range in.certificates {
		if !sent[string(e.der)] && (in.isPEM || !e.trusted) {
			c.warnf("%s: %s (%.200q) is not in the chain of a key, and is not sent", source, e.name("certificate", i), outline(e.der).Subject)
		}
	}
	for i, key := range in.keys {
		if len(key.chain) > 0 && sent[string(key.chain[0])] && slices.ContainsFunc(key.chain, func(der []byte) bool { return !sent[string(der)] }) {
			c.warnf("%s: the chain of %s has a certificate that is not one of its issuers, and is not sent", source, key.name("key", i))
		}
	}
	for _, other := range in.ignored {
		c.warnf("%s: %s is ignored", source, other)
	}
}

// keyPair decrypts a key, and finds its certificate and the issuers in whatever order they are.
func (c *contents) keyPair(e entry, loose []*x509.Certificate, keyPassword, storePassword setting) (pair tls.Certificate, err error) {
	switch {
	case e.traditional != nil:
		pair.PrivateKey, err = decryptTraditional(e.traditional, keyPassword)
	case e.encrypted:
		pair.PrivateKey, err = c.privateKey(e.der, keyPassword, storePassword)
	default:
		pair.PrivateKey, err = parsePrivateKey(e.der)
	}
	if err != nil {
		return pair, err
	}
	public := publicKey(pair.PrivateKey)
	if public == nil {
		return pair, errKeyKind
	}
	var rest []*x509.Certificate
	for _, der := range e.chain {
		rest = append(rest, outline(der))
	}
	rest = append(rest, loose...)
	i := slices.IndexFunc(rest, func(c *x509.Certificate) bool { return public.Equal(c.PublicKey) })
	if i < 0 {
		return pair, errors.New("no certificate matches the private key; add the certificate that was issued for it")
	}
	for pair.Leaf = rest[i]; i >= 0; {
		last := rest[i]
		pair.Certificate = append(pair.Certificate, last.Raw)
		if bytes.Equal(last.RawIssuer, last.RawSubject) && issued(last, last) {
			break
		}
		rest = slices.DeleteFunc(rest, last.Equal)
		// A bundle may hold an authority's expired certificate beside its renewed one.
		if i = slices.IndexFunc(rest, func(c *x509.Certificate) bool { return issued(c, last) && time.Now().Before(c.NotAfter) }); i < 0 {
			i = slices.IndexFunc(rest, func(c *x509.Certificate) bool { return issued(c, last) })
		}
	}
	return pair, nil
}

// publicKey returns nil for a key that crypto/tls cannot sign with.
func publicKey(private any) interface{ Equal(crypto.PublicKey) bool } {
	signer, ok := private.(crypto.Signer)
	if !ok {
		return nil
	}
	if key, ok := private.(*ecdsa.PrivateKey); ok && key.Params().BitSize < 256 {
		return nil
	}
	if key, ok := private.(*rsa.PrivateKey); ok && key.N.BitLen() < 1024 {
		return nil
	}
	public, _ := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	return public
}

// issued compares names and key ids. Checking the signature is the peer's job.
func issued(issuer, c *x509.Certificate) bool {
	return namesIssuer(c, issuer) &&
		(issuer.SubjectKeyId == nil || c.AuthorityKeyId == nil || bytes.Equal(issuer.SubjectKeyId, c.AuthorityKeyId))
}

// outline parses a certificate that is only sent to peers. Java reads some that crypto/x509
// refuses, so of those it returns the names, the times and the key, as far as they can be read.
func outline(der []byte) *x509.Certificate {
	if c, err := x509.ParseCertificate(der); err == nil {
		return c
	}
	c := &x509.Certificate{Raw: der}
	whole, err := parseBER(der)
	if err != nil {
		return c
	}
	fields := whole.at(0)
	if fields.at(0).tag == tagContext { // the version
		fields.children = fields.children[1:]
	}
	var validity struct{ NotBefore, NotAfter time.Time }
	key, keyErr := x509.ParsePKIXPublicKey(fields.at(5).raw)
	if _, err := asn1.Unmarshal(fields.at(3).raw, &validity); err == nil && keyErr == nil {
		c.PublicKey = key
	}
	c.RawIssuer, c.RawSubject, c.NotBefore, c.NotAfter = fields.at(2).raw, fields.at(4).raw, validity.NotBefore, validity.NotAfter
	for _, part := range fields.at(4).children {
		if part.at(0, 0).oid() == "2.5.4.3" {
			c.Subject.CommonName = string(part.at(0, 1).content)
		}
	}
	return c
}

func allows(c *x509.Certificate, usage x509.ExtKeyUsage) bool {
	return len(c.ExtKeyUsage) == 0 || slices.Contains(c.ExtKeyUsage, usage) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// checkServing warns of a listener's certificate that clients will refuse.
func (c *loaded) checkServing(o options) {
	leaf := c.leaf()
	if time.Now().Before(leaf.NotBefore) {
		c.warnf("%s: the certificate is not valid before %s, so clients refuse it until then", o.keySource(), leaf.NotBefore.UTC().Format(time.RFC3339))
	}
	if _, err := x509.ParseCertificate(leaf.Raw); err != nil {
		c.warnf("%s: the certificate is malformed (%v), so some clients refuse it; have it issued again", o.keySource(), err)
	}
	serves := func(pair tls.Certificate) bool { return allows(pair.Leaf, x509.ExtKeyUsageServerAuth) }
	// A store may also hold the key that the broker had as a client.
	if slices.ContainsFunc(c.config.Certificates, serves) {
		c.config.Certificates = slices.DeleteFunc(c.config.Certificates, func(pair tls.Certificate) bool {
			if !serves(pair) {
				c.warnf("%s: the certificate of %.200q lacks the extended key usage serverAuth, and is not used", o.keySource(), pair.Leaf.Subject)
			}
			return !serves(pair)
		})
	} else {
		c.warnf("%s: the certificate lacks the extended key usage serverAuth, so clients refuse it; have it issued for a server", o.keySource())
	}
	fits := func(pair tls.Certificate) bool {
		_, isRSA := pair.PrivateKey.(*rsa.PrivateKey)
		return slices.ContainsFunc(c.config.CipherSuites, func(id uint16) bool { return strings.Contains(tls.CipherSuiteName(id), "_RSA_") == isRSA })
	}
	if len(c.config.CipherSuites) > 0 && !slices.ContainsFunc(c.config.Certificates, fits) {
		c.warnf("%s has no suite for the kind of key in %s, so every client of TLS 1.2 is refused", o.cipherSuites.key, o.keySource())
	}
}
