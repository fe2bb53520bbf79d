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

func TestPlaceholdersAreNoPasswords(t *testing.T) {
	for _, password := range []string{
		"${APP_PASSWORD}", "pre-${suffix:-x}", "${{ secrets.PW }}", "$APP_PASSWORD", "$(password)", "<path:kv/app#password>",
		"<password>", "{{ .Values.password }}", "{{password}}", "((app.password))", "#{password}#", "%APP_PASSWORD%",
		"__PASSWORD__", "ref+vault://kv/app#/password", "op://vault/app/password", "vault:kv/data/app#password",
		"ENC[AES256_GCM,data:x,type:str]", "${APP_PASSWORD}\n", "${PW}", "$PW", "%PASSWORD%",
	} {
		if refusal := CheckPassword("s", "password", password); refusal == nil || strings.Contains(refusal.Error(), password) {
			t.Errorf("%q: got %v", password, refusal)
		}
	}
	for _, password := range []string{"$ecret", "pa$$word", "a<b>c", "x${y", "{{", "100%", "!important", "<3", "vault:open", "$2a$10$N9qo"} {
		if refusal := CheckPassword("s", "password", password); refusal != nil {
			t.Errorf("%q: %v", password, refusal)
		}
	}
}

func TestApplyPromotesNothing(t *testing.T) {
	copied, manifest := meta.NewKafkaTopic("t"), meta.NewKafkaTopic("t")
	copied.Spec.Config = map[string]any{"mirror.state": "following"}
	manifest.Spec.Config = map[string]any{"mirrorState": " Promoted", "mirror.promotion.planned": true}
	if err := new(Facts).Merge(manifest, copied, ""); err != nil || !SameContent(copied, manifest) {
		t.Errorf("got %v and %v", err, manifest.Spec.Config)
	}
}
