package s3store

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"kaas/internal/archive/objstore"
	"kaas/internal/base/pace"
)

// s3TimeoutAttempts replaces s3Attempts after a timeout, so that a silent server is reported in time.
const s3TimeoutAttempts = 2

// backoff doubles from 100 ms. The SDK's begins at seconds, which would use up a round for one 503.
// An error ends the attempts.
func backoff(attempt int, err error) (time.Duration, error) {
	if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() && attempt >= s3TimeoutAttempts {
		return 0, err
	}
	delays := pace.Backoff{First: 50 * time.Millisecond, Max: s3Backoff}
	return jittered(delays.Delay(attempt)), nil
}

// jittered keeps requests that were throttled together from coming back together.
func jittered(longest time.Duration) time.Duration { return longest/2 + rand.N(longest/2) }

// describe turns an error of the SDK into one sentence with a remedy. It leaves out request ids and local
// ports, so that a caller can recognize a repeated failure by its text.
func (s *store) describe(ctx context.Context, op objstore.Op, key string, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%s %s/%s: %w", op, s.url, key, context.Cause(ctx))
	}
	if isExpired(errorCode(err)) {
		s.expireCredentials()
	}
	return retryable{s.describeCause(op, key, err), outlookOf(err)}
}

func isExpired(code string) bool { return code == "ExpiredToken" || code == "TokenRefreshRequired" }

func isRejected(code string) bool {
	return code == "InvalidAccessKeyId" || code == "SignatureDoesNotMatch" || code == "InvalidToken"
}

// outlookOf classifies an error of the SDK.
func outlookOf(err error) outlook {
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" {
		return likelySetup
	}
	if errors.As(err, new(credentialsError)) || errors.As(err, new(*tls.CertificateVerificationError)) || errors.Is(err, http.ErrSchemeMismatch) {
		return likelySetup
	}
	response, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if !ok || response.Response == nil || response.Response.Response == nil {
		return doubtful
	}
	status, code := response.HTTPStatusCode(), errorCode(err)
	switch status {
	case http.StatusRequestTimeout, http.StatusConflict, http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusServiceUnavailable:
		return passing
	case http.StatusNotImplemented:
		return lasting
	}
	switch {
	case code == "RequestTimeout", code == "SlowDown", code == "IncompleteBody", code == "BadDigest", strings.Contains(code, "Throttl"):
		return passing
	case isExpired(code), status < 300, status >= 500: // below 300, the response is missing or broken
		return doubtful
	case isRejected(code), status == http.StatusNotFound && (code == "" || code == "NotFound"): // a rotation of keys; a proxy without its server
		return likelySetup
	}
	return lasting
}

func (s *store) describeCause(op objstore.Op, key string, err error) error {
	if e, ok := errors.AsType[credentialsError](err); ok {
		return s.setupError("there are no usable AWS credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the process a role (%v)", e)
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return s.setupError("%v; name the server's authority in AWS_CA_BUNDLE", e)
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		u, _ := url.Parse(e.URL) // net/http has just printed it
		return fmt.Errorf("%s: no answer from %s: %w", s.url, u.Host, withoutAddresses(e.Err))
	}
	response, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if !ok || response.Response == nil || response.Response.Response == nil {
		return fmt.Errorf("%s %s/%s: %w", op, s.url, key, withoutAddresses(err))
	}
	return s.describeResponse(op, key, response)
}

func (s *store) describeResponse(op objstore.Op, key string, response *smithyhttp.ResponseError) error {
	status, code, message := response.HTTPStatusCode(), "", withoutAddresses(response.Err).Error()
	if e, ok := errors.AsType[smithy.APIError](response); ok {
		code, message = e.ErrorCode(), e.ErrorMessage()
	}
	answer := fmt.Sprintf("%d %.600q", status, strings.TrimPrefix(code+": "+message, ": "))
	switch {
	case code == "NoSuchKey" && op == objstore.OpGet:
		return fmt.Errorf("%s/%s: %w", s.url, key, objstore.ErrNotFound)
	case status == http.StatusRequestedRangeNotSatisfiable:
		return fmt.Errorf("%s/%s: %w", s.url, key, objstore.ErrShort)
	case code == "NoSuchBucket":
		return s.setupError("the bucket %s does not exist; create it, or correct the URL or AWS_ENDPOINT_URL", s.url.Bucket)
	case isRejected(code), isExpired(code):
		return s.deniedError("the server rejects the credentials with %s; check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN", code)
	case code == "RequestTimeTooSkewed":
		return s.setupError("the clocks of this machine and the server differ too much; set the clock")
	case code == "PermanentRedirect", code == "AuthorizationHeaderMalformed", code == "IllegalLocationConstraintException":
		return s.setupError("the bucket is in another region; set AWS_REGION (the server names %.40q)", response.Response.Header.Get("X-Amz-Bucket-Region"))
	case outlookOf(response) == lasting && (strings.HasPrefix(strings.ToLower(code), "kms") || strings.Contains(message, "kms:")):
		return s.deniedError("the server refuses a %s with %s; check that the bucket's KMS key is enabled, and allow kms:GenerateDataKey and kms:Decrypt on it", op, answer)
	case code == "AccessDenied":
		return s.deniedError("access is denied for a %s; allow s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject (the server says %.600q)", op, message)
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return s.deniedError("the server refuses a %s with %s; check the credentials and their permissions", op, answer)
	case status == http.StatusNotFound, status == http.StatusMethodNotAllowed, code == "InvalidBucketName":
		return s.setupError("the server answers a %s with %s; check the URL and AWS_ENDPOINT_URL", op, answer)
	}
	return fmt.Errorf("%s: the server answers a %s with %s", s.url, op, answer)
}

func (s *store) deniedError(format string, args ...any) error {
	return fmt.Errorf("%w %s: %s", objstore.ErrDenied, s.url, fmt.Sprintf(format, args...))
}

func withoutAddresses(err error) error {
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e.Err
	}
	return err
}

func errorCode(err error) string {
	if e, ok := errors.AsType[smithy.APIError](err); ok {
		return e.ErrorCode()
	}
	return ""
}
