package server

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/auth"
	"kaas/auth/scram"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

const shopManifest = `apiVersion: kaas.io/v1alpha1
kind: KafkaUser
metadata:
  name: shop
spec:
  authentication:
    type: scram-sha-512
    password: {name: pw}
`

// shop is a broker with one user, whose password is in a Secret.
type shop struct {
	*configured
	dir string
}

func newShop(t *testing.T, password, manifest string) *shop {
	t.Parallel()
	s := &shop{configured: &configured{t: t}, dir: t.TempDir()}
	testutil.Must(t, os.Mkdir(s.path(""), 0o700))
	s.write("shop.yaml", manifest)
	s.writeSecret(password)
	s.configured = startIn(t, s.dir)
	return s
}

func (s *shop) path(name string) string { return filepath.Join(s.dir, "resources", name) }

func (s *shop) write(name, text string) {
	testutil.Must(s.t, os.WriteFile(s.path(".new"), []byte(text), 0o600))
	testutil.Must(s.t, os.Rename(s.path(".new"), s.path(name)))
}

func (s *shop) writeSecret(password string) {
	s.write("pw.yaml", "{apiVersion: v1, kind: Secret, metadata: {name: pw}, stringData: {password: "+password+"}}\n")
}

func (s *shop) user() *meta.KafkaUser {
	object, err := s.resources.Get(s.t.Context(), meta.KindUser, "shop")
	testutil.Must(s.t, err)
	return object.(*meta.KafkaUser)
}

// settledFile returns the user's file once its status is that of its spec.
func (s *shop) settledFile() (text string) {
	testutil.Await(s.t, "the status is current", func() bool {
		user := s.user()
		content, err := os.ReadFile(s.path("shop.yaml"))
		text = string(content)
		salt, _ := user.Status.PasswordCheck["salt"].(string)
		return err == nil && user.Status.ObservedGeneration == user.Metadata.Generation && strings.Contains(text, salt) &&
			user.Status.PasswordCheck["uid"] == user.Metadata.UID && salt == s.saltInForce()
	})
	return text
}

func (s *shop) saltInForce() any {
	return s.reconcilers.Keys.Record(s.user().Metadata.UID).Status("")["salt"]
}

func (s *shop) accepts(password string) bool { return scram.CheckPassword(s.users, "shop", password) }

func (s *shop) rotate(password string) {
	s.writeSecret(password)
	testutil.Await(s.t, password+" is in force", func() bool { return s.accepts(password) })
}

func (s *shop) alter(password string) {
	s.t.Helper()
	results, err := kadm.NewClient(s.client).AlterUserSCRAMs(s.t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: "shop", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}})
	testutil.Must(s.t, err)
	testutil.Must(s.t, results.Error())
	s.holds("after a request", password)
}

func (s *shop) holds(when, password string) {
	s.t.Helper()
	if !s.accepts(password) {
		s.t.Fatalf("%s, %s is not accepted", when, password)
	}
}

func (s *shop) restart(meanwhile func()) {
	s.end()
	meanwhile()
	s.configured = startIn(s.t, s.dir)
}

// putBack writes a file of the user, and checks the password at each state until that is in force.
func (s *shop) putBack(text, password string) {
	s.t.Helper()
	rate := s.user().Metadata.Generation + 1000
	s.write("shop.yaml", strings.Replace(text, "\nspec:\n", fmt.Sprintf("\nspec:\n  quotas: {producerByteRate: %d}\n", rate), 1))
	testutil.Await(s.t, "the file is in force", func() bool {
		arrived := s.users.Account("shop").Quotas["producer_byte_rate"] == float64(rate)
		s.holds("with an older file", password)
		return arrived
	})
}

// releasedFile is the user's file as v0.6.0 left it, with the keys in force in the spec.
func releasedFile(t *testing.T, inSecret, inForce string, withSHA256 bool) string {
	keys := func(password string, withSHA256 bool) []byte {
		fields, err := auth.NewScramKeys(password)
		testutil.Must(t, err)
		if !withSHA256 {
			delete(fields, "sha256")
		}
		text, err := json.Marshal(fields)
		testutil.Must(t, err)
		return text
	}
	return fmt.Sprintf("%s    scram: %s\nstatus:\n  secret: pw\n  passwordCheck: %s\n",
		shopManifest, keys(inForce, withSHA256), keys(inSecret, false))
}

func TestDerivedKeysStayOutOfTheSpec(t *testing.T) {
	s := newShop(t, "first", shopManifest)
	s.rotate("second")
	if written, _, _ := strings.Cut(s.settledFile(), "status:"); written != shopManifest {
		t.Errorf("the file begins with\n%s", written)
	}
	s.alter("requested")
	if written, _, _ := strings.Cut(s.settledFile(), "status:"); !strings.Contains(written, "storedKey") {
		t.Errorf("the keys of the request are not in\n%s", written)
	}
}

func TestOlderFileBringsNoPasswordBack(t *testing.T) {
	testutil.SkipIfShort(t)
	s := newShop(t, "leaked", shopManifest)
	older := []string{shopManifest, s.settledFile(), releasedFile(t, "leaked", "leaked", true), releasedFile(t, "leaked", "leaked", false)}
	s.alter("leaked-too")
	older = append(older, s.settledFile())
	s.alter("leaked-again")
	s.rotate("rotated")
	s.settledFile()
	for _, text := range older {
		s.putBack(text, "rotated")
		s.restart(func() { s.write("shop.yaml", text) })
		s.holds("after a start with an older file", "rotated")
		s.restart(func() {
			s.write("shop.yaml", text)
			testutil.Must(t, os.RemoveAll(s.path(".kaas")))
		})
		s.holds("after a start without the journal", "rotated")
		s.settledFile()
	}

	s.removeFile(s.path("pw.yaml"))
	for _, text := range older {
		s.putBack(text, "rotated")
		s.restart(func() { s.write("shop.yaml", text) })
		s.holds("after a start without the Secret", "rotated")
	}
	s.restart(func() {
		s.write("shop.yaml", older[1])
		testutil.Must(t, os.RemoveAll(s.path(".kaas")))
	})
	if s.accepts("leaked") {
		t.Error("a status that nothing confirms lets a password in")
	}
}

func TestDeletedUserReturnsWithItsSecretsPassword(t *testing.T) {
	s := newShop(t, "rotated", shopManifest)
	s.settledFile()
	s.removeFile(s.path("shop.yaml"))
	testutil.Await(t, "the user is deleted", func() bool { return s.users.Account("shop") == nil })
	s.write("shop.yaml", releasedFile(t, "leaked", "leaked", true))
	testutil.Await(t, "the user is back", func() bool {
		credential := s.users.Credential("shop")
		if credential != nil && !credential.Matches("rotated") {
			t.Fatal("the keys in the file are in force")
		}
		return credential != nil
	})
}

func TestRequestedPasswordHoldsUntilTheSecretIsEdited(t *testing.T) {
	s := newShop(t, "first", shopManifest)
	for _, password := range []string{"second", "third"} {
		s.alter("requested")
		s.settledFile()
		s.restart(func() { testutil.Must(t, os.RemoveAll(s.path(".kaas"))) })
		s.holds("after a restore", "requested")
		s.restart(func() { s.writeSecret(password) })
		s.holds("after an edit during a stop", password)
	}
}

func TestRequestedPasswordWaitsForItsMissingSecret(t *testing.T) {
	s := newShop(t, "first", shopManifest)
	s.alter("revoked")
	saved := s.settledFile()
	s.rotate("rotated")
	loseSecret := func() {
		s.write("shop.yaml", saved)
		testutil.Must(t, os.RemoveAll(s.path("pw.yaml")))
		testutil.Must(t, os.RemoveAll(s.path(".kaas")))
	}
	awaitReason := func(reason string) {
		t.Helper()
		testutil.Await(t, reason, func() bool {
			return meta.FindCondition(s.user().Status.Conditions, meta.ConditionReady).Reason == reason
		})
		testutil.Must(t, s.users.Await(t.Context(), s.user())) // as a request for ACLs does
		if s.accepts("revoked") {
			t.Fatalf("with %s, the revoked password is accepted", reason)
		}
	}
	s.restart(loseSecret)
	awaitReason("SecretNotFound")
	s.write("shop.yaml", strings.Replace(saved, "\nspec:\n", "\nspec:\n  authorization: {type: other}\n", 1))
	awaitReason("InvalidSpec")

	s.restart(loseSecret)
	awaitReason("SecretNotFound")
	user := s.user().Clone().(*meta.KafkaUser) // a request for the other mechanism removes the marks
	other := scram.FromSaltedPasswordSHA256(make([]byte, 32), []byte("sixteen-byte-salt"), 4096)
	before, _ := auth.ParseSpecKeys(user)
	auth.SetCredentialSHA256(user, other)
	s.users.MarkRequested(user, before, other)
	if keys, err := auth.ParseSpecKeys(user); err != nil || keys.SHA512 != nil || keys.SHA256 == nil {
		t.Errorf("after a request for SCRAM-SHA-256, the spec has %+v, %v", keys, err)
	}
	s.alter("new")

	s.restart(loseSecret)
	s.writeSecret("first")
	testutil.Await(t, "the unedited Secret confirms the request", func() bool { return s.accepts("revoked") })
}

func TestNumberInASecretNeedsQuotes(t *testing.T) {
	s := newShop(t, "123456", shopManifest)
	testutil.Await(t, "the status says so", func() bool {
		ready := meta.FindCondition(s.user().Status.Conditions, meta.ConditionReady)
		return ready != nil && strings.Contains(ready.Message, "needs quotes")
	})
}

func TestFilesOfReleasesKeepTheirPasswords(t *testing.T) {
	for name, c := range map[string]struct {
		inForce    string
		withSHA256 bool
	}{"derived": {"first", true}, "derived without SHA-256": {"first", false}, "requested": {"requested", false}} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, "first", releasedFile(t, "first", c.inForce, c.withSHA256))
			s.holds("after the upgrade", c.inForce)
			written, _, _ := strings.Cut(s.settledFile(), "status:")
			if (written == shopManifest) != (c.inForce == "first") {
				t.Errorf("the file begins with\n%s", written)
			}
			s.restart(func() {})
			s.holds("after a restart", c.inForce)
			s.rotate("second")
		})
	}
}

func TestSecretIsFollowedWhileTheSpecIsRefused(t *testing.T) {
	s := newShop(t, "leaked", shopManifest)
	s.settledFile()
	s.write("shop.yaml", shopManifest+"  authorization: {type: other}\n")
	testutil.Await(t, "the spec is refused", func() bool {
		return meta.FindCondition(s.user().Status.Conditions, meta.ConditionReady).Reason == "InvalidSpec"
	})
	s.rotate("rotated")
}

func TestGeneratedPasswordOutlastsItsSecret(t *testing.T) {
	manifest := strings.Replace(shopManifest, "    password: {name: pw}\n", "", 1)
	s := newShop(t, "unused", manifest)
	testutil.Await(t, "a password", func() bool { return s.users.Credential("shop") != nil })
	s.settledFile()
	secret, err := s.resources.Get(t.Context(), meta.KindSecret, "shop")
	testutil.Must(t, err)
	password, _ := secret.(*meta.Secret).Value("password")
	s.putBack(strings.Replace(releasedFile(t, "leaked", "leaked", true), shopManifest, manifest, 1), password)
	s.settledFile()
	s.restart(func() { testutil.Must(t, os.Remove(s.path("secret-shop.yaml"))) })
	testutil.Await(t, "the status names the missing Secret", func() bool {
		return strings.Contains(s.settledFile(), "Secret shop is missing")
	})
	s.holds("without the Secret", password)
}
