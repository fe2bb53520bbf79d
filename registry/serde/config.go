package serde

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

	"kaas/auth/expiry"
	"kaas/auth/tlsconfig"
	"kaas/internal/limits"
)

// registryDownloads is the number of schemas that are downloaded at once.
const registryDownloads = 4

const keyPrefix = "schema.registry."

// Open makes a registry from the properties of Confluent's serializers, without connecting. It returns
// nil if they have no schema.registry.url. Errors never quote a secret.
func Open(properties map[string]string) (r *Registry, warnings []string, err error) {
	client, stores, err := Connection{Properties: properties}.open()
	if r = New(client); r != nil {
		r.tls = stores
	}
	return r, warningsOf(stores), err
}

// Certificates returns those of the schema.registry.ssl.* properties.
func (r *Registry) Certificates() []expiry.Certificate { return r.tls.Certificates() }

func warningsOf(stores *tlsconfig.Client) []string {
	if stores == nil {
		return nil
	}
	return stores.Warnings
}

// New returns a registry that downloads with the client, or nil without one.
func New(client *sr.Client) *Registry {
	if client == nil {
		return nil
	}
	return &Registry{
		client: client, slots: make(chan struct{}, registryDownloads), asking: make(chan struct{}, registryDownloads),
		byID: map[address]*download{}, failed: map[address]*download{},
	}
}

// Connection says how to reach a registry.
type Connection struct {
	// Properties are those of Confluent's serializers.
	Properties map[string]string
	// KafkaLogin adds the Kafka client's own login to a request. It may be nil, and is used if the
	// properties ask for SASL_INHERIT.
	KafkaLogin func(*http.Request) error
	// ResponseBytes is the largest response. The default fits one schema.
	ResponseBytes int64
}

// setting reads a key of the login. Confluent's clients take those with and without the prefix.
func (c Connection) setting(key string) string {
	return cmp.Or(c.Properties[keyPrefix+key], c.Properties[key])
}

// InheritsLogin reports whether the user has asked to send the Kafka login to the registry.
func (c Connection) InheritsLogin() bool {
	return strings.EqualFold(c.setting("basic.auth.credentials.source"), "SASL_INHERIT")
}

// Client does not connect yet. It is nil if the properties have no schema.registry.url.
func (c Connection) Client() (_ *sr.Client, warnings []string, _ error) {
	client, stores, err := c.open()
	return client, warningsOf(stores), err
}

// open also returns the TLS settings, or nil if there are none.
func (c Connection) open() (*sr.Client, *tlsconfig.Client, error) {
	urls, userInfo, err := parseURLs(c.Properties[keyPrefix+"url"])
	if len(urls) == 0 {
		return nil, nil, err
	}
	login, err := c.login(userInfo)
	if err != nil {
		return nil, nil, err
	}
	transport, stores, err := newTransport(c.Properties)
	if err != nil {
		return nil, nil, err
	}
	client, err := c.newClient(urls, transport, login...)
	return client, stores, err
}

// login takes the name and password that a URL had.
func (c Connection) login(userInfo string) ([]sr.ClientOpt, error) {
	if c.InheritsLogin() && c.KafkaLogin != nil {
		return []sr.ClientOpt{sr.PreReq(c.KafkaLogin)}, nil
	}
	for key, supported := range map[string][]string{"basic.auth.credentials.source": {"URL", "USER_INFO"}, "bearer.auth.credentials.source": {"STATIC_TOKEN"}} {
		if source := c.setting(key); source != "" && !slices.Contains(supported, strings.ToUpper(source)) {
			return nil, fmt.Errorf("%s must be %s", key, strings.Join(supported, " or "))
		}
	}
	switch login, token := cmp.Or(c.setting("basic.auth.user.info"), userInfo), c.setting("bearer.auth.token"); {
	case login != "" && token != "":
		return nil, errors.New("the schema registry has both a password and bearer.auth.token; remove one")
	case token != "":
		return []sr.ClientOpt{sr.BearerToken(token)}, nil
	case login != "":
		user, password, ok := strings.Cut(login, ":")
		if !ok {
			return nil, errors.New("basic.auth.user.info must have the form name:password")
		}
		return []sr.ClientOpt{sr.BasicAuth(user, password)}, nil
	}
	return nil, nil
}

func (c Connection) newClient(urls []string, transport http.RoundTripper, more ...sr.ClientOpt) (*sr.Client, error) {
	maxBytes := cmp.Or(c.ResponseBytes, 2*limits.RegistrySchemaBytes) // JSON escapes the schema
	// The login is meant for the configured hosts alone.
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client := &http.Client{Transport: boundedTransport{transport, maxBytes}, CheckRedirect: stay}
	return sr.NewClient(append(more, sr.URLs(urls...), sr.UserAgent("kaas"), sr.HTTPClient(client))...)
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

func newTransport(properties map[string]string) (*http.Transport, *tlsconfig.Client, error) {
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
		return nil, nil, fmt.Errorf("schema.registry.ssl: %w", err)
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return client.Dial(ctx, &net.Dialer{Timeout: limits.RegistryTimeout}, address)
	}
	return &http.Transport{DialTLSContext: dial, IdleConnTimeout: limits.RegistryTimeout}, client, nil
}

// boundedTransport limits the size of responses.
type boundedTransport struct {
	http.RoundTripper
	maxBytes int64
}

func (t boundedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(request)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, t.maxBytes)
	}
	return response, err
}
