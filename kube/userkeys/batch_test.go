package userkeys

import (
	"errors"
	"fmt"
	"testing"

	"kaas/internal/limits"
)

func TestManyNewUsersShareWrites(t *testing.T) {
	c := newCluster(t)
	const users = 2 * limits.KeySecrets
	for i := range users {
		c.create(fmt.Sprint("user-", i), "")
	}
	c.startOperator()
	for i := range users {
		c.awaitReason(fmt.Sprint("user-", i), "Reconciled")
	}
	var writes int
	c.api.locked(func() { writes = len(c.api.written) })
	if stored := len(c.storedKeys()); stored != users || writes > users+limits.KeySecrets {
		t.Errorf("the keys of %d users were stored by %d writes", stored, writes)
	}
}

func TestUsersOfAFailedWriteAreTriedAgain(t *testing.T) {
	c := newCluster(t)
	failed := false
	c.api.refuse = func(s *secret) error {
		if s.Type != keySecretType || failed {
			return nil
		}
		failed = true
		return errors.New("etcd is away")
	}
	c.create("alice", "")
	c.create("bob", "")
	c.startOperator()
	c.awaitReason("alice", "Reconciled")
	c.awaitReason("bob", "Reconciled")
	if stored := len(c.storedKeys()); stored != 2 {
		t.Errorf("both users are ready, but %d have keys", stored)
	}
}
