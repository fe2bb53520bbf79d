package server

import (
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"strings"

	"kaas/meta/config"
)

// httpTLSSettings makes a required client certificate optional in the handshake, because probes
// have none. requireLogin asks for it on the other paths.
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

func requiresCertificate(cfg *config.Broker) bool {
	return cfg.HTTPTLSEnable && httpTLSSettings{cfg.ForListener(config.HTTPListener)}.requiresCertificate()
}

// requireLogin guards every path except the probes with the configured logins.
func requireLogin(cfg *config.Broker, next http.Handler) http.Handler {
	needsCertificate := requiresCertificate(cfg)
	var users basicUsers
	for name, password := range cfg.HTTPUsers() {
		users = append(users, basicDigest(name, password))
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/healthz" || r.URL.Path == "/readyz":
			next.ServeHTTP(w, r)
		case needsCertificate && (r.TLS == nil || len(r.TLS.PeerCertificates) == 0):
			http.Error(w, "this path needs a client certificate", http.StatusForbidden)
		case len(users) > 0 && !users.admit(r):
			w.Header().Set("WWW-Authenticate", `Basic realm="kaas", charset="UTF-8"`)
			http.Error(w, "this path needs a name and password from http.auth.users", http.StatusUnauthorized)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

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
