package kube

import (
	"strings"
	"testing"

	"kaas/meta"
)

func TestUserWithAnACLOutsideItsPrefixesHasThatReason(t *testing.T) {
	user := &meta.KafkaUser{}
	user.Spec.Unresolved = []string{"OutsidePrefixes: namespace b may", "unknown field"}
	because := new(UserReconciler).checkSpec(user)
	if because.reason != "OutsidePrefixes" || !strings.HasPrefix(because.message, "namespace b may, unknown field") {
		t.Errorf("got %+v", because)
	}
}
