package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"kaas/auth"
	"kaas/auth/oauth"
	"kaas/auth/sasl"
	"kaas/broker/traffic"
	"kaas/codec"
	"kaas/console"
	"kaas/obs"
)

// httpPasswordWait is how long a password waits for its turn.
const httpPasswordWait = 5 * time.Second

// kafkaUsers lets the users of a broker log in over HTTP.
type kafkaUsers struct {
	listener   string // for the log
	authorizer auth.Authorizer
	directory  *auth.Directory
	passwords  *sasl.Passwords
	logins     *logins
	logger     *slog.Logger

	failed, busy *obs.Counter
	rejections   obs.Limited
}

func (s *Server) newKafkaUsers(listener string) *kafkaUsers {
	return &kafkaUsers{
		listener:   listener,
		directory:  s.users,
		authorizer: s.console.authorizer, passwords: sasl.NewPasswords(s.users), logins: s.logins.Load(), logger: s.logger,
		failed: s.registry.Counter(`kaas_requests_refused_total{reason="authentication failed"}`),
		busy:   s.registry.Counter(`kaas_requests_refused_total{reason="worker pool"}`),
	}
}

// check accepts every KafkaUser's password, also if no listener has a mechanism for it.
func (u *kafkaUsers) check(ctx context.Context, host, name, password string) error {
	var lists []*sasl.PlainUsers
	for _, mechanisms := range *u.logins.current.Load() {
		lists = append(lists, mechanisms.PlainUsers)
	}
	return u.checkWith(ctx, lists, host, name, password)
}

// checkOn accepts a password only if one of these listeners has a mechanism for passwords.
func (u *kafkaUsers) checkOn(ctx context.Context, listeners []string, host, name, password string) error {
	var lists []*sasl.PlainUsers
	for _, listener := range listeners {
		m := u.logins.ofListener(listener)
		if slices.ContainsFunc(m.Enabled, func(name string) bool { return name != sasl.MechanismOAuthBearer }) {
			lists = append(lists, m.PlainUsers)
		}
	}
	if len(lists) == 0 {
		err := errors.New("no listener has PLAIN or SCRAM, so passwords are not accepted")
		u.reject(host, err)
		return err
	}
	return u.checkWith(ctx, lists, host, name, password)
}

// checkToken returns the user of a token that one of these listeners accepts.
func (u *kafkaUsers) checkToken(ctx context.Context, listeners []string, host, token string) (name string, err error) {
	validators := u.logins.validatorsOf(listeners)
	if name, err = validateToken(validators, token); err == nil {
		return name, nil
	}
	// The token may have a key that is newer than the key set.
	ctx, cancel := context.WithTimeout(ctx, httpPasswordWait)
	defer cancel()
	for _, validator := range validators {
		validator.Prepare(ctx, token)
	}
	if name, err = validateToken(validators, token); err != nil {
		u.reject(host, err)
	}
	return name, err
}

func validateToken(validators []*oauth.Validator, token string) (name string, err error) {
	err = errors.New("no listener has OAUTHBEARER, so tokens are not accepted")
	for _, validator := range validators {
		if name, _, err = validator.Validate(token, time.Now()); err == nil {
			break
		}
	}
	return name, err
}

func (u *kafkaUsers) checkWith(ctx context.Context, lists []*sasl.PlainUsers, host, name, password string) error {
	ctx, cancel := context.WithTimeout(ctx, httpPasswordWait)
	defer cancel()
	err := u.passwords.Check(ctx, host, name, password, lists)
	if err != nil {
		u.reject(host, err)
	}
	return err
}

// admit refuses a principal whose deny ACLs nothing enforces.
func (u *kafkaUsers) admit(host, principal string) error {
	err := u.directory.Refusal(principal)
	if err != nil {
		u.reject(host, err)
	}
	return err
}

func (u *kafkaUsers) reject(host string, cause error) {
	if u == nil {
		return
	}
	if errors.Is(cause, sasl.ErrBusy) {
		u.busy.Inc()
	} else {
		u.failed.Inc()
	}
	u.rejections.Warn(u.logger, "authentication failed", "remote", host, "listener", u.listener, "error", cause)
}

// httpCaller is who asks for a path of http.address.
type httpCaller struct {
	console.Caller
	// byPassword says that a password was checked, and isHTTPUser that it is from http.auth.users.
	byPassword, isHTTPUser bool
	// isLocalClient says that the caller is on this host, and that a listener would admit it.
	isLocalClient bool
	// authorizer is nil if ACLs give the caller nothing: it could not use any listener as
	// User:ANONYMOUS, or the ACLs are not loaded.
	authorizer auth.Authorizer
}

func (c httpCaller) may(op auth.Operation, resource auth.ResourceType, name string) bool {
	return c.SeesAll || c.authorizer != nil && c.authorizer.Authorize(c.Principal, c.Host, op, resource, name)
}

// describer returns nil for a caller that sees everything.
func (c httpCaller) describer() describer {
	if c.SeesAll {
		return nil
	}
	return func(resource auth.ResourceType, name string) bool {
		if resource == auth.ResourceUser { // as in the list of clients
			viewer := traffic.Viewer{Principal: c.Principal}
			isOwn := c.authorizer != nil && name != "" && viewer.Sees(auth.UserPrefix+name)
			return isOwn || c.may(auth.OperationDescribe, auth.ResourceCluster, auth.ClusterName)
		}
		return c.may(auth.OperationDescribe, resource, name)
	}
}

var (
	errNeedsLogin    = errors.New("this path needs the name and password of a Kafka user, or of one from http.auth.users")
	errNeedsHTTPUser = errors.New("this path needs a name and password from http.auth.users")
	errNoPrincipal   = errors.New("the client certificate has no principal; the broker's log has the cause")
)

// identify finds out who makes a request. It fails for a wrong login, and for a missing one if
// http.auth.users is set. Each path decides what other callers without a login get.
func (l *httpLogins) identify(r *http.Request) (httpCaller, error) {
	local := l.isLocal(r)
	acls, kafka := l.config.EnforcesACLs(), l.kafka.Load()
	anonymous := l.admitsAnonymous(r, local)

	c := httpCaller{}
	c.Principal, c.Host = codec.AnonymousPrincipal, remoteAddress(r).String()
	if name, password, given := r.BasicAuth(); given {
		c.isHTTPUser = l.users.admit(r)
		c.byPassword = c.isHTTPUser
		// A password that nothing needs, or that cannot be checked yet, is ignored. So one scrape
		// configuration fits the operator and a broker that is starting.
		needed := acls || !anonymous && len(l.users) == 0 && !l.needsCertificate
		if !c.isHTTPUser && needed && kafka != nil {
			err := kafka.check(r.Context(), c.Host, name, password)
			if errors.Is(err, sasl.ErrBusy) {
				return c, err
			}
			if err != nil && (!local || !anonymous) {
				return c, errNeedsLogin
			}
			c.byPassword = err == nil
		}
		if c.byPassword {
			c.Principal = auth.UserPrefix + name
		}
	}
	switch {
	case c.byPassword:
	case len(l.users) > 0 && acls:
		return c, errNeedsLogin
	case len(l.users) > 0:
		return c, errNeedsHTTPUser
	case l.needsCertificate:
		name, err := l.certificates.Principal(r.TLS)
		if err == nil {
			c.Principal = auth.UserPrefix + name
		} else if acls { // otherwise the name is only for the audit log and quotas
			kafka.reject(c.Host, err)
			return c, errNoPrincipal
		}
	}

	c.LoggedIn = c.byPassword || l.needsCertificate
	if kafka != nil && c.LoggedIn && kafka.admit(c.Host, c.Principal) != nil {
		return c, errNeedsLogin
	}
	isClient := c.LoggedIn || anonymous && (kafka == nil || kafka.directory.Refusal(c.Principal) == nil)
	c.SeesAll = isClient && !acls
	c.isLocalClient = isClient && local
	if isClient && kafka != nil {
		c.authorizer = kafka.authorizer
	}
	return c, nil
}

// isLocal reports whether a request comes from this host, or through kubectl port-forward. Other
// loopback addresses do not count, because Istio's sidecar forwards from 127.0.0.6. A foreign host
// name means a proxy or DNS rebinding. A proxy that adds no header looks local, so a local caller
// must get no more than the listeners would give it.
func (l *httpLogins) isLocal(r *http.Request) bool {
	from := remoteAddress(r)
	if from != netip.AddrFrom4([4]byte{127, 0, 0, 1}) && from != netip.IPv6Loopback() {
		return false
	}
	host := hostName(r.Host)
	return l.config.HTTPConsoleTrustLoopback && !isProxied(r) && (host == "localhost" || net.ParseIP(host).IsLoopback())
}

// admitsAnonymous says whether the caller could use a listener without a login. One on loopback is
// for local callers only, and one on a single address for those who have come to that address.
func (l *httpLogins) admitsAnonymous(r *http.Request, local bool) bool {
	protected := l.config.EnforcesACLs()
	for i, listener := range l.listeners {
		address := l.listenerAddresses[i]
		switch {
		case requiresLogin(l.config, listener):
			protected = true
		case local, address.IsUnspecified():
			return true
		case address.IsValid() && !address.IsLoopback() && address == localAddress(r):
			return true
		}
	}
	return !protected // a broker without logins and ACLs is open wherever http.address is
}
