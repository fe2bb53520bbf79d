package userkeys

import (
	"testing"

	"kaas/auth"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func TestOlderManifestBringsNoPasswordBack(t *testing.T) {
	for _, reference := range []string{"", "alice"} {
		t.Run("reference="+reference, func(t *testing.T) {
			c := newCluster(t)
			if reference != "" {
				c.setPassword(reference, "first")
			}
			c.startOperator()
			c.create("alice", reference)
			c.awaitReason("alice", "Reconciled")
			c.awaitLogin("alice", c.password("alice"))
			var older []*meta.KafkaUser
			for _, rotated := range []string{"second", "third"} {
				for _, leaked := range []string{"leaked", "leaked too"} {
					c.alter("alice", leaked)
					c.awaitLogin("alice", leaked)
					older = append(older, c.user("alice"))
				}
				c.setPassword("alice", rotated)
				c.awaitLogin("alice", rotated)
			}
			for i, manifest := range older {
				c.edit("alice", func(user *meta.KafkaUser) { *user = *manifest })
				if !c.accepts("alice", "third") {
					t.Errorf("manifest %d has replaced the Secret's password", i)
				}
			}

			// kubectl apply keeps an annotation that the manifest lacks.
			c.alter("alice", "requested")
			testutil.Await(t, "the operator has kept the request's keys", func() bool {
				return c.storedKeys()[c.user("alice").Metadata.UID].IsRequested()
			})
			c.edit("alice", func(user *meta.KafkaUser) { user.Spec = older[0].Spec })
			if c.accepts("alice", "leaked") {
				t.Error("the mark of a later request holds for older keys")
			}
			c.awaitLogin("alice", "requested")
		})
	}
}

func TestKeysOfANewUserWaitForItsNamedSecret(t *testing.T) {
	c := newCluster(t)
	keys, err := auth.NewScramKeys("leaked")
	testutil.Must(t, err)
	c.setPassword("there", "rotated")
	for _, secret := range []string{"there", "missing"} {
		user := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser, Metadata: meta.ObjectMeta{Name: secret}}
		user.Spec.Authentication = map[string]any{
			"type": auth.TypeScramSHA512, "password": map[string]any{"name": secret}, "scram": keys,
		}
		_, err := c.store.Create(t.Context(), user)
		testutil.Must(t, err)
		testutil.Await(t, "the broker has the user", func() bool { return c.broker.Account(secret) != nil })
		if c.broker.Credential(secret) != nil || c.broker.CredentialSHA256(secret) != nil {
			t.Error("the keys in the spec count before the operator has read the Secret")
		}
	}
	c.startOperator()
	c.awaitLogin("there", "rotated")
	c.awaitLogin("missing", "leaked")
}
