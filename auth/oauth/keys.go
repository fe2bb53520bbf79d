package oauth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"kaas/internal/text"
)

// minRSABits is what RFC 7518 requires.
const minRSABits = 2048

// webKey has the members of a JSON Web Key that verification needs. go-jose refuses a key for
// spellings that issuers use and Kafka reads, also in members such as x5t that nothing needs.
type webKey struct {
	Kty, Kid, Use, Alg, Crv string
	N, E, X, Y              string
	X5c                     []string
}

// parseKeys skips keys that cannot verify a signature, as RFC 7517 asks for unknown ones. It says
// why, except for keys that are meant for encryption.
func parseKeys(content []byte) (keys []jose.JSONWebKey, skipped []string, err error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	text, err := text.Decode(string(content))
	if err != nil || json.Unmarshal([]byte(text), &set) != nil || set.Keys == nil {
		return nil, nil, errors.New("the content is not a JSON Web Key Set")
	}
	for i, raw := range set.Keys {
		var k webKey
		var public crypto.PublicKey
		err := json.Unmarshal(raw, &k)
		if err == nil && k.Use == "enc" {
			continue
		} else if err == nil {
			public, err = k.public()
		}
		if err != nil {
			skipped = append(skipped, fmt.Sprintf("key %d (%.100q): %v", i+1, k.Kid, err))
			continue
		}
		if k.Alg == k.Kty { // some issuers repeat the type here
			k.Alg = ""
		}
		keys = append(keys, jose.JSONWebKey{Key: public, KeyID: k.Kid, Algorithm: k.Alg})
	}
	return keys, skipped, nil
}

func (k webKey) public() (crypto.PublicKey, error) {
	if k.Use != "" && k.Use != "sig" || k.Alg != "" && k.Alg != k.Kty && !slices.Contains(algorithms, jose.SignatureAlgorithm(k.Alg)) {
		return nil, fmt.Errorf("its use %.20q or its algorithm %.20q is not for RSA, ECDSA or EdDSA signatures", k.Use, k.Alg)
	}
	key, err := k.fromNumbers()
	if err != nil || len(k.X5c) == 0 {
		return key, err
	}
	// As in Kafka, a certificate adds no trust, but it must not contradict the key.
	if certificate, err := x509.ParseCertificate(decode(k.X5c[0])); err == nil && !key.Equal(certificate.PublicKey) {
		return nil, errors.New("the certificate in x5c has another key")
	}
	return key, nil
}

func (k webKey) fromNumbers() (interface{ Equal(crypto.PublicKey) bool }, error) {
	curve := map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}[k.Crv]
	number := func(text string) *big.Int { return new(big.Int).SetBytes(decode(text)) }
	switch {
	case k.Kty == "RSA":
		n, e := number(k.N), number(k.E)
		if n.BitLen() < minRSABits || e.BitLen() < 2 || e.BitLen() > 31 {
			return nil, fmt.Errorf("n or e is missing or not base64, or the key has fewer than %d bits", minRSABits)
		}
		return &rsa.PublicKey{N: n, E: int(e.Int64())}, nil
	case k.Kty == "EC" && curve != nil:
		// Issuers leave out leading zeros of a coordinate, or add one for the sign.
		x, y, size := number(k.X), number(k.Y), (curve.Params().BitSize+7)/8
		if max(x.BitLen(), y.BitLen()) > 8*size {
			return nil, errors.New("x or y is too long for the curve")
		}
		return ecdsa.ParseUncompressedPublicKey(curve, slices.Concat([]byte{4}, x.FillBytes(make([]byte, size)), y.FillBytes(make([]byte, size))))
	case k.Kty == "OKP" && k.Crv == "Ed25519" && len(decode(k.X)) == ed25519.PublicKeySize:
		var key jose.JSONWebKey // go-jose refuses the points for which anybody can sign
		err := key.UnmarshalJSON(fmt.Appendf(nil, `{"kty":"OKP","crv":"Ed25519","x":%q}`, base64.RawURLEncoding.EncodeToString(decode(k.X))))
		public, _ := key.Key.(ed25519.PublicKey)
		return public, err
	}
	return nil, errors.New("it is not a public key of RSA, P-256, P-384, P-521 or Ed25519")
}

// decode reads base64 in either alphabet, with or without padding and white space. It returns nil
// for anything else.
func decode(text string) []byte {
	data, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_", "=", "", " ", "", "\t", "").Replace(text))
	if err != nil {
		return nil
	}
	return data
}
