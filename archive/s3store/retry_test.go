package s3store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kaas/archive/httpstore"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
)

const emptyListing = "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"

func breakBody(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Length", "1000")
	fmt.Fprint(w, "<ListBucketResult>")
}

// retriedFor returns for how long a request that always fails with an error is repeated.
func retriedFor(t *testing.T, failure error, afterSuccess bool) (took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		s := httpstore.Retrying(objstore.Intercept(new(membucket.Store), func(_ context.Context, op objstore.Op, _ string, call func() error) error {
			if op == objstore.OpList {
				return call()
			}
			return failure
		}), 5*time.Minute, io.Discard)
		if afterSuccess {
			_, err := s.List(t.Context(), "", "")
			testutil.Must(t, err)
		}
		began := time.Now()
		if err := s.Put(t.Context(), "k", strings.NewReader(""), 0); !errors.Is(err, failure) {
			t.Errorf("got %v, want %v", err, failure)
		}
		took = time.Since(began)
	})
	return took
}

func TestHowLongFailuresAreRetried(t *testing.T) {
	const brief, long = 5 * time.Second, 5 * time.Minute
	for name, c := range map[string]struct {
		handler      http.HandlerFunc
		first, later time.Duration
	}{
		"SlowDown":           {refuse(503, "SlowDown"), long, long},
		"500":                {refuse(500, "InternalError"), long, long},
		"408":                {refuse(408, ""), long, long},
		"409":                {refuse(409, "OperationAborted"), long, long},
		"429":                {refuse(429, ""), long, long},
		"RequestTimeout":     {refuse(400, "RequestTimeout"), long, long},
		"KMS throttles":      {refuse(400, "KMS.ThrottlingException"), long, long},
		"a proxy's 502":      {refuse(502, ""), brief, long},
		"ExpiredToken":       {refuse(400, "ExpiredToken"), brief, long},
		"a broken body":      {breakBody, brief, long},
		"no response":        {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, brief, long},
		"nothing listens":    {nil, 0, long},
		"a web server":       {http.NotFound, 0, long},
		"InvalidAccessKeyId": {refuse(403, "InvalidAccessKeyId"), 0, long},
		"AccessDenied":       {refuse(403, "AccessDenied"), 0, 0},
		"NoSuchBucket":       {refuse(404, "NoSuchBucket"), 0, 0},
		"a disabled KMS key": {refuse(400, "KMS.DisabledException"), 0, 0},
		"501":                {refuse(501, "NotImplemented"), 0, 0},
	} {
		s := serve(t, c.handler)
		s.limits.Attempts = 1
		if c.handler == nil {
			closed := httptest.NewServer(nil)
			closed.Close()
			t.Setenv("AWS_ENDPOINT_URL", closed.URL)
		}
		_, err := s.List(t.Context(), "claims/", "")
		if first, later := retriedFor(t, err, false), retriedFor(t, err, true); err == nil || first != c.first || later != c.later {
			t.Errorf("%s: %v is retried for %v at first and %v later, want %v and %v", name, err, first, later, c.first, c.later)
		}
	}
}

// oneByte ends a response's body after its first byte.
type oneByte struct{ http.ResponseWriter }

func (w oneByte) Write(p []byte) (int, error) {
	n, _ := w.ResponseWriter.Write(p[:1])
	return n, io.ErrShortWrite
}

func TestDownloadOutlastsBreaksAndRefusals(t *testing.T) {
	var requests atomic.Int32
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1:
			refuse(409, "OperationAborted")(w, r)
		case 4:
			refuse(400, "ExpiredToken")(w, r)
		default:
			http.ServeContent(oneByte{w}, r, "", time.Time{}, strings.NewReader("0123456789abcdef"))
		}
	})
	var said strings.Builder
	body, err := httpstore.Retrying(s, time.Minute, &said).Get(t.Context(), "k", 2, 13)
	testutil.Must(t, err)
	defer body.Close()
	if got, err := io.ReadAll(body); string(got) != "23456789abcde" || err != nil || !strings.Contains(said.String(), "OperationAborted") {
		t.Errorf("got %q, %v; said %s", got, err, &said)
	}
}
