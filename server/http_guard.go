package server

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"kaas/meta/config"
)

// This file keeps the pages of other sites away from everything that is served over HTTP. A page
// has two ways to use its visitor's network. It can name our address, which checkSite refuses. Or
// it can have its own name resolve to our address (DNS rebinding), which knownHosts refuses.

const allowedHostsKey = "http.console.allowed.hosts"

var errOtherSite = errors.New("other sites may link to this address, but only its own pages may read " +
	"or change anything; a proxy must keep the Host header")

// checkSite also applies to callers with a login, because browsers add that to any site's requests.
func checkSite(r *http.Request) error {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "same-origin", "none":
		return nil
	case "": // browsers send it only to https and to localhost
		origin := r.Header.Get("Origin")
		if origin == "" {
			return nil
		}
		if u, err := url.Parse(origin); err == nil && strings.EqualFold(u.Host, r.Host) {
			return nil
		}
	default:
		reads := r.Method == http.MethodGet || r.Method == http.MethodHead
		if reads && r.Header.Get("Sec-Fetch-Dest") == "document" {
			return nil
		}
	}
	return errOtherSite
}

// knownHosts checks the host name that a caller without a login asks for. A login is enough
// otherwise, because a browser does not give it to a page of another name. It is immutable.
type knownHosts struct {
	// names are those that the operator has given this process, in lower case.
	names []string
	// machine is the host name in lower case, or "".
	machine string
	// inPod says that a sidecar may forward other programs over loopback, without a header.
	inPod bool
}

func newKnownHosts(cfg *config.Broker) *knownHosts {
	machine, _ := os.Hostname() // without one, there is one name less
	names := append([]string{"localhost", machine, hostName(cfg.HTTPAddress)}, cfg.HTTPConsoleAllowedHosts...)
	for _, l := range cfg.Listeners {
		names = append(names, l.Host, l.AdvertisedHost)
	}
	for _, address := range schemaAddresses(cfg) {
		names = append(names, address.host)
	}
	if u, err := url.Parse(cfg.ForListener(schemaListenerName).Get("schema.registry.advertised.url")); err == nil {
		names = append(names, u.Host)
	}
	for i, name := range names {
		names[i] = hostName(name)
	}
	return &knownHosts{names: names, machine: hostName(machine), inPod: os.Getenv("MY_POD_NAME") != ""}
}

// checkForBrowser accepts only IP addresses and the known names.
func (k *knownHosts) checkForBrowser(r *http.Request) error {
	host := hostName(r.Host)
	if slices.Contains(k.names, host) {
		return nil
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return nil
	}
	return fmt.Errorf("this host name is not known, and the caller has no login; use the IP address, "+
		"or add the name to the broker's configuration: %s=%s", allowedHostsKey, host)
}

// check is checkForBrowser for paths that programs use too. They call by the names of services,
// aliases and ingresses, which the broker cannot know, and rebinding needs a browser.
func (k *knownHosts) check(r *http.Request) error {
	if !mayBeBrowser(r) && k.admitsProgram(r) {
		return nil
	}
	return k.checkForBrowser(r)
}

// privateSuffixes end names that nobody can register in the public DNS.
var privateSuffixes = []string{".localhost", ".local", ".localdomain", ".internal", ".svc", ".home.arpa"}

// admitsProgram refuses only a public name that leads straight to loopback. That is how rebinding
// looks on a workstation, so it is refused even if mayBeBrowser has missed the browser.
func (k *knownHosts) admitsProgram(r *http.Request) bool {
	if k.inPod || r.TLS != nil || !localAddress(r).IsLoopback() {
		return true
	}
	host := hostName(r.Host)
	first, _, qualified := strings.Cut(host, ".")
	endsWith := func(suffix string) bool { return strings.HasSuffix(host, suffix) }
	return !qualified || first == k.machine || slices.ContainsFunc(privateSuffixes, endsWith) || isProxied(r)
}

// mayBeBrowser looks for what browsers send. In a GET to its own plain HTTP origin, a page's script
// can drop or replace all of that except Accept-Language, of which it can change only the value.
// The fetch of Node.js sends that header too, but with a Sec-Fetch-Mode. A script cannot set this
// one, and a browser never sends it without Sec-Fetch-Site.
func mayBeBrowser(r *http.Request) bool {
	has := func(header string) bool { return len(r.Header[header]) > 0 }
	return has("Origin") || has("Referer") || has("Sec-Fetch-Site") ||
		has("Accept-Language") && !has("Sec-Fetch-Mode") || strings.HasPrefix(r.UserAgent(), "Mozilla/")
}

// proxyHeaders are the lower-case beginnings of the headers that proxies and sidecars add.
var proxyHeaders = []string{"forwarded", "x-forwarded-", "x-real-ip", "via", "x-envoy-", "l5d-"}

func isProxied(r *http.Request) bool {
	for name := range r.Header {
		name = strings.ToLower(name)
		if slices.ContainsFunc(proxyHeaders, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			return true
		}
	}
	return false
}

// hostName returns a name or an address in lower case, without the port.
func hostName(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
}

// localAddress returns the address at which a request has arrived.
func localAddress(r *http.Request) netip.Addr {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr) // nil gives the zero value
	return local.AddrPort().Addr().Unmap()
}

// remoteAddress returns the zero value if there is none. That is not local and matches no ACL's host.
func remoteAddress(r *http.Request) netip.Addr {
	remote, _ := netip.ParseAddrPort(r.RemoteAddr)
	return remote.Addr().Unmap()
}
