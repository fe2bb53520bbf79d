package oauth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"kaas/internal/limits"
)

var now = time.Unix(1_000_000, 0)

type claims = map[string]any

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newKey(id string) jose.JSONWebKey {
	return jose.JSONWebKey{Key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), KeyID: id, Algorithm: "ES256"}
}

func setOf(keys ...jose.JSONWebKey) []byte { return must(json.Marshal(jose.JSONWebKeySet{Keys: keys})) }

// sign makes a valid token of alice, with the given claims replaced. nil removes one.
func sign(key jose.JSONWebKey, changes claims) string {
	all := claims{"sub": "alice", "iss": "idp", "aud": "kaas", "iat": now.Unix(), "exp": now.Unix() + 60}
	maps.Copy(all, changes)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil))
	return must(jwt.Signed(signer).Claims(all).Serialize())
}

func write(t *testing.T, path string, content []byte) string {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func options(url string) Options {
	return Options{URL: url, Refresh: time.Hour, Backoff: time.Minute, MaxBackoff: time.Minute, Issuer: "idp", Audiences: []string{"other", "kaas"},
		SubjectClaim: "sub", ScopeClaim: "scope", ClockSkew: 30 * time.Second, Logger: slog.New(slog.DiscardHandler)}
}

func start(t *testing.T, o Options) *Validator {
	t.Helper()
	v := must(Start(o))
	t.Cleanup(v.Close)
	return v
}

func accepts(t *testing.T, v *Validator, token string) bool {
	v.Prepare(t.Context(), token)
	_, _, err := v.Validate(token, now)
	return err == nil
}

func says(err error, text string) bool { return err != nil && strings.Contains(err.Error(), text) }

func TestTokens(t *testing.T) {
	t.Parallel()
	key, private := newKey("ec"), must(rsa.GenerateKey(rand.Reader, minRSABits))
	rsaKey := jose.JSONWebKey{Key: private, KeyID: "rsa", Algorithm: "RS256"}
	weak := jose.JSONWebKey{Key: must(rsa.GenerateKey(rand.Reader, 1024)), KeyID: "weak", Algorithm: "RS256"}
	shared := jose.JSONWebKey{Key: []byte(strings.Repeat("s", 32)), KeyID: "shared", Algorithm: "HS256"}
	confused := jose.JSONWebKey{Key: must(x509.MarshalPKIXPublicKey(private.Public())), KeyID: "rsa", Algorithm: "HS256"}
	o := options("file:" + write(t, filepath.Join(t.TempDir(), "jwks"), setOf(key.Public(), rsaKey.Public(), weak.Public(), shared)))
	v := start(t, o)
	for name, c := range map[string]struct {
		token     string
		lifetimeS int64
		refusal   string
	}{
		"ECDSA":            {sign(key, nil), 60, ""},
		"RSA":              {sign(rsaKey, claims{"aud": []string{"x", "kaas"}, "scope": []string{"a", "b"}}), 60, ""},
		"expired in skew":  {sign(key, claims{"exp": now.Unix() - 10}), 20, ""},
		"early in skew":    {sign(key, claims{"nbf": now.Unix() + 10}), 60, ""},
		"expired":          {sign(key, claims{"exp": now.Unix() - 30}), 0, "it expired at"},
		"early":            {sign(key, claims{"nbf": now.Unix() + 31}), 0, "not valid before"},
		"no exp":           {sign(key, claims{"exp": nil}), 0, "exp and iat"},
		"no iat":           {sign(key, claims{"iat": nil}), 0, "exp and iat"},
		"no sub":           {sign(key, claims{"sub": " "}), 0, "no user name"},
		"no audience":      {sign(key, claims{"aud": nil}), 0, "its audience"},
		"wrong audience":   {sign(key, claims{"aud": "x"}), 0, "its audience"},
		"wrong issuer":     {sign(key, claims{"iss": "x"}), 0, "its issuer"},
		"repeated scope":   {sign(key, claims{"scope": []string{"a", "a"}}), 0, "empty or repeated"},
		"wrong key":        {sign(newKey("ec"), nil), 0, "signature does not match"},
		"short RSA key":    {sign(weak, nil), 0, "has no key"},
		"symmetric key":    {sign(shared, nil), 0, "not a JWT signed with"},
		"HMAC, public key": {sign(confused, nil), 0, "not a JWT signed with"},
		"alg none":         {base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + strings.Split(sign(key, nil), ".")[1] + ".", 0, "not a JWT signed with"},
	} {
		user, expires, err := v.Validate(c.token, now)
		if c.lifetimeS == 0 && (!says(err, c.refusal) || strings.Contains(err.Error(), strings.Split(c.token, ".")[1])) ||
			c.lifetimeS > 0 && (user != "alice" || expires.Unix() != now.Unix()+c.lifetimeS) {
			t.Errorf("%s: user %q until %v, error %v", name, user, expires, err)
		}
	}
	o.SubjectClaim, o.Audiences = "email", nil
	token := sign(key, claims{"email": "a@example.com"})
	if _, err := Start(o); !says(err, "allow.unverified.audience") {
		t.Errorf("no audience and no opt-out: %v", err)
	}
	o.AnyAudience, o.Issuer = true, ""
	if _, err := Start(o); !says(err, "allow.unverified.issuer") {
		t.Errorf("no issuer and no opt-out: %v", err)
	}
	o.AnyIssuer = true
	if user, _, err := start(t, o).Validate(token, now); user != "a@example.com" {
		t.Error(user, err)
	}
}

func TestRotation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		old, next := newKey("old"), newKey("next")
		path := write(t, filepath.Join(t.TempDir(), "jwks"), setOf(old.Public()))
		v := start(t, options("file://"+path))
		write(t, path, []byte("damaged"))
		begun := time.Now()
		var logins sync.WaitGroup
		for range 20 {
			logins.Go(func() { accepts(t, v, sign(next, nil)) })
		}
		time.Sleep(time.Millisecond)
		accepts(t, v, sign(next, nil))
		logins.Wait()
		if took := v.keys.current.Load().begunAt.Sub(begun); took != jwksRefetchInterval || !accepts(t, v, sign(old, nil)) {
			t.Errorf("the keys were read again after %v, or the old ones are lost", took)
		}
		time.Sleep(time.Millisecond)
		write(t, path, setOf(next.Public()))
		if !accepts(t, v, sign(next, nil)) || accepts(t, v, sign(old, nil)) {
			t.Error("an unknown key id does not bring the new keys")
		}
		write(t, path, []byte(`{"keys": []}`))
		time.Sleep(2 * time.Hour)
		if accepts(t, v, sign(next, nil)) {
			t.Error("a withdrawn key survives the refresh")
		}
	})
}

func TestEndpoint(t *testing.T) {
	t.Parallel()
	key, hanging := newKey("k"), make(chan struct{})
	var hang atomic.Bool
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "Bearer account":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/moved":
			http.Redirect(w, r, "/", http.StatusFound)
		case r.URL.Path == "/large":
			w.Write(make([]byte, limits.JWKSBytes+1))
		case hang.CompareAndSwap(true, false):
			close(hanging)
			<-r.Context().Done()
		default:
			w.Write(setOf(key.Public()))
		}
	}))
	t.Cleanup(server.Close)
	o := options(server.URL)
	o.CAFile = write(t, filepath.Join(t.TempDir(), "ca"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	o.TokenFile, o.Refresh = write(t, filepath.Join(t.TempDir(), "token"), []byte("account\n")), 0
	v := start(t, o)
	<-v.keys.current.Load().replaced
	hang.Store(true)
	<-hanging
	if !accepts(t, v, sign(key, nil)) {
		t.Error("a valid token is refused while the endpoint hangs")
	}
	for path, want := range map[string]string{"/moved": "302", "/large": "larger than"} {
		o.URL = server.URL + path
		if _, err := must(newSource(o)).read(t.Context()); !says(err, want) {
			t.Errorf("%s: %v", path, err)
		}
	}
	for _, o.URL = range []string{"", "ftp://127.0.0.1/keys", strings.Replace(server.URL, "https", "http", 1)} {
		if _, err := newSource(o); !says(err, "https: URL") {
			t.Errorf("the bearer token would go to %q: %v", o.URL, err)
		}
	}
	if _, err := Start(options("file:" + filepath.Join(t.TempDir(), "missing"))); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}
