package tlsconfig

import (
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"kaas/auth/expiry"
)

// loadTrustStore takes what Java trusts: the certificate entries, and each key's own certificate.
// Without a trust store, a client trusts the system's authorities. A listener must have one.
func (c *loaded) loadTrustStore(o options, f files) (err error) {
	var in *contents
	switch {
	case o.trusted.isSet():
		in, err = o.trustStore.openInline(o.trusted)
	case o.trustStore.location.isSet():
		in, err = o.trustStore.open(f.trustStore)
	default:
		return nil
	}
	if err != nil {
		return err
	}
	source, entries := o.trustSource(), slices.Clone(in.certificates)
	for _, key := range in.keys {
		if len(key.chain) > 0 {
			entries = append(entries, entry{alias: key.alias, der: key.chain[0], trusted: true})
		}
	}
	trusted := map[string]bool{}
	for _, e := range entries {
		trusted[string(e.der)] = trusted[string(e.der)] || e.trusted
	}
	var leftOut []string
	for i, e := range entries {
		certificate, err := x509.ParseCertificate(e.der)
		reason := ""
		switch {
		case !trusted[string(e.der)]:
			reason = "it is not marked as trusted; add it with keytool -importcert, or use a PEM file"
		case err != nil:
			reason = err.Error() + "; replace or delete it"
		case len(certificate.UnhandledCriticalExtensions) > 0:
			reason = fmt.Sprintf("its critical extension %v is unknown; replace or delete it", certificate.UnhandledCriticalExtensions[0])
		case e.trusted:
			c.trust.certificates = append(c.trust.certificates, certificate)
		}
		if reason != "" {
			leftOut = append(leftOut, fmt.Sprintf("%s (%.200q) is left out: %s", e.name("certificate", i), outline(e.der).Subject, reason))
		}
	}
	for _, other := range in.ignored {
		leftOut = append(leftOut, other+" is ignored")
	}
	if len(c.trust.certificates) == 0 {
		leftOut = append(leftOut, "add that of the authority that signs the certificates of peers")
		return fmt.Errorf("%s: there is no certificate to trust; %s", source, leftOut[0])
	}
	for _, text := range leftOut {
		c.warnf("%s: %s", source, text)
	}
	c.trust.pool = poolOf(c.trust.certificates)
	c.trust.authorities = expiry.NewAuthorities(c.trust.certificates)
	return nil
}

// checkAuthorities warns of a listener's trust store that refuses clients which it seems to admit.
func (c *loaded) checkAuthorities(o options) {
	var outdated []*x509.Certificate
	authorities, now := 0, time.Now()
	for _, certificate := range c.trust.certificates {
		switch {
		case now.Before(certificate.NotBefore) || now.After(certificate.NotAfter):
			outdated = append(outdated, certificate)
		case !allows(certificate, x509.ExtKeyUsageClientAuth):
		case (certificate.IsCA || certificate.Version < 3) && (certificate.KeyUsage == 0 || certificate.KeyUsage&x509.KeyUsageCertSign != 0):
			authorities++
		}
	}
	if len(outdated) > 0 {
		c.warnf("%s: %d of %d certificates are expired or not yet valid, such as that of %.200q; their clients are refused",
			o.trustSource(), len(outdated), len(c.trust.certificates), outdated[0].Subject)
	}
	if authorities == 0 && len(c.trust.certificates) > 0 {
		c.warnf("%s: there is no valid certificate of an authority for clients, so every client is refused unless its own certificate is in the store; add the authority that signs client certificates",
			o.trustSource())
	}
}
