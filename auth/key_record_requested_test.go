package auth

import (
	"crypto/rand"
	"testing"

	"kaas/auth/scram"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// oneRecord is the DerivedKeys of a single user.
type oneRecord struct {
	DerivedKeys
	record *KeyRecord
}

func (k *oneRecord) Record(string) *KeyRecord    { return k.record }
func (*oneRecord) Expected(*meta.KafkaUser) bool { return false }

func TestNoManifestBringsBackAReplacedPassword(t *testing.T) {
	t.Parallel()
	keys := &oneRecord{}
	directory := &Directory{options: DirectoryOptions{Keys: keys}}
	specOf := func(user *meta.KafkaUser) SpecKeys {
		spec, err := ParseSpecKeys(user)
		testutil.Must(t, err)
		return spec
	}
	// reconcile also takes the record through both of its stored forms.
	reconcile := func(user *meta.KafkaUser, secret string) {
		record, isNew, err := keys.record.Follow(secret)
		testutil.Must(t, err)
		record.Strict = record.Strict || isNew
		records, err := DecodeKeyRecords(KeyRecords{"u": record.WithRequest(specOf(user))}.Encode())
		testutil.Must(t, err)
		keys.record, _ = KeyRecordFromStatus(records["u"].Status("u"))
	}
	request := func(user *meta.KafkaUser, password string) *meta.KafkaUser {
		credential, err := scram.Derive(password, []byte(rand.Text()), scram.MinIterations)
		testutil.Must(t, err)
		next := user.Clone().(*meta.KafkaUser)
		SetCredential(next, credential)
		directory.MarkRequested(next, specOf(user), credential)
		return next
	}
	expect := func(user *meta.KafkaUser, secret, want string) {
		t.Helper()
		for range 2 { // before the reconciler has seen it, and after
			if sha512, sha256 := keys.record.Choose(specOf(user)); !sha512.Matches(want) || sha256 != nil {
				t.Errorf("with the Secret %q, the password is not only %q", secret, want)
			}
			reconcile(user, secret)
		}
	}
	declared := &meta.KafkaUser{Spec: meta.KafkaUserSpec{Authentication: map[string]any{"type": TypeScramSHA512}}}
	reconcile(declared, "leaked")
	first := request(declared, "first")
	second := request(first, "second") // its broker has not seen the record of the first yet
	expect(first, "leaked", "first")
	expect(second, "leaked", "second")
	for _, older := range []*meta.KafkaUser{declared, first, second} {
		expect(older, "leaked", "second")
	}

	reconcile(second, "edited")
	for _, secret := range []string{"edited", "leaked"} {
		reconcile(first, secret)
		if sha512, _ := keys.record.Choose(specOf(second)); !sha512.Matches("edited") {
			t.Errorf("with the Secret %q, the password is not the edited one", secret)
		}
	}
}
