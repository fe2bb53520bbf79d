package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/base/limits"
	"kaas/internal/security/tlsconfig"
)

// registryDownloads is the number of schemas that are downloaded at once.
const registryDownloads = 4

const keyPrefix = "schema.registry."

// Open makes a registry from the properties of Confluent's serializers, without connecting. It returns
// nil if they have no schema.registry.url. Errors never quote a secret.
func Open(properties map[string]string) (r *Registry, warnings []string, err error) {
	// Confluent's clients take the keys of the login with and without the prefix.
	get := func(key string) string { return cmp.Or(properties[keyPrefix+key], properties[key]) }
	urls, login, err := parseURLs(properties[keyPrefix+"url"])
	if len(urls) == 0 {
		return nil, nil, err
	}
	options := []sr.ClientOpt{sr.URLs(urls...), sr.UserAgent("kaas")}
	for key, supported := range map[string][]string{"basic.auth.credentials.source": {"URL", "USER_INFO"}, "bearer.auth.credentials.source": {"STATIC_TOKEN"}} {
		if source := get(key); source != "" && !slices.Contains(supported, strings.ToUpper(source)) {
			return nil, nil, fmt.Errorf("%s must be %s", key, strings.Join(supported, " or "))
		}
	}
	switch login, token := cmp.Or(get("basic.auth.user.info"), login), get("bearer.auth.token"); {
	case login != "" && token != "":
		return nil, nil, errors.New("the schema registry has both a password and bearer.auth.token; remove one")
	case token != "":
		options = append(options, sr.BearerToken(token))
	case login != "":
		user, password, ok := strings.Cut(login, ":")
		if !ok {
			return nil, nil, errors.New("basic.auth.user.info must have the form name:password")
		}
		options = append(options, sr.BasicAuth(user, password))
	}
	transport, warnings, err := newTransport(properties)
	if err != nil {
		return nil, nil, fmt.Errorf("schema.registry.ssl: %w", err)
	}
	// The login is meant for the configured hosts alone.
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client, err := sr.NewClient(append(options, sr.HTTPClient(&http.Client{Transport: boundedTransport{transport}, CheckRedirect: stay}))...)
	r = &Registry{client: client, slots: make(chan struct{}, registryDownloads), byID: map[address]*download{}, failed: map[address]*download{}}
	return r, warnings, err
}

// parseURLs takes the login out of the URLs.
func parseURLs(list string) (urls []string, login string, _ error) {
	for text := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return nil, "", errors.New("schema.registry.url must be http:// or https:// URLs, separated by commas")
		}
		if strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") { // errors would quote the password
			return nil, "", errors.New("schema.registry.url has an @ after its host; " +
				"percent-encode the password, or put it into basic.auth.user.info")
		}
		if password, given := u.User.Password(); given {
			login = u.User.Username() + ":" + password
		}
		u.User = nil
		urls = append(urls, u.String())
	}
	return urls, login, nil
}

func newTransport(properties map[string]string) (*http.Transport, []string, error) {
	settings := map[string]string{}
	for key, value := range properties {
		if name, ok := strings.CutPrefix(key, keyPrefix+"ssl."); ok && value != "" {
			settings["ssl."+name] = value
		}
	}
	if len(settings) == 0 {
		return &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: limits.RegistryTimeout}, nil, nil
	}
	if path := settings["ssl.ca.location"]; path != "" && settings["ssl.truststore.location"] == "" {
		settings["ssl.truststore.location"] = path
	}
	client, err := tlsconfig.NewHTTPSClient(settings)
	if err != nil {
		return nil, nil, err
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return client.Dial(ctx, &net.Dialer{Timeout: limits.RegistryTimeout}, address)
	}
	return &http.Transport{DialTLSContext: dial, IdleConnTimeout: limits.RegistryTimeout}, client.Warnings, nil
}

// boundedTransport limits the size of responses.
type boundedTransport struct{ http.RoundTripper }

func (t boundedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(request)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, 2*limits.RegistrySchemaBytes) // JSON escapes the schema
	}
	return response, err
}
