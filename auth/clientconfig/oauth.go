package clientconfig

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
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"kaas/auth/tlsconfig"
	"kaas/internal/limits"
	"kaas/internal/text"
)

// ErrToken marks a failure to get an OAuth token.
var ErrToken = errors.New("cannot get a token from sasl.oauthbearer.token.endpoint.url")

// tokenClasses are the Java classes whose work is done here.
const tokenClasses = `org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler
	org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler
	org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever
	org.apache.kafka.common.security.oauthbearer.ClientCredentialsJwtRetriever
	org.apache.kafka.common.security.oauthbearer.FileJwtRetriever
	io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler`

// oauthOptions are those of Kafka's JAAS line, and then those of Strimzi's.
const oauthOptions = `clientId clientSecret scope unsecuredLoginStringClaim_sub
	oauth.client.id oauth.client.secret oauth.scope oauth.audience oauth.token.endpoint.uri oauth.access.token oauth.access.token.location`

func (c *Config) oauthMechanism(options map[string]string) (sasl.Mechanism, error) {
	extensions, issuerTLS := map[string]string{}, map[string]string{}
	if path := c.properties["https.ca.location"]; path != "" && path != "probe" {
		issuerTLS["ssl.truststore.location"] = path
	}
	for pair := range strings.SplitSeq(c.properties["sasl.oauthbearer.extensions"], ",") {
		if name, value, ok := strings.Cut(strings.TrimSpace(pair), "="); ok {
			extensions[name] = value
		} else if name != "" {
			return nil, errors.New("sasl.oauthbearer.extensions must be name=value, or several separated by commas")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if extension, ok := strings.CutPrefix(name, "extension_"); ok {
			extensions[extension] = options[name]
		} else if key := strings.TrimPrefix(name, "oauth."); strings.HasPrefix(key, "ssl.") && (listed(securityKeys, key) || listed(tuningKeys, key)) {
			issuerTLS[key] = options[name]
		} else if !listed(oauthOptions, name) {
			return nil, fmt.Errorf("the option %.60s of sasl.jaas.config is not supported; OAUTHBEARER takes clientId, clientSecret, scope, ssl.* and extension_*", name)
		}
	}
	fetch, err := c.tokenSource(options, issuerTLS)
	if err != nil {
		return nil, err
	}
	c.login = tokenLogin(fetch)
	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		token, err := fetch(ctx)
		if err != nil {
			return oauth.Auth{}, fmt.Errorf("%w: %v", ErrToken, err)
		}
		return oauth.Auth{Token: token, Extensions: extensions}, nil
	}), nil
}

func (c *Config) tokenSource(options, issuerTLS map[string]string) (func(context.Context) (string, error), error) {
	p := c.properties
	endpoint, err := url.Parse(cmp.Or(p["sasl.oauthbearer.token.endpoint.url"], options["oauth.token.endpoint.uri"]))
	switch token, path := options["oauth.access.token"], options["oauth.access.token.location"]; {
	case path != "":
		return func(context.Context) (string, error) { return readToken(path) }, nil
	case token != "":
		return func(context.Context) (string, error) { return token, nil }, nil
	case err != nil || !slices.Contains([]string{"file", "http", "https"}, endpoint.Scheme):
		return nil, errors.New("OAUTHBEARER needs sasl.oauthbearer.token.endpoint.url: the issuer's https URL, or a file: URL of a token")
	case endpoint.Scheme == "file":
		return func(context.Context) (string, error) { return readToken(cmp.Or(endpoint.Path, endpoint.Opaque)) }, nil
	}
	credentials := &clientcredentials.Config{
		ClientID:     cmp.Or(p["sasl.oauthbearer.client.credentials.client.id"], options["clientId"], options["oauth.client.id"]),
		ClientSecret: cmp.Or(p["sasl.oauthbearer.client.credentials.client.secret"], options["clientSecret"], options["oauth.client.secret"]),
		Scopes:       strings.Fields(cmp.Or(p["sasl.oauthbearer.scope"], options["scope"], options["oauth.scope"])),
		TokenURL:     endpoint.String(),
	}
	if audience := options["oauth.audience"]; audience != "" {
		credentials.EndpointParams = url.Values{"audience": {audience}}
	}
	if credentials.ClientID == "" || credentials.ClientSecret == "" {
		return nil, errors.New("OAUTHBEARER needs clientId and clientSecret in sasl.jaas.config")
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	if endpoint.Scheme == "https" && len(issuerTLS) > 0 {
		issuer, err := tlsconfig.NewHTTPSClient(issuerTLS)
		if err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		for _, warning := range issuer.Warnings {
			c.warnf("sasl.jaas.config: %s", warning)
		}
		c.issuerTLS = issuer
		transport.TLSClientConfig = issuer.For(endpoint.Hostname())
	}
	client := &http.Client{Transport: transport, Timeout: limits.ClientConnectTimeout, CheckRedirect: func(next *http.Request, via []*http.Request) error {
		// The TLS configuration checks the name of this host, and the secret is meant for it.
		if next.URL.Scheme != endpoint.Scheme || next.URL.Host != endpoint.Host || len(via) > 5 {
			return http.ErrUseLastResponse
		}
		return nil
	}}
	return func(ctx context.Context) (string, error) {
		return requestToken(context.WithValue(ctx, oauth2.HTTPClient, client), credentials)
	}, nil
}

func readToken(path string) (string, error) {
	f, err := os.Open(filepath.Clean(path))
	if err != nil {
		return "", err
	}
	token, err := io.ReadAll(text.NewReader(io.LimitReader(f, limits.ClientSecretBytes)))
	return strings.TrimSpace(string(token)), errors.Join(err, f.Close())
}

func requestToken(ctx context.Context, credentials *clientcredentials.Config) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, limits.ClientConnectTimeout)
	defer cancel()
	token, err := credentials.Token(ctx)
	if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its text has the response body, which may echo the secret
		return "", fmt.Errorf("the issuer answered %s; check the URL, the client id, secret and scope", refused.Response.Status)
	} else if err != nil {
		if failed, ok := errors.AsType[*url.Error](err); ok {
			failed.URL = text.RedactURL(failed.URL)
		}
		return "", err
	}
	return token.AccessToken, nil
}
