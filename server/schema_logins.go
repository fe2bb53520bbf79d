package server

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"kaas/auth"
	"kaas/auth/sasl"
	"kaas/auth/tlsconfig"
	"kaas/codec"
	"kaas/meta/config"
	"kaas/registry"
	"kaas/registry/rest"
)

const (
	// schemaListenerName stands for the registry in the logs, where a listener's name would.
	schemaListenerName = "schema-registry"

	clientAuthKey      = "ssl.client.auth"
	schemaAnonymousKey = "schema.registry.anonymous.enable"

	codeUnauthorized = 40101
	codeForbidden    = 40301
	codeBusy         = 50301
)

// clientAuth returns required, requested or none. As in Kafka, the key without a listener's prefix
// applies only to SSL listeners.
func clientAuth(cfg *config.Broker, l config.Listener) string {
	settings := cfg.ForListener(l.Name)
	value := strings.ToLower(settings.Get(clientAuthKey))
	if value == "" || !l.Encrypts() || l.Authenticates() && !settings.Overrides(clientAuthKey) {
		return "none"
	}
	return value
}

func requiresLogin(cfg *config.Broker, l config.Listener) bool {
	return l.Authenticates() || clientAuth(cfg, l) == "required"
}

// logsInByCertificate says whether a client's certificate names its principal on a listener.
func logsInByCertificate(cfg *config.Broker, l config.Listener) bool {
	return !l.Authenticates() && clientAuth(cfg, l) != "none"
}

// schemaTLSSource returns the listener whose ssl.* keys serve https. A broker without a TLS
// listener gets one that has no keys of its own.
func schemaTLSSource(cfg *config.Broker) config.Listener {
	name := cfg.ForListener(schemaListenerName).Get("schema.registry.tls.listener.name")
	for _, fits := range []func(config.Listener) bool{
		func(l config.Listener) bool { return strings.EqualFold(l.Name, name) },
		func(l config.Listener) bool { return logsInByCertificate(cfg, l) },
		func(l config.Listener) bool { return l.Encrypts() },
	} {
		if i := slices.IndexFunc(cfg.Listeners, fits); i >= 0 {
			return cfg.Listeners[i]
		}
	}
	return config.Listener{Name: schemaListenerName, Protocol: "SSL"}
}

// schemaAccess is who may get into the registry. It admits nobody whom the listeners that require a
// login would all refuse. It is immutable.
type schemaAccess struct {
	// loginRequired is set if any listener requires a login. An open listener beside it is often
	// meant for one network only, which the registry's port need not share.
	loginRequired bool
	// byCertificate says that a client certificate is a login.
	byCertificate bool
	// saslListeners are those whose passwords and tokens count.
	saslListeners []string
	// withCertificate adds the source of TLS, if that requires a certificate beside its SASL login.
	withCertificate []string
}

func newSchemaAccess(cfg *config.Broker) *schemaAccess {
	a := &schemaAccess{}
	source := schemaTLSSource(cfg)
	if slices.ContainsFunc(schemaAddresses(cfg), schemaAddress.isSecure) {
		a.loginRequired = requiresLogin(cfg, source)
		a.byCertificate = logsInByCertificate(cfg, source)
	}
	for _, l := range cfg.Listeners {
		a.loginRequired = a.loginRequired || requiresLogin(cfg, l)
		if !l.Authenticates() {
			continue
		}
		needsCertificate := clientAuth(cfg, l) == "required"
		if !needsCertificate {
			a.saslListeners = append(a.saslListeners, l.Name)
		}
		if !needsCertificate || l.Name == source.Name {
			a.withCertificate = append(a.withCertificate, l.Name)
		}
	}
	if cfg.ForListener(schemaListenerName).Bool(schemaAnonymousKey) {
		a.loginRequired = false
	}
	return a
}

// checkSchemaAccess refuses an address at which nobody could log in, and returns those at which
// passwords would be less protected than on every listener.
func checkSchemaAccess(cfg *config.Broker) (exposed []string, err error) {
	access := newSchemaAccess(cfg)
	takesClearText := slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool {
		return l.Authenticates() && !l.Encrypts()
	})
	for _, address := range schemaAddresses(cfg) {
		switch {
		case address.secure:
		case len(access.saslListeners) == 0 && access.loginRequired:
			return nil, fmt.Errorf("%s: nobody could log in at %s, because this broker requires client certificates; "+
				"use https, or set %s=true", config.RegistryListenersKey, address, schemaAnonymousKey)
		case len(access.saslListeners) > 0 && !takesClearText:
			exposed = append(exposed, address.String())
		}
	}
	return exposed, nil
}

// schemaLogins finds out who calls the registry.
type schemaLogins struct {
	server *Server
	users  *kafkaUsers
	hosts  *knownHosts
	// certificates is nil without https.
	certificates *tlsconfig.Listener
}

// identify is rest.Options.Identify.
func (l *schemaLogins) identify(w http.ResponseWriter, r *http.Request) (registry.Caller, bool) {
	caller := registry.Caller{Host: remoteAddress(r).String()}
	if err := checkSite(r); err != nil {
		rest.WriteError(w, codeForbidden, err.Error())
		return caller, false
	}
	access := l.server.schemaAccess.Load()
	name, err := l.logIn(r, access, caller.Host)
	if err == nil && (name != "" || !access.loginRequired) {
		err = l.users.admit(caller.Host, auth.UserPrefix+cmp.Or(name, "ANONYMOUS"))
	}
	switch {
	case errors.Is(err, sasl.ErrBusy):
		w.Header().Set("Retry-After", "1")
		rest.WriteError(w, codeBusy, err.Error()+"; try again")
	case err != nil:
		l.challenge(w, access, "Authentication failed. The broker's log has the cause.")
	case name != "":
		caller.Principal = auth.UserPrefix + name
		return caller, true
	case access.loginRequired:
		l.challenge(w, access, "The schema registry needs the login of a Kafka user: "+
			"the password, token or client certificate that the broker's listeners accept.")
	default:
		if err := l.hosts.check(r); err != nil {
			rest.WriteError(w, codeForbidden, err.Error())
			return caller, false
		}
		caller.Principal = codec.AnonymousPrincipal
		return caller, true
	}
	return caller, false
}

// logIn returns "" for a request without a login. A broker without SASL ignores the header
// Authorization, so clients can keep the settings that they had for another registry.
func (l *schemaLogins) logIn(r *http.Request, access *schemaAccess, host string) (name string, err error) {
	hasCertificate := r.TLS != nil && len(r.TLS.PeerCertificates) > 0
	listeners := access.saslListeners
	if hasCertificate {
		listeners = access.withCertificate
	}
	if len(listeners) > 0 {
		if name, password, given := r.BasicAuth(); given {
			return name, l.users.checkOn(r.Context(), listeners, host, name, password)
		}
		if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
			return l.users.checkToken(r.Context(), listeners, host, strings.TrimSpace(token))
		}
	}
	if !hasCertificate || !access.byCertificate {
		return "", nil
	}
	name, err = l.certificates.Principal(r.TLS)
	if err != nil {
		l.users.reject(host, err)
	}
	return name, err
}

func (l *schemaLogins) challenge(w http.ResponseWriter, access *schemaAccess, message string) {
	w.Header().Add("WWW-Authenticate", basicChallenge)
	if len(l.users.logins.validatorsOf(access.withCertificate)) > 0 {
		w.Header().Add("WWW-Authenticate", `Bearer realm="kaas"`)
	}
	rest.WriteError(w, codeUnauthorized, message)
}
