package console

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// consoleFormBytes is the largest form, as the browser encodes it.
const consoleFormBytes = 256 << 10

const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// admit sets the security headers. It answers and returns false if the request may come from another site's page.
func (c *Console) admit(w http.ResponseWriter, r *http.Request, caller Caller) bool {
	h := w.Header()
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin") // with no-referrer, a form's Origin would be null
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

// admitChange reads the form of a POST. Browsers add the login to requests of any site, so it answers and
// returns false if Sec-Fetch-Site or Origin names another one.
func admitChange(w http.ResponseWriter, r *http.Request) bool {
	if changes := slices.Contains([]string{"/produce", "/reset", "/restore"}, r.URL.Path); !changes || r.Method != http.MethodPost {
		w.Header().Set("Allow", "GET, HEAD"+toneIf(changes, ", POST"))
		http.Error(w, "this page does not take this method", http.StatusMethodNotAllowed)
		return false
	}
	if err := new(http.CrossOriginProtection).Check(r); err != nil {
		http.Error(w, "changes must come from the console's own pages; a proxy must keep the Host header", http.StatusForbidden)
		return false
	}
	// These fail only if the client has gone, or for a test's writer, which has no deadline.
	receiver := http.NewResponseController(w)
	_ = receiver.SetReadDeadline(time.Now().Add(consoleRequestTimeout))
	r.Body = http.MaxBytesReader(w, r.Body, consoleFormBytes)
	if err := r.ParseForm(); err != nil {
		http.Error(w, "the form is damaged, or larger than "+formatBytes(consoleFormBytes)+"; use kaas produce for large messages", http.StatusBadRequest)
		return false
	}
	_ = receiver.SetReadDeadline(time.Time{})
	return true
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
