package clientconfig

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Advice words the failures of a connection for one user of a client file.
type Advice struct {
	// File is what the user knows the file as, such as its flag.
	File string
	// Protocol is Config.Protocol.
	Protocol string
	// Unreachable says what to do if nothing accepts the connection.
	Unreachable string
}

// Explain says why a first request has failed, and what to do.
func (a Advice) Explain(err error) string {
	mismatch := fmt.Sprintf("check that it is a Kafka listener with security.protocol=%s, or set another in %s",
		a.Protocol, a.File)
	// A proxy accepts connections for a broker that is down, and then closes them or stays silent.
	downOrMismatch := mismatch + "; behind a proxy, also check that the broker runs"
	code, _ := errors.AsType[*kerr.Error](err)
	operation, _ := errors.AsType[*net.OpError](err)
	_, wrongName := errors.AsType[x509.HostnameError](err)
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	_, unknownAuthority := errors.AsType[x509.UnknownAuthorityError](err)
	invalid, _ := errors.AsType[x509.CertificateInvalidError](err)
	switch {
	case errors.Is(err, context.Canceled):
		return "interrupted"
	case errors.Is(err, ErrToken), errors.Is(err, ErrAWSCredentials):
		return err.Error()
	case code == kerr.SaslAuthenticationFailed:
		return "the login was refused (SASL_AUTHENTICATION_FAILED); check sasl.mechanism and the credentials in " + a.File
	case code == kerr.UnsupportedSaslMechanism:
		return "the listener does not offer this sasl.mechanism (UNSUPPORTED_SASL_MECHANISM); choose another in " + a.File
	case code == kerr.IllegalSaslState:
		return "the listener takes no SASL login (ILLEGAL_SASL_STATE); " + mismatch
	case code != nil:
		return code.Message + "; " + mismatch
	case wrongName:
		return err.Error() + "; connect by a name that the broker's certificate has"
	case invalid.Reason == x509.Expired:
		return err.Error() + "; renew that certificate, or correct this machine's clock"
	case unverified, unknownAuthority:
		return err.Error() + "; check ssl.truststore.location in " + a.File
	case operation != nil && operation.Op == "remote error":
		return err.Error() + "; check ssl.keystore.location and ssl.enabled.protocols in " + a.File
	case operation != nil && operation.Op == "dial":
		return operation.Err.Error() + "; " + a.Unreachable
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "no answer; " + downOrMismatch
	}
	return "the broker closed the connection or sent an unexpected answer; " + downOrMismatch +
		" (" + err.Error() + ")"
}
