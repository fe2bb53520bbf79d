package userkeys

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// restore replaces the cluster by one with copies of its Secrets and of one user, as Velero makes
// them: with new uids, and without owners and status. It starts the broker and the operator.
func (c *cluster) restore(name string) {
	c.t.Helper()
	c.operator.Close()
	c.broker.Close()
	old, secrets := c.user(name), maps.Clone(c.api.secrets)
	c.store, c.file = newStore(c.t), filepath.Join(c.t.TempDir(), "keys.json")
	c.api = &fakeAPI{users: c.store, version: c.api.version, secrets: map[objectName]*secret{}, watchers: map[*func(objectName, *secret)]bool{}}
	for name, s := range secrets {
		copied := *s
		copied.UID, copied.OwnerReferences = "", nil
		c.setSecret(name.name, &copied)
	}
	// The operator starts while only another user is restored.
	keeper := c.newKeeper()
	keeper.Retain(map[string]bool{"another": true})
	_, err := keeper.Flush(c.t.Context())
	testutil.Must(c.t, err)
	_, err = c.store.Create(c.t.Context(), &meta.KafkaUser{APIVersion: old.APIVersion, Kind: old.Kind, Metadata: meta.ObjectMeta{Name: name, Annotations: old.Metadata.Annotations}, Spec: old.Spec})
	testutil.Must(c.t, err)
	c.startBroker()
	c.startOperator()
}

func TestRestoredUserKeepsItsPassword(t *testing.T) {
	for _, reference := range []string{"", "alice"} {
		for _, history := range []string{"", "edit", "alter", "alter edit", "edit alter", "alter edit alter"} {
			t.Run("reference="+reference+"/"+history, func(t *testing.T) {
				c := newCluster(t)
				if reference != "" {
					c.setPassword(reference, "first")
				}
				c.startOperator()
				c.create("alice", reference)
				c.awaitReason("alice", "Reconciled")
				current := c.password("alice")
				for step := range strings.FieldsSeq(history) {
					if current += step; step == "edit" {
						c.setPassword("alice", current)
					} else {
						c.alter("alice", current)
					}
					c.awaitReason("alice", "Reconciled")
					c.awaitLogin("alice", current)
				}
				for _, round := range []string{"first", "second"} {
					c.restore("alice")
					c.awaitReason("alice", "Reconciled")
					c.settle(round)
					c.awaitLogin("alice", current)
					testutil.Await(t, "only the keys of alice and the marker are left", func() bool { return len(c.storedKeys()) == 2 })
				}
			})
		}
	}
}

func TestRestoredSecretServesOneUser(t *testing.T) {
	c := newCluster(t)
	c.startOperator()
	c.create("alice", "")
	c.awaitReason("alice", "Reconciled")
	password := c.password("alice")
	c.restore("alice")
	c.awaitLogin("alice", password)

	testutil.Must(t, c.store.Delete(t.Context(), meta.KindUser, "alice", ""))
	user := c.create("alice", "")
	c.awaitReason("alice", reasonSecretConflict)
	testutil.Must(t, c.broker.Await(t.Context(), user))
	if c.accepts("alice", password) {
		t.Error("a new user has the password of the deleted one")
	}
}

func TestRestoredSecretOfAnotherClusterIsNotAdopted(t *testing.T) {
	c := newCluster(t)
	c.startOperator()
	c.create("alice", "")
	c.awaitReason("alice", "Reconciled")
	c.name = "green"
	c.restore("alice")
	c.awaitReason("alice", reasonSecretConflict)
}
