// Package s3store is objstore.Store over the S3 API. It is the only package that knows the AWS SDK.
package s3store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"
	"github.com/aws/smithy-go/middleware"

	"kaas/internal/archive/objstore"
)

const (
	// s3Attempts is how often a request is sent, and s3Backoff the longest pause between two attempts.
	// Callers repeat their work, so these only have to cover a throttled request or a closed connection.
	s3Attempts = 5
	s3Backoff  = 2 * time.Second
	// s3DialTime bounds the opening of a connection.
	s3DialTime = 5 * time.Second
	// s3StallTime ends an attempt in which no byte has moved. A limit on its whole duration would
	// keep a large segment from ever crossing a slow link.
	s3StallTime = 20 * time.Second
	// s3IdleConnections covers all uploads and downloads that run at once.
	s3IdleConnections = 64
)

// addressingVariable chooses between host/bucket and bucket.host. The SDK has no setting for that.
const addressingVariable = "AWS_S3_ADDRESSING_STYLE"

type store struct {
	url       objstore.URL
	stallTime time.Duration
	attempts  int
	// memoryBytes is the broker's memory limit, or 0.
	memoryBytes int64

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
func Open(u objstore.URL) objstore.Store { return OpenWithin(u, 0) }

// OpenWithin is Open for a broker with a memory limit. A listing that could get it killed fails.
func OpenWithin(u objstore.URL, memoryBytes int64) objstore.Store {
	return &store{url: u, stallTime: s3StallTime, attempts: s3Attempts, memoryBytes: memoryBytes}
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
	transport := awshttp.NewBuildableClient().WithTransportOptions(s.configureTransport)
	c, err := config.LoadDefaultConfig(ctx, config.WithHTTPClient(transport), config.WithLogger(logging.Nop{}))
	if err != nil {
		return nil, retryable{s.setupError("the AWS configuration is invalid: %v", err), likelySetup}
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
		r.MaxAttempts, r.RateLimiter, r.Backoff = s.attempts, ratelimit.None, retry.BackoffDelayerFunc(backoff)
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

func (s *store) configureTransport(t *http.Transport) {
	t.DisableCompression = true
	t.MaxIdleConnsPerHost, t.IdleConnTimeout = s3IdleConnections, s.stallTime*3/4
	t.ForceAttemptHTTP2, t.Protocols = false, new(http.Protocols)
	t.Protocols.SetHTTP1(true) // with one request on a connection, a silent connection is a stalled request
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := (&net.Dialer{Timeout: s3DialTime}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &stallConn{c, s.stallTime}, nil
	}
}

// stallConn fails when neither direction has made progress for a while.
type stallConn struct {
	net.Conn
	stallTime time.Duration
}

func (c *stallConn) Read(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.stallTime)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func (c *stallConn) Write(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.stallTime)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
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
	return fmt.Errorf("%w %s: %s", objstore.ErrSetup, s.url, fmt.Sprintf(format, args...))
}
