package rules

import (
	"cmp"
	"fmt"
	"strings"

	"kaas/auth"
	"kaas/meta"
)

// Effect is a consequence of a change that a reader of the two manifests may not see. Records that a
// retention removes depend on the brokers' defaults too, so package gitops/loss finds those.
type Effect struct {
	Text string `json:"text"`
	// Loss says that it destroys something which no manifest brings back.
	Loss bool `json:"loss,omitempty"`
}

// EffectsOf names the consequences of a change. Decide has them for one that it accepts.
func EffectsOf(c Change) (effects []Effect) {
	if c.Before == nil && c.Trashed == nil {
		return nil
	}
	say := func(format string, args ...any) {
		effects = append(effects, Effect{Text: fmt.Sprintf(format, args...)})
	}
	last := c.Before
	if c.Trashed != nil {
		last = c.Trashed
	}
	if c.After != nil && SetOf(c.After) != SetOf(last) {
		how := "adopts it"
		if SetOf(last) != "" {
			how = "takes it over from the set " + SetOf(last)
		}
		say("the set %s %s, so --prune deletes it once its manifest is gone", SetOf(c.After), how)
	}
	switch before := last.(type) {
	case *meta.KafkaTopic:
		topicEffects(before, As[*meta.KafkaTopic](c.After), say)
	case *meta.KafkaUser:
		userEffects(before, As[*meta.KafkaUser](c.After), say)
		if c.After == nil {
			effects = append(effects, passwordLoss(before)...)
		}
	case *meta.Secret:
		if after := As[*meta.Secret](c.After); after != nil && !hasSameValues(before, after) {
			say("a new password replaces the one in force, also one that a request has set; " +
				"a password that a request has replaced stays invalid")
		}
	case *meta.KafkaSchema:
		if c.After == nil {
			say("its subject stays in the registry, with its versions and its level; kaas schemas delete removes that")
		}
	case *meta.KafkaConfig:
		if c.After != nil && c.After.Meta().Annotations[RequestedKeysAnnotation] != "" {
			say("the %s that a request has set stays in force; kaas quotas delete ends that", c.After.Meta().Annotations[RequestedKeysAnnotation])
		}
	}
	return effects
}

// hasSameValues is also true for a Secret as a list shows it, without its values.
func hasSameValues(before, after *meta.Secret) bool {
	for _, values := range []map[string]any{before.Data, before.StringData} {
		for key := range values {
			had, _ := before.Value(key)
			if gets, _ := after.Value(key); gets != had {
				return false
			}
		}
	}
	return true
}

func topicEffects(before, after *meta.KafkaTopic, say func(string, ...any)) {
	have := cmp.Or(before.Status.PartitionCount, *cmp.Or(before.Spec.Partitions, new(int32)))
	if after == nil || after.Spec.Partitions == nil || have == 0 || *after.Spec.Partitions <= have {
		return
	}
	say("keys will move to other partitions, which ends the order of their records; this cannot be undone")
	if strings.Contains(ValuesOf(after)["cleanup.policy"], "compact") {
		say("a key that moves keeps its old value in its old partition, where no tombstone reaches it")
	}
}

func userEffects(before, after *meta.KafkaUser, say func(string, ...any)) {
	if after == nil {
		return
	}
	if HasPassword(before) && !HasPassword(after) {
		say("its login with a password is suspended; the newest password works again with the type %s", auth.TypeScramSHA512)
	}
	if override, overridden := after.Metadata.Annotations[meta.QuotaOverrideAnnotation]; overridden {
		say("the quotas %s that a request has set stay in force in place of spec.quotas; kaas quotas delete ends that", override)
	}
}

func passwordLoss(user *meta.KafkaUser) []Effect {
	_, _, named := PasswordSecret(user)
	requests, _ := user.Status.PasswordCheck["requests"].(string)
	switch {
	case !named && HasPassword(user):
		return []Effect{{"a password is deleted, and does not come back with its user's manifest", true}}
	case named && (requests != "" || auth.IsMarked(user)):
		return []Effect{{"the password that a request has set is deleted; if the user comes back, the one in its Secret works again", true}}
	}
	return nil
}
