package httpstore

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"kaas/internal/objstore"
)

// SetupError returns an objstore.ErrSetup with its reason.
func SetupError(u objstore.URL, format string, args ...any) error {
	return fmt.Errorf("%w %s: %s", objstore.ErrSetup, u, fmt.Sprintf(format, args...))
}

// DeniedError returns an objstore.ErrDenied with its reason.
func DeniedError(u objstore.URL, format string, args ...any) error {
	return fmt.Errorf("%w %s: %s", objstore.ErrDenied, u, fmt.Sprintf(format, args...))
}

// NoAnswer describes a request without a response. It names only the host, because the query may
// hold a signature.
func NoAnswer(u objstore.URL, failure *url.Error) error {
	host := "the server"
	if address, err := url.Parse(failure.URL); err == nil {
		host = address.Host
	}
	return fmt.Errorf("%s: no answer from %s: %w", u, host, WithoutAddresses(failure.Err))
}

// WithoutAddresses removes the local port, so that a repeated failure has the same text.
func WithoutAddresses(err error) error {
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e.Err
	}
	return err
}

// CannotConnect reports whether a request has failed in the dial or in the TLS handshake's checks.
func CannotConnect(err error) bool {
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" {
		return true
	}
	return errors.As(err, new(*tls.CertificateVerificationError)) || errors.Is(err, http.ErrSchemeMismatch)
}

// AsksForRetry reports whether an HTTP status is a server's own request to try again.
func AsksForRetry(status int) bool {
	return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests ||
		status == http.StatusInternalServerError || status == http.StatusServiceUnavailable
}
