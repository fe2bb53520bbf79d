package console

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// admit sets the security headers. It answers and returns false if the request may come from another site's page.
func (c *Console) admit(w http.ResponseWriter, r *http.Request, caller Caller) bool {
	h := w.Header()
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-store")
	site := r.Header.Get("Sec-Fetch-Site")
	switch {
	case !caller.LoggedIn && !c.knowsHost(HostName(r)):
		http.Error(w, "the console has no login and does not know this host name; "+
			"add the name to http.console.allowed.hosts, set http.auth.users, or use the IP address", http.StatusForbidden)
	case (site == "cross-site" || site == "same-site") && r.Header.Get("Sec-Fetch-Dest") != "document":
		http.Error(w, "other sites may link to the console, but not read or embed it", http.StatusForbidden)
	default:
		return true
	}
	return false
}

// knowsHost prevents DNS rebinding, in which a foreign page's own name resolves to this broker.
func (c *Console) knowsHost(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	same := func(known string) bool { return known != "" && strings.EqualFold(known, host) }
	return same("localhost") || slices.ContainsFunc(c.Hosts, same)
}

// HostName returns the name or address that a request asks for, without the port.
func HostName(r *http.Request) string {
	host := r.Host
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.TrimSuffix(strings.Trim(host, "[]"), ".")
}
