package rules

import (
	"strings"
	"testing"

	"kaas/meta"
)

func TestUserWithAnACLOutsideItsPrefixesHasThatReason(t *testing.T) {
	user := &meta.KafkaUser{}
	user.Spec.Unresolved = []string{"OutsidePrefixes: namespace b may", "unknown field"}
	_, refusal := Decide(Facts{}, Change{After: user})
	if refusal.Reason() != "OutsidePrefixes" || !strings.HasPrefix(refusal.Error(), "namespace b may, unknown field") {
		t.Errorf("got %s: %v", refusal.Reason(), refusal)
	}
}

func TestEachRuleHasItsWording(t *testing.T) {
	for rule := TopicNameTaken; rule <= RegistryOff; rule++ {
		refusal := &Refusal{Rule: rule}
		if refusal.Reason() == "" || refusal.Error() == "" || strings.Contains(refusal.Error(), "{") {
			t.Errorf("rule %d has the reason %q and the message %q", rule, refusal.Reason(), refusal)
		}
	}
}
