package auth

import (
	"testing"

	"kaas/auth/scram"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func TestEmbedKeepsThePasswordThatCounts(t *testing.T) {
	derive := func(password string) *scram.Credential {
		c, err := scram.Derive(password, []byte("salt"), scram.MinIterations)
		testutil.Must(t, err)
		return c
	}
	ofSecret, ofRequest := derive("from a Secret"), derive("from an admin request")
	saved, err := (&KeyRecord{Salt: ofSecret.Salt, StoredKey: ofSecret.StoredKey, ServerKey: ofSecret.ServerKey, Iterations: ofSecret.Iterations}).WithSHA256("from a Secret")
	testutil.Must(t, err)
	for _, want := range []*scram.Credential{ofSecret, ofRequest} {
		user := &meta.KafkaUser{Metadata: meta.ObjectMeta{Name: "alice", UID: "1"}}
		user.Spec.Authentication = map[string]any{"type": TypeScramSHA512, "password": map[string]any{"name": "alice", "key": "password"}}
		if want == ofRequest {
			user.Spec.Authentication["scram"] = CredentialFields(ofRequest)
		}
		testutil.Must(t, EmbedKeys(KeyRecords{"1": saved}.Encode(), []meta.Object{user}))
		parsed, err := ParseUser(user)
		testutil.Must(t, err)
		if KeyFingerprint(parsed.Credential) != KeyFingerprint(want) || (parsed.CredentialSHA256 != nil) != (want == ofSecret) || user.Spec.Authentication["password"] != nil {
			t.Errorf("the spec is %v", user.Spec.Authentication)
		}
	}
}
