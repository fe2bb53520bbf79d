package kubeenv

import (
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
)

// Proxy stands between one client and the API server, to inject faults. It terminates TLS and
// speaks HTTP/2, as the API server does.
type Proxy struct {
	Kubeconfig string // the account's credentials with the proxy's address

	server      *http.Server
	upstream    *http.Transport
	interceptor atomic.Pointer[Interceptor]

	mu sync.Mutex
	// +checklocks:mu
	state linkState
	// +checklocks:mu
	links map[*link]struct{}
}

// Interceptor handles a request in place of the proxy. It calls forward to pass the request on.
type Interceptor func(w http.ResponseWriter, r *http.Request, forward http.Handler)

type linkState int

const (
	passing linkState = iota
	refusing
	dropping
)

// Proxy starts a proxy for an account. The caller must close it.
func (e *Env) Proxy(account Account) (*Proxy, error) {
	target, err := url.Parse(e.URL)
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", e.host+":0")
	if err != nil {
		return nil, err
	}
	quiet := slog.NewLogLogger(slog.DiscardHandler, slog.LevelError) // broken connections are the purpose
	// The API server closes a connection on which it gets an unknown token. On a shared one, that
	// would fail the requests of other clients.
	upstream := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: e.transport.TLSClientConfig.RootCAs}, ForceAttemptHTTP2: true}
	forward := &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(target) },
		Transport: upstream, FlushInterval: -1, ErrorLog: quiet,
	}
	p := &Proxy{upstream: upstream, links: map[*link]struct{}{}}
	p.server = &http.Server{
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{e.certificate}}, ErrorLog: quiet,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if intercept := p.interceptor.Load(); intercept != nil && *intercept != nil {
				(*intercept)(w, r, forward)
				return
			}
			forward.ServeHTTP(w, r)
		}),
	}
	if p.Kubeconfig, err = e.writeKubeconfig("https://"+listener.Addr().String(), account.Namespace, account.Token); err != nil {
		_ = listener.Close() // the first error says more
		return nil, err
	}
	go func() {
		_ = p.server.ServeTLS(linkListener{listener, p}, "", "") // it returns when the proxy is closed
	}()
	return p, nil
}

// Close closes the listener and all connections.
func (p *Proxy) Close() {
	_ = p.server.Close()
	p.upstream.CloseIdleConnections()
}

// Intercept sets the interceptor for later requests; nil removes it.
func (p *Proxy) Intercept(intercept Interceptor) { p.interceptor.Store(&intercept) }

// Cut closes all connections, and closes new ones at once until [Proxy.Resume].
func (p *Proxy) Cut() { p.setState(refusing) }

// Stall discards all bytes in both directions without closing anything, like a firewall that has
// lost its state. Connections that are open now or before [Proxy.Resume] stay silent for good.
func (p *Proxy) Stall() { p.setState(dropping) }

// Resume lets new connections through.
func (p *Proxy) Resume() { p.setState(passing) }

func (p *Proxy) setState(state linkState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state = state
	for l := range p.links {
		l.enter(state)
	}
}

type linkListener struct {
	net.Listener
	proxy *Proxy
}

func (l linkListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	accepted := &link{Conn: conn, proxy: l.proxy}
	l.proxy.mu.Lock()
	defer l.proxy.mu.Unlock()
	l.proxy.links[accepted] = struct{}{}
	accepted.enter(l.proxy.state)
	return accepted, nil
}

// link is a connection of the client.
type link struct {
	net.Conn
	proxy  *Proxy
	silent atomic.Bool
}

func (l *link) enter(state linkState) {
	switch state {
	case refusing:
		_ = l.Conn.Close() // it may be closed already
	case dropping:
		l.silent.Store(true)
	}
}

func (l *link) Read(p []byte) (int, error) {
	for {
		n, err := l.Conn.Read(p)
		if !l.silent.Load() {
			return n, err
		}
		if err != nil {
			return 0, err
		}
	}
}

func (l *link) Write(p []byte) (int, error) {
	if l.silent.Load() {
		return len(p), nil
	}
	return l.Conn.Write(p)
}

func (l *link) Close() error {
	l.proxy.mu.Lock()
	delete(l.proxy.links, l)
	l.proxy.mu.Unlock()
	return l.Conn.Close()
}
