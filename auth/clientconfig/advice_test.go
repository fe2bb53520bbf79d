package clientconfig

import (
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"
)

func TestAdviceOnCertificates(t *testing.T) {
	for want, cause := range map[string]error{
		"renew":                   x509.CertificateInvalidError{Reason: x509.Expired},
		"ssl.truststore.location": x509.UnknownAuthorityError{},
	} {
		if got := (Advice{}).Explain(&tls.CertificateVerificationError{Err: cause}); !strings.Contains(got, want) {
			t.Errorf("the advice is %q, want %q", got, want)
		}
	}
}
