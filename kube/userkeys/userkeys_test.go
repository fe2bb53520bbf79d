package userkeys

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"kaas/auth"
	"kaas/auth/scram"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func TestGeneratedPassword(t *testing.T) {
	c := newCluster(t)
	c.name = "blue"
	c.broker.Close()
	c.startBroker()
	created := c.create("alice", "")
	created.Status.PasswordCheck = map[string]any{"salt": "from standalone"}
	_, err := c.store.UpdateStatus(t.Context(), created)
	testutil.Must(t, err)
	c.startOperator()
	c.awaitReason("alice", "Reconciled")
	first := c.password("alice")
	c.awaitLogin("alice", first)

	user, generated := c.user("alice"), c.secret("alice")
	if user.Metadata.Generation != created.Metadata.Generation || user.Spec.Authentication["scram"] != nil || user.Status.PasswordCheck != nil || user.Status.Secret != "alice" {
		t.Errorf("the user is %+v", user)
	}
	if !ownedBy(generated, user.Metadata.UID) || generated.Labels[meta.ClusterLabel] != "blue" || c.secret(c.keySecretOf(user)) == nil {
		t.Errorf("the Secret has %+v", generated.ObjectMeta)
	}

	c.setSecret("alice", nil)
	testutil.Await(t, "a new Secret", func() bool { return c.secret("alice") != nil })
	c.awaitLogin("alice", c.password("alice"))
	if c.accepts("alice", first) {
		t.Error("the password of the deleted Secret is still accepted")
	}
}

func TestReferencedSecretIsFollowedAndNeverWritten(t *testing.T) {
	c := newCluster(t)
	c.startOperator()
	c.create("bob", "own")
	c.awaitReason("bob", "SecretNotFound")
	c.setPassword("own", "")
	c.awaitReason("bob", reasonInvalidSecret)
	for _, password := range []string{"one", "two"} {
		c.setPassword("own", password)
		c.awaitLogin("bob", password)
	}
	c.setSecret("own", nil)
	c.awaitReason("bob", "SecretNotFound")
	if !c.accepts("bob", "two") {
		t.Error("a missing Secret ended the login")
	}
	c.patchAuthentication("bob", map[string]any{"type": "tls"})
	if c.broker.Credential("bob") != nil {
		t.Error("a tls user has a password")
	}
	c.operator.Close()
	if slices.ContainsFunc(c.api.written, func(name string) bool { return !keySecretNames.MatchString(name) }) {
		t.Errorf("wrote %v", c.api.written)
	}
}

func TestNewUserOfAnOldNameInheritsNothing(t *testing.T) {
	c := newCluster(t)
	c.startOperator()
	old := c.create("alice", "")
	c.awaitReason("alice", "Reconciled")
	leftover := c.secret("alice")
	testutil.Must(t, c.store.Delete(t.Context(), meta.KindUser, "alice", ""))
	testutil.Await(t, "the removal of the keys", func() bool { return c.storedKeys()[old.Metadata.UID] == nil })

	user := c.create("alice", "")
	c.awaitReason("alice", reasonSecretConflict)
	testutil.Must(t, c.broker.Await(t.Context(), user))
	if c.broker.Credential("alice") != nil || c.secret("alice") != leftover {
		t.Fatal("the Secret of the deleted user was used or written")
	}
	c.setSecret("alice", nil) // the garbage collector
	c.awaitReason("alice", "Reconciled")
	c.awaitLogin("alice", c.password("alice"))
	if c.accepts("alice", string(leftover.Data["password"])) {
		t.Error("the old password is accepted")
	}
}

func TestUnusableSecretNames(t *testing.T) {
	c := newCluster(t)
	c.setPassword("database", "not for kafka")
	c.startOperator()
	for _, test := range []struct{ user, reference, reason string }{
		{"database", "", reasonSecretConflict},
		{"kaas-scram-keys-3", "", reasonInvalidSecret},
		{"reader", "other-scram-keys-0", reasonInvalidSecret},
		{"traveller", "../elsewhere/secret", reasonInvalidSecret},
	} {
		c.create(test.user, test.reference)
		c.awaitReason(test.user, test.reason)
	}
	c.operator.Close()
	if len(c.api.written) > 0 {
		t.Errorf("wrote %v", c.api.written)
	}
}

func TestKeysInSpecWinUntilTheSecretIsEdited(t *testing.T) {
	for _, reference := range []string{"", "alice"} {
		t.Run("reference="+reference, func(t *testing.T) {
			c := newCluster(t)
			if reference != "" {
				c.setPassword(reference, "first")
			}
			c.startOperator()
			c.create("alice", reference)
			c.awaitReason("alice", "Reconciled")
			expect := func(step, password string) {
				t.Helper()
				c.operator.Close()
				c.startOperator()
				c.settle(step)
				if !c.accepts("alice", password) {
					t.Fatalf("after %s and a restart, %s is not accepted", step, password)
				}
			}
			c.alter("alice", "altered")
			c.setPassword("alice", c.password("alice")) // a new version with the same password
			expect("alter", "altered")
			generation := c.user("alice").Metadata.Generation
			c.setPassword("alice", "edited")
			expect("edit", "edited")
			if c.user("alice").Metadata.Generation != generation {
				t.Error("the operator wrote the spec")
			}
			c.alter("alice", "again")
			expect("second-alter", "again")
		})
	}
}

func TestUserWithKeysInSpecGetsNoSecret(t *testing.T) {
	c := newCluster(t)
	c.create("alice", "")
	c.alter("alice", "from standalone")
	c.startOperator()
	c.awaitReason("alice", "Reconciled")
	if c.secret("alice") != nil || !c.accepts("alice", "from standalone") {
		t.Error("the keys of the spec were replaced")
	}
}

func TestEditSupersedesKeysThatTheWatchHasNotShown(t *testing.T) {
	c := newCluster(t)
	c.setPassword("own", "one")
	stale := c.create("bob", "own")
	_, err := c.newKeeper().Reconcile(t.Context(), stale)
	testutil.Must(t, err)
	c.alter("bob", "altered")
	c.setPassword("own", "two")
	keeper := c.newKeeper()
	if _, err := keeper.Reconcile(t.Context(), stale); !errors.Is(err, meta.ErrConflict) {
		t.Fatalf("an outdated user gave %v", err)
	}
	_, err = keeper.Reconcile(t.Context(), c.user("bob"))
	testutil.Must(t, err)
	c.awaitLogin("bob", "two")
}

func TestOperatorKilledAfterEachWrite(t *testing.T) {
	for writes := range 3 {
		t.Run(fmt.Sprint(writes), func(t *testing.T) {
			c := newCluster(t)
			user := c.create("alice", "")
			c.api.refuse = func(*secret) error {
				if len(c.api.written) == writes {
					return errors.New("killed")
				}
				return nil
			}
			if _, err := c.newKeeper().Reconcile(t.Context(), user); (err == nil) != (writes == 2) {
				t.Fatalf("Reconcile gave %v", err)
			}
			c.api.refuse = nil
			c.startOperator()
			c.awaitReason("alice", "Reconciled")
			c.awaitLogin("alice", c.password("alice"))
			c.operator.Close()
			if want := []string{"alice", c.keySecretOf(user)}; !slices.Equal(c.api.written, want) {
				t.Errorf("wrote %v, want %v", c.api.written, want)
			}
		})
	}
}

func TestRefusedWriteShowsInStatusAndIsRetried(t *testing.T) {
	c := newCluster(t)
	c.api.refuse = func(s *secret) error {
		if s.Type != keySecretType {
			return nil
		}
		return apierrors.NewForbidden(secretResource.GroupResource(), s.Name, errors.New("exceeded quota"))
	}
	c.startOperator()
	c.create("alice", "")
	if ready := c.awaitReason("alice", reasonSecretUnavailable); !strings.Contains(ready.Message, "exceeded quota") {
		t.Errorf("the message is %q", ready.Message)
	}
	c.api.locked(func() { c.api.refuse = nil })
	c.awaitReason("alice", "Reconciled")
	c.awaitLogin("alice", c.password("alice"))
}

func TestLostKeySecretIsRestored(t *testing.T) {
	c := newCluster(t)
	c.startOperator()
	user := c.create("alice", "")
	c.awaitReason("alice", "Reconciled")
	c.alter("alice", "superseded")
	c.setPassword("alice", "edited")
	c.awaitLogin("alice", "edited")
	name := c.keySecretOf(user)
	content := c.secret(name).Data[keySecretKey]
	for _, accident := range []*secret{nil, {Type: keySecretType, Data: map[string][]byte{keySecretKey: []byte("{")}}} {
		c.setSecret(name, accident)
		testutil.Await(t, "the restored Secret", func() bool {
			s := c.secret(name)
			return s != nil && bytes.Equal(s.Data[keySecretKey], content)
		})
		if !c.accepts("alice", "edited") {
			t.Error("the login was lost")
		}
	}
}

func TestForeignSecretOfAKeySecretsNameIsNotWritten(t *testing.T) {
	c := newCluster(t)
	name := c.keySecretOf(c.create("alice", ""))
	for _, foreign := range []*secret{{Type: "Opaque"}, {Type: keySecretType, Data: map[string][]byte{keySecretKey: []byte(`{"version":2,"users":[]}`)}}} {
		c.setSecret(name, foreign)
		state, err := c.newKeeper().Reconcile(t.Context(), c.user("alice"))
		if err != nil || state.Problem != reasonSecretConflict || len(c.api.written) > 0 {
			t.Fatalf("got %+v, %v and wrote %v", state, err, c.api.written)
		}
	}
	c.startOperator()
	c.awaitReason("alice", reasonSecretConflict)
	c.setSecret(name, nil)
	c.awaitReason("alice", "Reconciled")
}

func TestWhatAListRemoves(t *testing.T) {
	c := newCluster(t)
	alice, bob := c.create("alice", ""), c.create("bob", "")
	for _, user := range []*meta.KafkaUser{alice, bob} {
		_, err := c.newKeeper().Reconcile(t.Context(), user)
		testutil.Must(t, err)
	}
	for _, test := range []struct {
		what, cluster string
		listed        map[string]bool
		left          int
	}{
		{"an empty list", "", map[string]bool{}, 2},
		{"the list of another cluster", "green", map[string]bool{"carol": true}, 2},
		{"a list without bob", "", map[string]bool{alice.Metadata.UID: true}, 1},
	} {
		keeper := newKeeper(c.api, testNamespace, Options{ClusterName: test.cluster, Logger: discard})
		keeper.Retain(test.listed)
		_, err := keeper.Flush(t.Context())
		testutil.Must(t, err)
		if keys := c.storedKeys(); len(keys) != test.left || keys[alice.Metadata.UID] == nil {
			t.Errorf("%s left the keys of %d users, want %d", test.what, len(keys), test.left)
		}
	}
}

func TestSecretDeletedDuringAGapInTheWatch(t *testing.T) {
	c := newCluster(t)
	keeper := c.newKeeper()
	user := c.create("alice", "")
	_, err := keeper.Reconcile(t.Context(), user)
	testutil.Must(t, err)
	keys := c.secret(c.keySecretOf(user))
	keeper.noteList(testNamespace, map[objectName]string{{testNamespace, keys.Name}: keys.ResourceVersion})
	if changed, err := keeper.Flush(t.Context()); err != nil || !slices.Equal(changed, []string{"alice"}) {
		t.Errorf("Flush gave %v, %v", changed, err)
	}
}

func TestFullKeySecret(t *testing.T) {
	c := newCluster(t)
	user := c.create("alice", "")
	key := make([]byte, scram.KeyBytes)
	largest := &auth.KeyRecord{Salt: key[:24], StoredKey: key, ServerKey: key, Iterations: scram.MinIterations, Replaces: auth.KeyFingerprint(&scram.Credential{})}
	largest.SHA256, largest.ReplacesSHA256, largest.User = key, largest.Replaces, objectName{}.tag()
	largest.Salt, largest.Strict = key[:16], true // only older releases have longer salts
	full := auth.KeyRecords{}
	for i := range limits.UsersPerKeySecret {
		full[fmt.Sprintf("%036d", i)] = largest
	}
	content := full.Encode()
	if len(content) > 524*limits.UsersPerKeySecret || len(content) > 1<<20 {
		t.Errorf("a full Secret has %d bytes", len(content))
	}
	largest.User = "" // so that a list removes these records
	c.setSecret(c.keySecretOf(user), &secret{Type: keySecretType, Data: map[string][]byte{keySecretKey: full.Encode()}})
	keeper := c.newKeeper()
	if state, err := keeper.Reconcile(t.Context(), user); err != nil || state.Problem != reasonTooManyUsers || !state.Retry || c.secret("alice") != nil {
		t.Fatalf("got %+v, %v", state, err)
	}
	keeper.Retain(map[string]bool{user.Metadata.UID: true})
	_, err := keeper.Flush(t.Context())
	testutil.Must(t, err)
	if state, err := keeper.Reconcile(t.Context(), user); err != nil || state.Problem != "" {
		t.Errorf("with room again: %+v, %v", state, err)
	}
}

func TestBrokerRestart(t *testing.T) {
	c := newCluster(t)
	c.startOperator()
	c.setPassword("own", "one")
	user := c.create("bob", "own")
	c.awaitLogin("bob", "one")
	c.broker.Close()
	before := c.secret(c.keySecretOf(user))
	c.setPassword("own", "two")
	testutil.Await(t, "the new keys", func() bool { return c.secret(before.Name) != before })
	c.operator.Close()
	if info, err := os.Stat(c.file); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("the saved keys: %v, %v", info, err)
	}
	for _, test := range []struct {
		down     bool
		password string
	}{{true, "one"}, {false, "two"}, {true, "two"}} {
		c.api.locked(func() { c.api.down = test.down })
		c.startBroker()
		if !c.accepts("bob", test.password) {
			t.Errorf("API server down: %v; %s is not accepted at once", test.down, test.password)
		}
		c.broker.Close()
	}
}
