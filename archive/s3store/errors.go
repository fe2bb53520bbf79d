package s3store

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"kaas/archive/httpstore"
	"kaas/internal/objstore"
)

// describe turns an error of the SDK into one sentence with a remedy. It leaves out request ids and local
// ports, so that a caller can recognize a repeated failure by its text.
func (s *store) describe(ctx context.Context, op objstore.Op, key string, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%s %s/%s: %w", op, s.url, key, context.Cause(ctx))
	}
	if isExpired(errorCode(err)) {
		s.expireCredentials()
	}
	return httpstore.WithOutlook(s.describeCause(op, key, err), outlookOf(err))
}

func isExpired(code string) bool { return code == "ExpiredToken" || code == "TokenRefreshRequired" }

func isRejected(code string) bool {
	return code == "InvalidAccessKeyId" || code == "SignatureDoesNotMatch" || code == "InvalidToken"
}

// outlookOf classifies an error of the SDK.
func outlookOf(err error) httpstore.Outlook {
	if errors.As(err, new(credentialsError)) || httpstore.CannotConnect(err) {
		return httpstore.LikelySetup
	}
	response, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if !ok || response.Response == nil || response.Response.Response == nil {
		return httpstore.Doubtful
	}
	status, code := response.HTTPStatusCode(), errorCode(err)
	switch {
	case httpstore.AsksForRetry(status), status == http.StatusConflict:
		return httpstore.Passing
	case status == http.StatusNotImplemented:
		return httpstore.Lasting
	case code == "RequestTimeout", code == "SlowDown", code == "IncompleteBody", code == "BadDigest", strings.Contains(code, "Throttl"):
		return httpstore.Passing
	case isExpired(code), status < 300, status >= 500: // below 300, the response is missing or broken
		return httpstore.Doubtful
	case isRejected(code), status == http.StatusNotFound && (code == "" || code == "NotFound"): // a rotation of keys; a proxy without its server
		return httpstore.LikelySetup
	}
	return httpstore.Lasting
}

func (s *store) describeCause(op objstore.Op, key string, err error) error {
	if e, ok := errors.AsType[credentialsError](err); ok {
		return s.setupError("there are no usable AWS credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the process a role (%v)", e)
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return s.setupError("%v; name the server's authority in AWS_CA_BUNDLE", e)
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		return httpstore.NoAnswer(s.url, e)
	}
	response, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if !ok || response.Response == nil || response.Response.Response == nil {
		return fmt.Errorf("%s %s/%s: %w", op, s.url, key, httpstore.WithoutAddresses(err))
	}
	return s.describeResponse(op, key, response)
}

func (s *store) describeResponse(op objstore.Op, key string, response *smithyhttp.ResponseError) error {
	status, code, message := response.HTTPStatusCode(), "", httpstore.WithoutAddresses(response.Err).Error()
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
	case outlookOf(response) == httpstore.Lasting && (strings.HasPrefix(strings.ToLower(code), "kms") || strings.Contains(message, "kms:")):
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
	return httpstore.DeniedError(s.url, format, args...)
}

func errorCode(err error) string {
	if e, ok := errors.AsType[smithy.APIError](err); ok {
		return e.ErrorCode()
	}
	return ""
}
