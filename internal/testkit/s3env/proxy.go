package s3env

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"
)

// Op is a kind of request.
type Op int

// The kinds of requests. A request that deletes many objects counts once.
const (
	Put Op = iota
	Get
	List
	Delete
	ops
)

// Request is what a proxy knows of a request.
type Request struct {
	Op  Op
	Key string // the whole key; the prefix of a listing; empty when many objects are deleted
}

// Faults is what a proxy does to requests. The zero value passes them on. Shares are between 0 and 1.
type Faults struct {
	// Only selects the requests that the faults apply to; nil selects all. Calls may be concurrent.
	Only func(Request) bool

	Delay          time.Duration // added to each request
	BytesPerSecond int64         // for the bodies of all requests and responses together; 0 is no limit
	SlowDown       float64       // the share of requests that get 503 SlowDown and are not passed on
	LoseResponse   float64       // the share that the server executes before the connection is cut
	CutBody        float64       // the share whose response ends in the middle of its body
	Full           bool          // each Put gets 507
	Down           bool          // connections are cut without a response
	BlackHole      bool          // requests get no response; the next Set cuts their connections
}

// OnlyDownloads returns the faults of a bucket that serves its objects and answers nothing else.
func OnlyDownloads() Faults {
	return Faults{BlackHole: true, Only: func(r Request) bool { return r.Op != Get }}
}

// Counts is the traffic through a proxy.
type Counts struct {
	Requests           [ops]int64 // by Op, those that met a fault included
	UpBytes, DownBytes int64      // of the bodies that were passed on
	Faults             int64      // requests that were made to fail
}

// Total returns the number of all requests.
func (c Counts) Total() int64 {
	return c.Requests[Put] + c.Requests[Get] + c.Requests[List] + c.Requests[Delete]
}

// Proxy stands between clients and a [Server].
type Proxy struct {
	Endpoint string // http://host:port

	target   string
	server   *http.Server
	upstream *http.Transport

	mu sync.Mutex
	// +checklocks:mu
	faults Faults
	// +checklocks:mu
	changed chan struct{} // closed by the next Set
	// +checklocks:mu
	counts Counts
	// +checklocks:mu
	random *rand.Rand
	// +checklocks:mu
	busyUntil time.Time // when the rate limit allows the next byte
}

// Proxy starts a proxy without faults. The caller must close it.
func (s *Server) Proxy() (*Proxy, error) {
	listener, err := net.Listen("tcp", s.host+":0")
	if err != nil {
		return nil, err
	}
	p := &Proxy{
		Endpoint: "http://" + listener.Addr().String(), target: strings.TrimPrefix(s.Endpoint, "http://"), changed: make(chan struct{}),
		upstream: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64, IdleConnTimeout: 10 * time.Second},
	}
	p.Seed(0)
	p.server = &http.Server{Handler: http.HandlerFunc(p.serve), ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}
	go func() {
		_ = p.server.Serve(listener) // it returns when the proxy is closed
	}()
	return p, nil
}

// Close closes the listener and all connections.
func (p *Proxy) Close() {
	_ = p.server.Close() // nothing is left to do about an error
	p.Set(Faults{})
	p.upstream.CloseIdleConnections()
}

// Set replaces the faults. Requests that wait in a delay go on, and transfers get the new rate.
func (p *Proxy) Set(faults Faults) {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.changed)
	p.faults, p.changed, p.busyUntil = faults, make(chan struct{}), time.Time{}
}

// Seed sets the seed that decides which requests fall into the shares of [Faults].
func (p *Proxy) Seed(seed uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.random = rand.New(rand.NewPCG(seed, 0))
}

// hits is true for the given share of its calls.
func (p *Proxy) hits(share float64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return share > 0 && p.random.Float64() < share
}

// Counts returns the traffic since the start.
func (p *Proxy) Counts() Counts {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.counts
}

func classify(r *http.Request) Request {
	path := strings.TrimPrefix(r.URL.Path, "/"+Account)
	_, key, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	switch query := r.URL.Query(); {
	case r.Method == http.MethodDelete || query.Has("delete"):
		return Request{Delete, key}
	case r.Method == http.MethodPut || r.Method == http.MethodPost:
		return Request{Put, key}
	case key == "":
		return Request{List, query.Get("prefix")}
	}
	return Request{Get, key}
}

func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	request := classify(r)
	p.mu.Lock()
	p.counts.Requests[request.Op]++
	faults, changed := p.faults, p.changed
	p.mu.Unlock()
	selected := faults.Only == nil || faults.Only(request)
	if !selected {
		faults = Faults{}
	}
	wait(r.Context(), faults.Delay, changed)
	switch {
	case faults.BlackHole:
		p.countFault()
		wait(r.Context(), 24*time.Hour, changed)
		panic(http.ErrAbortHandler) // net/http's way to cut a connection
	case faults.Down:
		p.countFault()
		panic(http.ErrAbortHandler)
	case p.hits(faults.SlowDown):
		p.refuse(w, r, http.StatusServiceUnavailable, "SlowDown", "Please reduce your request rate.")
	case faults.Full && request.Op == Put:
		p.refuse(w, r, http.StatusInsufficientStorage, "XMinioStorageFull", "The storage is full.")
	default:
		p.forward(w, r, faults, selected)
	}
}

func (p *Proxy) forward(w http.ResponseWriter, r *http.Request, faults Faults, limited bool) {
	out := r.Clone(r.Context()) // keeps the Host header, which is signed
	out.RequestURI, out.URL.Scheme, out.URL.Host = "", "http", p.target
	out.Header.Del("Expect")
	if r.ContentLength != 0 {
		out.Body = io.NopCloser(metered{r.Context(), r.Body, p, true, limited})
	}
	response, err := p.upstream.RoundTrip(out)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer response.Body.Close()
	if p.hits(faults.LoseResponse) {
		p.countFault()
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	body := metered{r.Context(), response.Body, p, false, limited}
	if response.ContentLength != 0 && p.hits(faults.CutBody) {
		p.countFault()
		_, _ = io.CopyN(w, body, response.ContentLength/2) // the connection is cut in any case
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
	if _, err := io.CopyBuffer(struct{ io.Writer }{w}, body, make([]byte, 128<<10)); err != nil {
		panic(http.ErrAbortHandler)
	}
}

func (p *Proxy) refuse(w http.ResponseWriter, r *http.Request, status int, code, message string) {
	p.countFault()
	_, _ = io.Copy(io.Discard, r.Body) // or the client may see a reset in place of the response
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}

func (p *Proxy) countFault() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts.Faults++
}

// metered counts the bytes of a body and keeps them within the rate limit.
type metered struct {
	ctx         context.Context
	body        io.Reader
	proxy       *Proxy
	up, limited bool
}

func (m metered) Read(buffer []byte) (int, error) {
	n, err := m.body.Read(buffer)
	p := m.proxy
	var pause time.Duration
	p.mu.Lock()
	if m.up {
		p.counts.UpBytes += int64(n)
	} else {
		p.counts.DownBytes += int64(n)
	}
	if rate := p.faults.BytesPerSecond; rate > 0 && m.limited {
		// The credit makes up for timers that fire late.
		if earliest := time.Now().Add(-10 * time.Millisecond); p.busyUntil.Before(earliest) {
			p.busyUntil = earliest
		}
		p.busyUntil = p.busyUntil.Add(time.Duration(n) * time.Second / time.Duration(rate))
		pause = time.Until(p.busyUntil)
	}
	changed := p.changed
	p.mu.Unlock()
	wait(m.ctx, pause, changed)
	return n, err
}

func wait(ctx context.Context, duration time.Duration, changed <-chan struct{}) {
	if duration <= 0 {
		return
	}
	select {
	case <-time.After(duration):
	case <-changed:
	case <-ctx.Done():
	}
}
