// Package s3store is objstore.Store over the S3 API. It is the only package that knows the AWS SDK.
package s3store

import (
	"context"
	"errors"
	"io"
	"net/url"
	"os"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"
	"github.com/aws/smithy-go/middleware"

	"kaas/archive/httpstore"
	"kaas/internal/objstore"
)

// addressingVariable chooses between host/bucket and bucket.host. The SDK has no setting for that.
const addressingVariable = "AWS_S3_ADDRESSING_STYLE"

type store struct {
	url    objstore.URL
	limits httpstore.Limits

	mu sync.Mutex
	// +checklocks:mu
	client *s3.Client
	// +checklocks:mu
	credentials aws.CredentialsProvider
	// +checklocks:mu
	files sharedFiles // from before the client read them
}

// Open returns the store at a URL without any I/O. The first request reads the SDK's standard
// environment variables and files, and so does the first after a change of the files.
func Open(u objstore.URL, limits httpstore.Limits) objstore.Store {
	return &store{url: u, limits: limits}
}

func (s *store) String() string { return s.url.String() }

// connect returns the client. A failure is not remembered, so a corrected file takes effect.
func (s *store) connect(ctx context.Context) (*s3.Client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	files := statSharedFiles()
	if s.client != nil && !files.rewrittenSince(s.files) {
		return s.client, nil
	}
	transport := awshttp.NewBuildableClient().WithTransportOptions(s.limits.ConfigureTransport)
	c, err := config.LoadDefaultConfig(ctx, config.WithHTTPClient(transport), config.WithLogger(logging.Nop{}))
	if err != nil {
		return nil, httpstore.WithOutlook(s.setupError("the AWS configuration is invalid: %v", err), httpstore.LikelySetup)
	}
	style := os.Getenv(addressingVariable)
	if style != "" && style != "path" && style != "virtual" {
		return nil, s.setupError("%s is %.40q; set it to path or virtual", addressingVariable, style)
	}
	client := s3.NewFromConfig(c, s.configureClient, func(o *s3.Options) {
		o.UsePathStyle = style == "path" || style == "" && o.BaseEndpoint != nil
	})
	if err := checkOptions(client.Options()); err != nil {
		return nil, s.setupError("%v", err)
	}
	s.client, s.credentials, s.files = client, c.Credentials, files
	return client, nil
}

func (s *store) configureClient(o *s3.Options) {
	if o.BaseEndpoint != nil && o.Region == "" {
		o.Region = "us-east-1"
	}
	// Many other servers lack the SDK's default checksums. Content-MD5 protects uploads instead.
	o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
	o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
	o.ContinueHeaderThresholdBytes = -1 // saves a round trip
	o.Retryer = retry.NewStandard(func(r *retry.StandardOptions) {
		r.MaxAttempts, r.RateLimiter, r.Backoff = s.limits.Attempts, ratelimit.None, retry.BackoffDelayerFunc(httpstore.Backoff)
		r.Retryables = append(r.Retryables, retry.IsErrorRetryableFunc(cutOff))
	})
	if o.Credentials != nil {
		o.Credentials = markedCredentials{o.Credentials}
	}
	// The SDK signs Accept-Encoding, which Google's front end rewrites.
	o.APIOptions = append(o.APIOptions, func(stack *middleware.Stack) error {
		_, err := stack.Finalize.Remove("DisableAcceptEncodingGzip")
		return err
	})
}

// cutOff makes the SDK repeat a request whose response has ended early.
func cutOff(err error) aws.Ternary {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return aws.TrueTernary
	}
	return aws.UnknownTernary
}

func checkOptions(o s3.Options) error {
	if o.BaseEndpoint == nil {
		if o.Region == "" {
			return errors.New("set AWS_REGION to the bucket's region, or AWS_ENDPOINT_URL for a server other than AWS")
		}
		return nil
	}
	if u, err := url.Parse(*o.BaseEndpoint); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
		return errors.New("AWS_ENDPOINT_URL must have the form https://host:port or http://host:port")
	}
	return nil
}

// markedCredentials lets describe tell a failure of the credential chain from one of the request.
type markedCredentials struct{ aws.CredentialsProvider }

type credentialsError struct{ cause error }

// Error leaves out the output of a credential_process, which the SDK quotes if it is malformed.
func (e credentialsError) Error() string {
	if before, _, quoted := strings.Cut(e.cause.Error(), "process output: "); quoted {
		return before + "process output"
	}
	return e.cause.Error()
}

func (m markedCredentials) Retrieve(ctx context.Context) (aws.Credentials, error) {
	c, err := m.CredentialsProvider.Retrieve(ctx)
	if err != nil {
		return c, credentialsError{err}
	}
	return c, nil
}

func (s *store) setupError(format string, args ...any) error {
	return httpstore.SetupError(s.url, format, args...)
}
