package userkeys

import (
	"bytes"
	"testing"

	"kaas/auth"
	"kaas/auth/scram"
	"kaas/internal/testkit/testutil"
)

func TestSecretGivesKeysForSHA256(t *testing.T) {
	c := newCluster(t)
	keys := func(password string, salt []byte) *scram.Credential {
		credential, err := scram.DeriveSHA256(password, salt, scram.MinIterations)
		testutil.Must(t, err)
		return credential
	}
	await := func(password string) {
		t.Helper()
		testutil.Await(t, "the SCRAM-SHA-256 keys of "+password, func() bool {
			have := c.broker.CredentialSHA256("alice")
			return have != nil && bytes.Equal(have.StoredKey, keys(password, have.Salt).StoredKey) && bytes.Equal(have.ServerKey, keys(password, have.Salt).ServerKey)
		})
	}
	c.setPassword("alice", "first")
	c.startOperator()
	c.create("alice", "alice")
	await("first")

	altered, err := scram.Derive("altered", []byte("salt"), scram.MinIterations)
	testutil.Must(t, err)
	c.patchAuthentication("alice", map[string]any{"scram": auth.CredentialFields(altered)})
	if c.broker.CredentialSHA256("alice") != nil {
		t.Error("a replaced password stays valid for SCRAM-SHA-256")
	}
	c.patchAuthentication("alice", map[string]any{"scram": map[string]any{"sha256": auth.CredentialFields(keys("own", []byte("salt")))}})
	await("own")
	c.setPassword("alice", "edited")
	await("edited")
}
