package oauth

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

func TestSpellingsOfKeys(t *testing.T) {
	t.Parallel()
	private, ec := must(rsa.GenerateKey(rand.Reader, minRSABits)), newKey("k")
	ed := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	rsaKey, edKey := jose.JSONWebKey{Key: private, KeyID: "k", Algorithm: "RS256"}, jose.JSONWebKey{Key: ed, KeyID: "k", Algorithm: "EdDSA"}
	standard, point := base64.StdEncoding.EncodeToString, must(ec.Key.(*ecdsa.PrivateKey).PublicKey.Bytes())
	for name, c := range map[string]struct {
		key     jose.JSONWebKey
		members claims
	}{
		"padded":            {rsaKey, claims{"n": base64.URLEncoding.EncodeToString(private.N.Bytes())}},
		"standard alphabet": {rsaKey, claims{"n": standard(private.N.Bytes()) + "\r\n"}},
		"sign byte":         {rsaKey, claims{"n": standard(append([]byte{0}, private.N.Bytes()...)), "e": "AAEAAQ=="}},
		"odd certificate":   {rsaKey, claims{"x5t": "AB:CD", "x5t#S256": "00", "x5c": []string{"MAA="}, "x5u": "%"}},
		"type as algorithm": {rsaKey, claims{"alg": "RSA"}},
		"long coordinate":   {ec, claims{"x": standard(append([]byte{0}, point[1:33]...))}},
		"Ed25519":           {edKey, claims{"x": standard(ed.Public().(ed25519.PublicKey))}},
	} {
		var members claims
		if err := json.Unmarshal(must(json.Marshal(c.key.Public())), &members); err != nil {
			t.Fatal(err)
		}
		maps.Copy(members, c.members)
		set := append([]byte("\uFEFF"), must(json.Marshal(claims{"keys": []claims{members}}))...)
		v, err := Start(options("file:" + write(t, filepath.Join(t.TempDir(), "jwks"), set)))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if !accepts(t, v, sign(c.key, nil)) {
			t.Errorf("%s: the token is refused", name)
		}
		v.Close()
	}
}

func TestUnusableKeysAreReportedOnce(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	o := options("file:" + write(t, filepath.Join(t.TempDir(), "jwks"), setOf(new(newKey("good")).Public(), jose.JSONWebKey{Key: []byte("s"), KeyID: "shared"})))
	o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	if err := start(t, o).keys.read(t.Context()); err != nil || strings.Count(log.String(), "shared") != 1 || strings.Contains(log.String(), "good") {
		t.Errorf("%v: %s", err, &log)
	}
}

func TestTrustStoreOfTheJAASLine(t *testing.T) {
	t.Parallel()
	key := newKey("k")
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(setOf(key.Public())) }))
	defer issuer.Close()
	ca := write(t, filepath.Join(t.TempDir(), "ca"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}))
	o := options(issuer.URL)
	o.JAASOptions = map[string]string{"ssl.truststore.type": "PEM", "ssl.truststore.location": ca, "ssl.endpoint.identification.algorithm": ""}
	if !accepts(t, start(t, o), sign(key, nil)) {
		t.Error("the token is refused")
	}
	o.URL = strings.Replace(issuer.URL, "127.0.0.1", "localhost", 1)
	if _, err := must(newSource(o)).read(t.Context()); err == nil || !strings.Contains(err.Error(), "not localhost") {
		t.Errorf("a certificate of another host: %v", err)
	}
}
