package oauth

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"kaas/internal/testkit/testutil"
)

const (
	seedHeader = `{"alg":"EdDSA","kid":"k"}`
	seedClaims = `{"sub":"alice","iss":"idp","aud":["kaas"],"iat":1,"nbf":1,"exp":1000060,` +
		`"scope":["a","b"]}`
)

// fixedKey is the same in each process, so that a saved input fails again.
var fixedKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

func signText(header, payload string) string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(header)) + "." + encode([]byte(payload))
	return text + "." + encode(ed25519.Sign(fixedKey, []byte(text)))
}

func validatorWith(keys ...jose.JSONWebKey) *Validator {
	v := &Validator{options: options(""), keys: &keySet{}}
	v.keys.current.Store(&snapshot{keys: keys})
	return v
}

// The token is signed after the mutation, or its claims would never be read.
func FuzzToken(f *testing.F) {
	v := validatorWith(jose.JSONWebKey{Key: fixedKey.Public(), KeyID: "k"})
	_, _, err := v.Validate(signText(seedHeader, seedClaims), now)
	testutil.Must(f, err)
	f.Add(seedHeader, seedClaims, "AAAA")
	f.Add(`{"alg":"none"}`, seedClaims, "")
	f.Add(`{"alg":"EdDSA","crit":["b64"],"b64":true}`,
		`{"sub":" a ","iss":"idp","aud":"kaas","iat":-1.5,"exp":9e18,"scope":"a"}`, ".")
	f.Fuzz(func(t *testing.T, header, payload, signature string) {
		token := signText(header, payload)
		unsigned := token[:strings.LastIndex(token, ".")+1] + signature
		if _, _, err := v.Validate(unsigned, now); err == nil {
			t.Fatalf("%q is accepted", unsigned)
		}
		user, expires, err := v.Validate(token, now)
		if err != nil {
			return
		}
		var all claims
		testutil.Must(t, json.Unmarshal([]byte(payload), &all))
		subject, _ := all["sub"].(string)
		expiry, _ := all["exp"].(float64)
		expired := expiry <= float64(now.Add(-v.options.ClockSkew).Unix()) || !expires.After(now)
		if user == "" || user != strings.TrimSpace(subject) || all["iss"] != "idp" || expired {
			t.Fatalf("%s logs in as %q until %v", payload, user, expires)
		}
	})
}

// Each key that is taken can be used, and verifies only its own signatures.
func FuzzKeySet(f *testing.F) {
	ec := newKey("k")
	f.Add(setOf(ec.Public()))
	f.Add(setOf(jose.JSONWebKey{Key: fixedKey.Public(), Use: "sig"}))
	f.Add([]byte(`{"keys":[{"use":"enc"},{"kty":"RSA","alg":"RSA","e":"AQAB","x5c":["MAA="],"n":"` +
		strings.Repeat("/", 344) + `"}]}`))
	var tokens []string
	for _, algorithm := range algorithms {
		tokens = append(tokens, signText(fmt.Sprintf(`{"alg":%q}`, algorithm), seedClaims))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, _, err := parseKeys(text)
		if err != nil {
			return
		}
		for _, key := range keys {
			if !key.Valid() || !key.IsPublic() {
				t.Fatalf("%+v is taken", key)
			}
			for _, token := range tokens {
				_, _, err := validatorWith(key).Validate(token, now)
				if err == nil && !reflect.DeepEqual(key.Key, fixedKey.Public()) {
					t.Fatalf("%+v verifies the signature of another key", key)
				}
			}
		}
	})
}
