package kuberestore

import (
	"testing"

	"kaas/auth"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func TestUserOfAStandaloneBackupKeepsItsPassword(t *testing.T) {
	record, err := auth.DeriveKeyRecord("pw")
	testutil.Must(t, err)
	user := &meta.KafkaUser{Metadata: meta.ObjectMeta{Name: "alice"}}
	user.Spec.Authentication = map[string]any{"type": auth.TypeScramSHA512, "password": map[string]any{"name": "own"}}
	user.Status.PasswordCheck = record.Status("1")
	(&Target{}).place(user, false)
	keys, err := auth.ParseSpecKeys(user)
	testutil.Must(t, err)
	if keys.SHA512 == nil || !keys.SHA512.Matches("pw") || keys.SHA256 == nil || user.Spec.Authentication["password"] == nil {
		t.Errorf("the spec is %v", user.Spec.Authentication)
	}
}
