// Package oauth validates signed JSON Web Tokens against a JSON Web Key Set, as Kafka's
// OAuthBearerValidatorCallbackHandler does (KIP-768).
package oauth

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"kaas/auth/expiry"
)

// Options are the sasl.oauthbearer.* keys of a listener.
type Options struct {
	// URL of the key set, with the scheme file, http or https.
	URL string
	// CAFile and TokenFile hold the CA certificates of an https endpoint and a bearer token for it.
	CAFile, TokenFile string
	// JAASOptions are those of sasl.jaas.config. Its ssl.* options hold for an https endpoint.
	JAASOptions map[string]string
	// Refresh is the time between two reads of the key set. After a failure it is Backoff, which
	// doubles up to MaxBackoff.
	Refresh, Backoff, MaxBackoff time.Duration

	// Issuer must be the token's, and Audiences must include one of the token's. Each may be
	// empty only if AnyIssuer or AnyAudience says so.
	Issuer                 string
	Audiences              []string
	AnyIssuer, AnyAudience bool
	// SubjectClaim names the claim with the user name.
	SubjectClaim, ScopeClaim string
	ClockSkew                time.Duration

	Logger *slog.Logger
}

// algorithms has neither "none" nor HMAC, for which a public key would serve as the secret.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Validator checks tokens. It is safe for concurrent use.
type Validator struct {
	options Options
	keys    *keySet
}

// Start reads a key set from a file at once. It does not wait for an HTTP endpoint, so that the
// broker's other clients do not depend on it.
func Start(o Options) (*Validator, error) {
	if o.Issuer == "" && !o.AnyIssuer {
		return nil, errors.New("set sasl.oauthbearer.expected.issuer, or sasl.oauthbearer.allow.unverified.issuer=true to accept tokens of any issuer")
	}
	if len(o.Audiences) == 0 && !o.AnyAudience {
		return nil, errors.New("set sasl.oauthbearer.expected.audience, or sasl.oauthbearer.allow.unverified.audience=true to accept tokens for any audience")
	}
	keys, err := startKeySet(o)
	if err != nil {
		return nil, err
	}
	return &Validator{o, keys}, nil
}

// Certificates returns those with which the key set is fetched.
func (v *Validator) Certificates() []expiry.Certificate { return v.keys.source.tls.Certificates() }

// Close stops refreshing the keys.
func (v *Validator) Close() { v.keys.close() }

// Prepare reads the key set again if it lacks the token's key, as it does after a rotation.
func (v *Validator) Prepare(ctx context.Context, token string) {
	if parsed, err := jwt.ParseSigned(token, algorithms); err == nil {
		v.keys.await(ctx, parsed.Headers[0])
	}
}

// Validate returns the token's user and the end of its session.
func (v *Validator) Validate(token string, now time.Time) (user string, expires time.Time, err error) {
	registered, all, err := v.verify(token)
	if err != nil {
		return "", time.Time{}, err
	}
	if user, _ = all[v.options.SubjectClaim].(string); strings.TrimSpace(user) == "" {
		return "", time.Time{}, fmt.Errorf("the token has no user name in the claim %q", v.options.SubjectClaim)
	}
	user = strings.TrimSpace(user)
	if err := errors.Join(v.checkClaims(registered, now), checkScope(all[v.options.ScopeClaim])); err != nil {
		return "", time.Time{}, fmt.Errorf("the token of %.100q: %w", user, err)
	}
	if expires = registered.Expiry.Time(); !expires.After(now) {
		expires = expires.Add(v.options.ClockSkew) // or the session would be over before it began
	}
	return user, expires, nil
}

// verify checks the signature. The library's errors may quote the token, so they are left out.
func (v *Validator) verify(token string) (registered *jwt.Claims, all map[string]any, err error) {
	parsed, err := jwt.ParseSigned(token, algorithms)
	if err != nil {
		return nil, nil, errors.New("the token is not a JWT signed with RSA, ECDSA or EdDSA")
	}
	header := parsed.Headers[0]
	keys := v.keys.current.Load().matching(header)
	if len(keys) == 0 {
		return nil, nil, fmt.Errorf("the key set has no key with the id %.100q for %s", header.KeyID, header.Algorithm)
	}
	registered = new(jwt.Claims)
	for _, key := range keys {
		if parsed.Claims(key.Key, registered, &all) == nil {
			return registered, all, nil
		}
	}
	return nil, nil, fmt.Errorf("the token's signature does not match the key %.100q, or its claims are malformed", header.KeyID)
}

func (v *Validator) checkClaims(claims *jwt.Claims, now time.Time) error {
	o := &v.options
	switch {
	case claims.Expiry == nil || claims.IssuedAt == nil:
		return errors.New("it must have the claims exp and iat")
	case !claims.Expiry.Time().After(now.Add(-o.ClockSkew)):
		return fmt.Errorf("it expired at %s", claims.Expiry.Time().UTC().Format(time.RFC3339))
	case claims.NotBefore != nil && claims.NotBefore.Time().After(now.Add(o.ClockSkew)):
		return fmt.Errorf("it is not valid before %s", claims.NotBefore.Time().UTC().Format(time.RFC3339))
	case o.Issuer != "" && claims.Issuer != o.Issuer:
		return fmt.Errorf("its issuer %.200q is not sasl.oauthbearer.expected.issuer", claims.Issuer)
	case len(o.Audiences) > 0 && !slices.ContainsFunc(o.Audiences, claims.Audience.Contains):
		return fmt.Errorf("its audience %.200q is not in sasl.oauthbearer.expected.audience", strings.Join(claims.Audience, ","))
	}
	return nil
}

// checkScope refuses what Kafka does: an empty or a repeated scope. Scopes grant nothing.
func checkScope(claim any) error {
	scopes, _ := claim.([]any)
	if single, ok := claim.(string); ok {
		scopes = []any{single}
	}
	seen := map[string]bool{}
	for _, scope := range scopes {
		name, _ := scope.(string)
		if name = strings.TrimSpace(name); name == "" || seen[name] {
			return errors.New("one of its scopes is empty or repeated")
		}
		seen[name] = true
	}
	return nil
}
