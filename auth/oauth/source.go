package oauth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"strings"

	"kaas/auth/tlsconfig"
	"kaas/internal/limits"
)

// source is the file or the endpoint that has a key set.
type source struct {
	// name is the URL without user and query, which may hold secrets.
	name string
	// location is a path if client is nil, and a URL otherwise.
	location  string
	client    *http.Client
	tokenFile string
	// tls is nil with the default settings.
	tls *tlsconfig.Client
}

func newSource(o Options) (*source, error) {
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme != "file" && (u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		return nil, errors.New("sasl.oauthbearer.jwks.endpoint.url must be a file:, http: or https: URL of the keys that sign tokens; unsecured tokens are not accepted")
	}
	s := &source{name: (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String(), location: o.URL, tokenFile: o.TokenFile}
	if u.Scheme != "https" && (o.TokenFile != "" || o.CAFile != "") {
		return nil, errors.New("sasl.oauthbearer.jwks.endpoint.token.location and ca.location need an https: URL")
	}
	if u.Scheme == "file" {
		s.location = cmp.Or(u.Path, u.Opaque)
		return s, nil
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: limits.JWKSBytes}
	if u.Scheme == "https" {
		if s.tls, err = issuerTLS(o); err != nil {
			return nil, err
		}
		if s.tls != nil {
			transport.TLSClientConfig = s.tls.For(u.Hostname())
		}
	}
	// A redirect could lead from https to http, or take the bearer token elsewhere.
	s.client = &http.Client{Transport: transport, Timeout: limits.JWKSTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return s, nil
}

// issuerTLS returns nil, which selects the defaults, if nothing is set.
func issuerTLS(o Options) (*tlsconfig.Client, error) {
	const caKey, storeKey = "sasl.oauthbearer.jwks.endpoint.ca.location", "ssl.truststore.location"
	settings, origin := map[string]string{}, "sasl.jaas.config"
	maps.Copy(settings, o.JAASOptions)
	maps.DeleteFunc(settings, func(name, _ string) bool { return !strings.HasPrefix(name, "ssl.") })
	if o.CAFile != "" { // it takes the place of the JAAS line's trust store
		maps.DeleteFunc(settings, func(name, _ string) bool { return strings.HasPrefix(name, "ssl.truststore.") })
		settings[storeKey], origin = o.CAFile, caKey
		if o.JAASOptions[storeKey]+o.JAASOptions["ssl.truststore.certificates"] != "" {
			o.Logger.Warn("the trust store of sasl.jaas.config is not used, because " + caKey + " is set")
		}
	}
	if len(settings) == 0 {
		return nil, nil
	}
	client, err := tlsconfig.NewHTTPSClient(settings)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", origin, err)
	}
	for _, warning := range client.Warnings {
		o.Logger.Warn("check the TLS configuration", "reason", origin+": "+warning)
	}
	return client, nil
}

func (s *source) read(ctx context.Context) ([]byte, error) {
	if s.client == nil {
		return readFile(s.location)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.location, nil)
	if err != nil {
		return nil, withoutURL(err)
	}
	if s.tokenFile != "" {
		token, err := readFile(s.tokenFile) // each time, because the kubelet rotates it
		if err != nil {
			return nil, fmt.Errorf("sasl.oauthbearer.jwks.endpoint.token.location: %w", err)
		}
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	}
	response, err := s.client.Do(request)
	if err != nil {
		return nil, withoutURL(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the endpoint answered with HTTP status %d", response.StatusCode)
	}
	return readBounded(response.Body)
}

func withoutURL(err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		return wrapped.Err
	}
	return err
}

func readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path) // opening a pipe would block
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return readBounded(file)
}

func readBounded(r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, limits.JWKSBytes+1))
	if len(text) > limits.JWKSBytes {
		return nil, fmt.Errorf("the content is larger than %d bytes", limits.JWKSBytes)
	}
	return text, err
}
