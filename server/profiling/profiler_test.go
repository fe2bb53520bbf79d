package profiling

import (
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/pprof/profile"

	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/obs"
)

// receiver takes what a Pyroscope server takes at /ingest and parses it.
type receiver struct {
	t *testing.T

	mu sync.Mutex
	// +checklocks:mu
	types map[string]bool // sample types that came
	// +checklocks:mu
	apis map[string]bool // values of the label api in CPU samples
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	user, password, ok := request.BasicAuth()
	name := request.URL.Query().Get("name")
	if request.URL.Path != "/ingest" || !ok || user != "alice" || password != "secret" || request.Header.Get("X-Scope-OrgID") != "team" ||
		!strings.HasPrefix(name, "kaas") || !strings.Contains(name, "pod=kaas-0") || !strings.Contains(name, "version=v1") {
		r.t.Errorf("%s %q %q %v %q", request.URL, user, password, ok, request.Header)
	}
	_, params, err := mime.ParseMediaType(request.Header.Get("Content-Type"))
	if err != nil {
		r.t.Error(err)
		return
	}
	for parts := multipart.NewReader(request.Body, params["boundary"]); ; {
		part, err := parts.NextPart()
		if err == io.EOF {
			return
		}
		if err != nil {
			r.t.Error(err)
			return
		}
		if part.FormName() != "profile" {
			continue
		}
		p, err := profile.Parse(part)
		if err != nil {
			r.t.Errorf("%s: %v", name, err)
			return
		}
		r.take(p)
	}
}

func (r *receiver) take(p *profile.Profile) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, sampleType := range p.SampleType {
		r.types[sampleType.Type] = true
	}
	for _, sample := range p.Sample {
		for _, api := range sample.Label["api"] {
			r.apis[api] = true
		}
	}
}

func (r *receiver) has(what map[string]bool, names ...string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !slices.ContainsFunc(names, func(name string) bool { return !what[name] })
}

func pushingTo(address string, intervalMs int64, types ...string) *config.Broker {
	return &config.Broker{
		ProfilingPyroscopeServerAddress:    address,
		ProfilingPyroscopeApplicationName:  "kaas",
		ProfilingPyroscopeProfileTypes:     types,
		ProfilingPyroscopeUploadIntervalMs: intervalMs,
	}
}

// TestPushedProfilesCanBeParsed pushes to a receiver until each kind of
// profile has come, CPU samples with the name of the API among them. Not
// parallel: a process has one CPU profiler.
func TestPushedProfilesCanBeParsed(t *testing.T) {
	r := &receiver{t: t, types: map[string]bool{}, apis: map[string]bool{}}
	server := httptest.NewServer(r)
	defer server.Close()
	c := pushingTo(server.URL, 200, "cpu", "alloc_objects", "alloc_space", "inuse_objects", "inuse_space",
		"goroutine", "mutex_count", "mutex_duration", "block_count", "block_duration")
	c.ProfilingPyroscopeTenantID = "team"
	c.ProfilingPyroscopeBasicAuthUser, c.ProfilingPyroscopeBasicAuthPassword = "alice", "secret"
	c.ProfilingMutexProfileFraction, c.ProfilingBlockProfileRateNs = 1, 1
	stop, err := push(c, map[string]string{"pod": "kaas-0", "version": "v1"}, obs.Discard())
	if err != nil {
		t.Fatal(err)
	}
	labels, deadline := obs.NewAPILabel("Produce"), time.Now().Add(time.Minute)
	kinds := []string{"samples", "cpu", "alloc_objects", "inuse_space", "goroutine", "contentions", "delay"}
	for !(r.has(r.apis, "Produce") && r.has(r.types, kinds...)) && time.Now().Before(deadline) {
		labels.Begin()
		burn()
		obs.EndAPILabel()
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
	if !r.has(r.apis, "Produce") || !r.has(r.types, kinds...) {
		t.Errorf("came: %v, APIs %v", r.types, r.apis)
	}
}

var burnt uint64

// burn uses a millisecond or so, some of it waiting for a lock.
func burn() {
	var mu sync.Mutex
	var wait sync.WaitGroup
	for range 4 {
		wait.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			for i := range uint64(200_000) {
				burnt = burnt*31 + i
			}
		})
	}
	wait.Wait()
}

// The stop gives up on a server that does not answer.
func TestServerThatIsAway(t *testing.T) {
	_, err := push(pushingTo("http://[::1", 1000, "goroutine"), nil, obs.Discard())
	if err == nil || !strings.Contains(err.Error(), "missing ']' in host") {
		t.Errorf("an address that is none: %v", err)
	}
	var asked atomic.Bool
	release := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		asked.Store(true)
		<-release
	}))
	defer server.Close()
	defer close(release)
	stop, err := push(pushingTo(server.URL, 100, "goroutine"), nil, obs.Discard())
	testutil.Must(t, err)
	testutil.Await(t, "a push hangs", asked.Load)
	if err := stop(); err == nil || !strings.Contains(err.Error(), "were not pushed") {
		t.Errorf("the stop returned %v", err)
	}
}

func TestLabelsAllocateNothing(t *testing.T) {
	labels := obs.NewAPILabel("Fetch")
	if n := testing.AllocsPerRun(100, func() { labels.Begin(); obs.EndAPILabel() }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
