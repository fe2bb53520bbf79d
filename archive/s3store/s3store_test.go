package s3store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/archive/httpstore"
	"kaas/internal/objstore"
)

// serve returns a store whose endpoint is the handler. The contract tests cover real servers.
func serve(t *testing.T, handler http.HandlerFunc) *store {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": server.URL, "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret",
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
	} {
		t.Setenv(name, value)
	}
	return Open(objstore.URL{Bucket: "kaas", Prefix: "p/"}, httpstore.DefaultLimits()).(*store)
}

func refuse(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>m</Message><RequestId>%d</RequestId></Error>", code, time.Now().UnixNano())
	}
}

func TestSetupErrors(t *testing.T) {
	for want, c := range map[string]struct {
		handler     http.HandlerFunc
		name, value string
	}{
		"does not exist":            {handler: refuse(404, "NoSuchBucket")},
		"rejects the credentials":   {handler: refuse(403, "SignatureDoesNotMatch")},
		"s3:ListBucket":             {handler: refuse(403, "AccessDenied")},
		`names "eu-west-1"`:         {handler: refuse(301, "PermanentRedirect")},
		"check the URL":             {handler: http.NotFound},
		"no S3 listing":             {handler: func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html></html>") }},
		"no usable AWS credentials": {http.NotFound, "AWS_ACCESS_KEY_ID", ""},
		"must have the form":        {http.NotFound, "AWS_ENDPOINT_URL", "127.0.0.1:1"},
		"set it to path or virtual": {http.NotFound, "AWS_S3_ADDRESSING_STYLE", "host"},
		"set AWS_REGION":            {http.NotFound, "AWS_ENDPOINT_URL", ""},
	} {
		s := serve(t, c.handler)
		if c.name != "" {
			t.Setenv(c.name, c.value)
		}
		_, err := s.List(t.Context(), "claims/", "")
		_, again := s.List(t.Context(), "claims/", "")
		if !errors.Is(err, objstore.ErrSetup) || !strings.Contains(err.Error(), want) || again.Error() != err.Error() {
			t.Errorf("got %v, then %v; want twice the same with %q", err, again, want)
		}
		if denied := want == "rejects the credentials" || want == "s3:ListBucket"; errors.Is(err, objstore.ErrDenied) != denied {
			t.Errorf("%v: want a denial: %v", err, denied)
		}
	}
}

// A proxy's 404 must not pass for a missing object.
func TestOnlyNoSuchKeyIsNotFound(t *testing.T) {
	if _, err := serve(t, refuse(404, "NoSuchKey")).Get(t.Context(), "k", 0, 1); !errors.Is(err, objstore.ErrNotFound) {
		t.Errorf("NoSuchKey: %v", err)
	}
	if _, err := serve(t, http.NotFound).Get(t.Context(), "k", 0, 1); err == nil || errors.Is(err, objstore.ErrNotFound) {
		t.Errorf("a plain 404: %v", err)
	}
}

func TestDownloadContinuesAfterAStall(t *testing.T) {
	var requests atomic.Int32
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) > 1 {
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader("0123456789"))
			return
		}
		w.Header().Set("Content-Length", "10")
		fmt.Fprint(w, "0123")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	s.limits.StallTime = 500 * time.Millisecond
	body, err := s.Get(t.Context(), "k", 0, objstore.Whole)
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if got, err := io.ReadAll(body); string(got) != "0123456789" || err != nil || requests.Load() < 2 {
		t.Errorf("%q, %v after %d requests", got, err, requests.Load())
	}
}

func TestSilentServerIsAskedTwice(t *testing.T) {
	var requests atomic.Int32
	s := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		<-r.Context().Done()
	})
	s.limits.StallTime = 200 * time.Millisecond
	if _, err := s.List(t.Context(), "claims/", ""); err == nil || !strings.Contains(err.Error(), "no answer") || requests.Load() > 2 {
		t.Errorf("got %v after %d requests", err, requests.Load())
	}
}

func TestIgnoredRangeIsAnError(t *testing.T) {
	s := serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "0123456789") })
	if _, err := s.Get(t.Context(), "k", 4, 2); !errors.Is(err, objstore.ErrSetup) {
		t.Error(err)
	}
}

func TestRequestsSuitOtherServers(t *testing.T) {
	seen := make(chan string, 10)
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		seen <- fmt.Sprintln(r.Method, r.URL.Path, r.Header.Get("Content-MD5") != "")
		if headers := strings.ToLower(fmt.Sprint(r.Header)); strings.Contains(headers, "checksum") || strings.Contains(headers, "accept-encoding") {
			t.Errorf("%s has the headers %s", r.Method, headers)
		}
		if r.Method == http.MethodPost {
			refuse(501, "NotImplemented")(w, r)
		}
	})
	if err := errors.Join(s.Put(t.Context(), "a", bytes.NewReader([]byte("x")), 1), s.Delete(t.Context(), []string{"a", "b"})); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"PUT /kaas/p/a true\n", "POST /kaas true\n", "DELETE /kaas/p/a false\n", "DELETE /kaas/p/b false\n"} {
		if got := <-seen; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
