package server

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/auth"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/meta/config"
)

// tokenIssuer returns the path of a key set, and a function that signs a token for an audience.
func tokenIssuer(t *testing.T) (jwks string, token func(audience string) sasl.Mechanism) {
	public, private, err := ed25519.GenerateKey(nil)
	testutil.Must(t, err)
	text, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}})
	testutil.Must(t, err)
	jwks = filepath.Join(t.TempDir(), "jwks.json")
	testutil.Must(t, os.WriteFile(jwks, text, 0o600))
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)
	testutil.Must(t, err)
	return jwks, func(audience string) sasl.Mechanism {
		now := time.Now().Unix()
		token, err := jwt.Signed(signer).Claims(map[string]any{"sub": "job", "iss": "idp", "aud": audience, "iat": now, "exp": now + 600}).Serialize()
		testutil.Must(t, err)
		return oauth.Auth{Token: token}.AsMechanism()
	}
}

func TestMechanismsOfEachListener(t *testing.T) {
	t.Parallel()
	jwks, token := tokenIssuer(t)
	cfg, _, err := config.LoadBroker(nil, nil, []string{
		"listeners=APPS://127.0.0.1:0,JOBS://127.0.0.2:0", "listener.security.protocol.map=APPS:SASL_PLAINTEXT,JOBS:SASL_PLAINTEXT",
		"http.address=127.0.0.1:0", "log.dirs=" + t.TempDir(), "connection.failed.authentication.delay.ms=0",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "listener.name.jobs.sasl.enabled.mechanisms=OAUTHBEARER,PLAIN",
		`listener.name.apps.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_app="listed";`,
		"listener.name.jobs.sasl.oauthbearer.jwks.endpoint.url=file:" + jwks, "sasl.oauthbearer.expected.issuer=idp", "sasl.oauthbearer.expected.audience=kaas",
	})
	testutil.Must(t, err)
	s := mustStart(t, cfg)

	// alice has only the keys for SCRAM-SHA-512, as older releases wrote them.
	keys, err := auth.NewScramKeys("pw")
	testutil.Must(t, err)
	delete(keys, "sha256")
	alice := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser, Metadata: meta.ObjectMeta{Name: "alice"}}
	alice.Spec.Authentication = map[string]any{"type": auth.TypeScramSHA512, "scram": keys, "password": map[string]any{"name": "pw"}}
	secret := &meta.Secret{APIVersion: meta.SecretAPIVersion, Kind: meta.KindSecret, Metadata: meta.ObjectMeta{Name: "pw"}, StringData: map[string]any{"password": "pw"}}
	for _, object := range []meta.Object{secret, alice} {
		_, err := s.resources.Create(t.Context(), object)
		testutil.Must(t, err)
	}
	testutil.Await(t, "keys for SCRAM-SHA-256", func() bool { return s.users.CredentialSHA256("alice") != nil })

	for i, c := range []struct {
		listener  string
		mechanism sasl.Mechanism
		want      error
	}{
		{"APPS", plain.Auth{User: "app", Pass: "listed"}.AsMechanism(), nil},
		{"APPS", plain.Auth{User: "alice", Pass: "pw"}.AsMechanism(), nil},
		{"APPS", plain.Auth{User: "alice", Pass: "listed"}.AsMechanism(), kerr.SaslAuthenticationFailed},
		{"APPS", scram.Auth{User: "alice", Pass: "pw"}.AsSha256Mechanism(), nil},
		{"APPS", scram.Auth{User: "alice", Pass: "pw"}.AsSha512Mechanism(), nil},
		{"APPS", token("kaas"), kerr.UnsupportedSaslMechanism},
		{"JOBS", token("kaas"), nil},
		{"JOBS", token("other"), kerr.SaslAuthenticationFailed},
		{"JOBS", plain.Auth{User: "app", Pass: "listed"}.AsMechanism(), kerr.SaslAuthenticationFailed},
		{"JOBS", scram.Auth{User: "alice", Pass: "pw"}.AsSha512Mechanism(), kerr.UnsupportedSaslMechanism},
	} {
		client, err := kgo.NewClient(kgo.SeedBrokers(s.Addr(c.listener).String()), kgo.SASL(c.mechanism), kgo.RequestRetries(0))
		testutil.Must(t, err)
		if err := client.Ping(t.Context()); !errors.Is(err, c.want) {
			t.Errorf("%d: %s on %s: %v", i, c.mechanism.Name(), c.listener, err)
		}
		client.Close()
	}
}
