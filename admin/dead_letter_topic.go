package admin

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/codec"
	"kaas/kube/rules"
)

// vetDeadLetterTopic keeps a user of a confined namespace from having the broker write to another
// team's topic, or create one. Such a user can give itself AlterConfigs on its groups, which is all that
// Kafka asks for.
func (a *Admin) vetDeadLetterTopic(r *codec.Request, c rules.Change) error {
	have, want := rules.ValuesOf(c.Before), rules.ValuesOf(c.After)
	const key = "errors.deadletterqueue.topic.name"
	topic := strings.TrimSpace(want[key])
	if !a.Backend.InKubernetes() || topic == "" || want[key] == have[key] {
		return nil
	}
	account := a.Users.Account(userOf(r.Session.Principal))
	if account == nil {
		return nil
	}
	namespace, _, watched := strings.Cut(account.Resource, "/")
	if !watched || a.Config.TrustsNamespace(namespace) || a.allowed(r, auth.OperationWrite, auth.ResourceTopic, topic) {
		return nil
	}
	return fail(kerr.TopicAuthorizationFailed, "A user of namespace %s needs Write on the topic in %s.", namespace, key)
}
