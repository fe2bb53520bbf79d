package s3env

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

func TestProxyFaults(t *testing.T) {
	t.Parallel()
	content := bytes.Repeat([]byte("x"), 50_000)
	for name, c := range map[string]struct {
		faults   Faults
		executed int64
		failure  string
		atLeast  time.Duration
	}{
		"none":          {Faults{}, 1, "", 0},
		"not selected":  {Faults{Down: true, Only: func(r Request) bool { return r != Request{Put, "a b/c"} }}, 1, "", 0},
		"delay":         {Faults{Delay: 50 * time.Millisecond}, 1, "", 50 * time.Millisecond},
		"rate":          {Faults{BytesPerSecond: 1_000_000}, 1, "", 80 * time.Millisecond},
		"slow down":     {Faults{SlowDown: 1}, 0, "SlowDown", 0},
		"full":          {Faults{Full: true}, 0, "507", 0},
		"lost response": {Faults{LoseResponse: 1}, 1, "Put ", 0},
		"cut body":      {Faults{CutBody: 1}, 1, "unexpected EOF", 0},
		"down":          {Faults{Down: true}, 0, "Put ", 0},
		"black hole":    {Faults{BlackHole: true}, 0, "Put ", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var executed atomic.Int64
			echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if body, err := io.ReadAll(r.Body); err == nil {
					executed.Add(1)
					http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
				}
			}))
			defer echo.Close()
			p, err := (&Server{Endpoint: echo.URL, host: "127.0.0.1"}).Proxy()
			testutil.Must(t, err)
			defer p.Close()
			p.Set(c.faults)
			began, result := time.Now(), make(chan error)
			go func() { result <- (&Server{Endpoint: p.Endpoint}).Put("a b/c", content) }()
			if c.faults.BlackHole {
				testutil.Await(t, "the request is held", func() bool { return p.Counts().Faults == 1 })
				p.Set(Faults{})
			}
			err = <-result
			if (err != nil) != (c.failure != "") || err != nil && !strings.Contains(err.Error(), c.failure) {
				t.Errorf("got %v, want %q", err, c.failure)
			}
			counts := p.Counts()
			if executed.Load() != c.executed || time.Since(began) < c.atLeast || counts.Total() != 1 ||
				counts.UpBytes != c.executed*int64(len(content)) || (counts.Faults == 1) != (err != nil) {
				t.Errorf("executed %d times in %v, with %+v", executed.Load(), time.Since(began), counts)
			}
		})
	}
}

func TestEnvironHidesTheCallersCloud(t *testing.T) {
	t.Setenv("AWS_PROFILE", "production")
	t.Setenv("AZURE_STORAGE_CONNECTION_STRING", "production")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "false")
	if slices.Contains(Environ(""), "AZURE_STORAGE_CONNECTION_STRING=production") {
		t.Error("the environment has the caller's storage account")
	}
	got := slices.DeleteFunc(Environ("http://127.0.0.1:1"), func(pair string) bool { return !isCloudSetting(pair) })
	if !slices.Equal(got, Variables("http://127.0.0.1:1")) || !slices.Contains(got, "AWS_EC2_METADATA_DISABLED=true") {
		t.Errorf("the environment has %q", got)
	}
}
