package userkeys

import (
	"fmt"
	"testing"

	"kaas/meta"
)

func TestSecretHoldsWhileTheSpecIsRefused(t *testing.T) {
	for what, password := range map[string]map[string]any{
		"same": nil, "another Secret": {"name": "other"}, "another key": {"name": "alice", "key": "other"},
	} {
		for _, reference := range []string{"", "alice"} {
			for _, restart := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/reference=%s/restart=%t", what, reference, restart), func(t *testing.T) {
					c := newCluster(t)
					c.setPassword("other", "other")
					if reference != "" {
						c.setPassword(reference, "first")
					}
					c.startOperator()
					accepted := c.create("alice", reference)
					c.awaitReason("alice", "Reconciled")
					rotate := func(password string) {
						data := map[string][]byte{"password": []byte(password), "other": []byte("other")}
						c.setSecret("alice", &secret{ObjectMeta: c.secret("alice").ObjectMeta, Data: data})
						c.awaitLogin("alice", password)
					}
					rotate("second")
					c.alter("alice", "leaked")
					refused := map[string]any{"misspelt": true}
					if password != nil {
						refused["password"] = password
					}
					c.patchAuthentication("alice", refused)
					c.awaitReason("alice", "InvalidSpec")
					if restart {
						c.operator.Close()
						c.startOperator()
					}
					c.settle("marker")
					if !c.accepts("alice", "leaked") {
						t.Error("the refused spec has changed the password")
					}
					rotate("third")
					rotate("fourth")
					c.awaitReason("alice", "InvalidSpec")

					c.edit("alice", func(user *meta.KafkaUser) { user.Spec = accepted.Spec })
					c.awaitReason("alice", "Reconciled")
					rotate("fifth")
				})
			}
		}
	}
}

func TestSecretOfARefusedUserIsEditedWithoutTheOperator(t *testing.T) {
	for _, reference := range []string{"", "alice"} {
		t.Run("reference="+reference, func(t *testing.T) {
			c := newCluster(t)
			if reference != "" {
				c.setPassword(reference, "first")
			}
			c.startOperator()
			c.create("alice", reference)
			c.awaitReason("alice", "Reconciled")
			c.patchAuthentication("alice", map[string]any{"misspelt": true})
			c.awaitReason("alice", "InvalidSpec")
			c.operator.Close()
			c.setPassword("alice", "second")
			c.startOperator()
			c.awaitLogin("alice", "second")
		})
	}
}

func TestRefusedSpecGetsNoSecret(t *testing.T) {
	c := newCluster(t)
	c.setPassword("other", "other")
	c.create("generated", "")
	c.create("named", "other")
	for _, name := range []string{"generated", "named"} {
		c.patchAuthentication(name, map[string]any{"misspelt": true})
	}
	c.startOperator()
	c.awaitReason("generated", "InvalidSpec")
	c.awaitReason("named", "InvalidSpec")
	if c.secret("generated") != nil || len(c.storedKeys()) > 0 {
		t.Error("a spec that was never accepted has a Secret or keys")
	}

	c.create("alice", "")
	c.awaitReason("alice", "Reconciled")
	password := c.password("alice")
	c.awaitLogin("alice", password)
	c.patchAuthentication("alice", map[string]any{"misspelt": true})
	c.awaitReason("alice", "InvalidSpec")
	c.setSecret("alice", nil)
	c.settle("marker")
	if c.secret("alice") != nil {
		t.Error("a Secret was generated for a refused spec")
	}
	c.setPassword("alice", "foreign")
	c.settle("second-marker")
	if !c.accepts("alice", password) {
		t.Error("a Secret that was not generated for the user has replaced its password")
	}
}
