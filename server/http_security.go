package server

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"

	"kaas/auth"
	"kaas/auth/sasl"
	"kaas/auth/tlsconfig"
	"kaas/console"
	"kaas/meta/config"
)

// httpTLSSettings makes a required client certificate optional in the handshake, because probes
// have none. httpLogins.guard asks for it on the other paths.
type httpTLSSettings struct{ config.ListenerConfig }

func (s httpTLSSettings) Get(key string) string {
	if key == "ssl.client.auth" && s.requiresCertificate() {
		return "requested"
	}
	return s.ListenerConfig.Get(key)
}

func (s httpTLSSettings) requiresCertificate() bool {
	return s.Overrides("ssl.client.auth") && strings.EqualFold(s.ListenerConfig.Get("ssl.client.auth"), "required")
}

// httpLogins decides who may use the paths of http.address.
type httpLogins struct {
	config           *config.Broker
	users            basicUsers
	needsCertificate bool
	hosts            *knownHosts
	listeners        []config.Listener
	// listenerAddresses has what each of listeners binds, or the zero value if that is not known.
	listenerAddresses []netip.Addr
	// certificates is nil without TLS.
	certificates *tlsconfig.Listener
	// kafka is nil until a broker has started.
	kafka atomic.Pointer[kafkaUsers]
}

func newHTTPLogins(cfg *config.Broker, certificates *tlsconfig.Listener) *httpLogins {
	l := &httpLogins{config: cfg, certificates: certificates, hosts: newKnownHosts(cfg), listeners: cfg.Listeners}
	for _, listener := range cfg.Listeners {
		l.listenerAddresses = append(l.listenerAddresses, boundAddress(listener.Host))
	}
	l.needsCertificate = cfg.HTTPTLSEnable && httpTLSSettings{cfg.ForListener(config.HTTPListener)}.requiresCertificate()
	for name, password := range cfg.HTTPUsers() {
		l.users = append(l.users, basicDigest(name, password))
	}
	return l
}

func boundAddress(host string) netip.Addr {
	if host == "" {
		return netip.IPv6Unspecified()
	}
	address, _ := net.ResolveTCPAddr("tcp", net.JoinHostPort(host, "0")) // the listener reports a failure
	return address.AddrPort().Addr().Unmap()
}

func isProbe(r *http.Request) bool { return r.URL.Path == "/healthz" || r.URL.Path == "/readyz" }

// guard has the checks that all paths except the probes share, whoever asks.
func (l *httpLogins) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isProbe(r) || admitUnless(w, l.checkRequest(r)) {
			next.ServeHTTP(w, r)
		}
	})
}

func (l *httpLogins) checkRequest(r *http.Request) error {
	if l.needsCertificate && (r.TLS == nil || len(r.TLS.PeerCertificates) == 0) {
		return errors.New("this path needs a client certificate")
	}
	return checkSite(r)
}

// admit guards a path that has something for callers without a login. If it returns false, it has
// answered, as the other admit methods have.
func (l *httpLogins) admit(w http.ResponseWriter, r *http.Request) (httpCaller, bool) {
	c, err := l.identify(r)
	if err == nil && !c.LoggedIn {
		err = l.hosts.check(r)
	}
	return c, admitUnless(w, err)
}

// admitToConsole asks for a password at console.LoginPath even if the caller would get in without.
func (l *httpLogins) admitToConsole(w http.ResponseWriter, r *http.Request) (console.Caller, bool) {
	c, err := l.identify(r)
	wantsLogin := r.URL.Path == console.LoginPath && l.config.EnforcesACLs()
	switch {
	case err != nil, c.byPassword:
	case wantsLogin, !c.LoggedIn && !c.SeesAll && !c.isLocalClient:
		err = errNeedsLogin
	case !c.LoggedIn:
		err = l.hosts.checkForBrowser(r)
	}
	return c.Caller, admitUnless(w, err)
}

// admitToProfiles lets a user of http.auth.users have all profiles, but not the command line, which
// shows configuration.
func (l *httpLogins) admitToProfiles(w http.ResponseWriter, r *http.Request) bool {
	const op, cluster = auth.OperationDescribeConfigs, auth.ResourceCluster
	c, ok := l.admit(w, r)
	switch {
	case !ok || c.SeesAll:
		return ok
	case !c.LoggedIn && !c.isLocalClient:
		return admitUnless(w, errNeedsLogin)
	case c.isHTTPUser && r.URL.Path != "/debug/pprof/cmdline", c.may(op, cluster, auth.ClusterName):
		return true
	case !c.LoggedIn:
		return admitUnless(w, errNeedsLogin)
	case c.authorizer != nil:
		auth.Denied(c.authorizer, "Profiling", c.Principal, c.Host, op, cluster, auth.ClusterName)
	}
	return admitUnless(w, errors.New("this path needs DescribeConfigs on the cluster"))
}

// seesReasons says whether /readyz may tell why it fails. The reasons name topics, files and addresses.
func (l *httpLogins) seesReasons(r *http.Request) bool {
	if checkSite(r) == nil && l.isLocal(r) && l.admitsAnonymous(r, true) && !l.config.EnforcesACLs() {
		return true // http.auth.users does not apply to probes
	}
	if l.checkRequest(r) != nil {
		return false
	}
	c, err := l.identify(r)
	if err != nil || !c.LoggedIn && l.hosts.check(r) != nil {
		return false
	}
	return c.may(auth.OperationDescribe, auth.ResourceCluster, auth.ClusterName)
}

// admitUnless answers and returns false if there is a refusal.
func admitUnless(w http.ResponseWriter, refusal error) bool {
	switch {
	case refusal == nil:
		return true
	case errors.Is(refusal, sasl.ErrBusy):
		w.Header().Set("Retry-After", "1")
		http.Error(w, refusal.Error()+"; try again", http.StatusServiceUnavailable)
	case errors.Is(refusal, errNeedsLogin), errors.Is(refusal, errNeedsHTTPUser):
		w.Header().Set("WWW-Authenticate", basicChallenge)
		http.Error(w, refusal.Error(), http.StatusUnauthorized)
	default:
		http.Error(w, refusal.Error(), http.StatusForbidden)
	}
	return false
}

const basicChallenge = `Basic realm="kaas", charset="UTF-8"`

// basicUsers are digests, so that comparing them takes the same time for every name and password.
type basicUsers [][sha256.Size]byte

func basicDigest(name, password string) [sha256.Size]byte {
	return sha256.Sum256([]byte(name + ":" + password))
}

func (users basicUsers) admit(r *http.Request) bool {
	name, password, ok := r.BasicAuth()
	given, matches := basicDigest(name, password), 0
	for _, user := range users {
		matches |= subtle.ConstantTimeCompare(user[:], given[:])
	}
	return ok && matches == 1
}
