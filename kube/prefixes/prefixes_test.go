package prefixes

import (
	"fmt"
	"strings"
	"testing"

	"kaas/auth"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/meta/config"
)

func newRule(watched, entries string) (*Rule, error) {
	return New(&config.Broker{
		KubernetesWatchNamespaces: strings.Fields(watched), KubernetesNamespacePrefixes: strings.Fields(entries),
		SuperUsers: "User:admin;User:b.root",
	}, "kaas")
}

func TestStartNeedsPrefixes(t *testing.T) {
	for _, c := range []struct{ watched, entries, want string }{
		{"", "", ""},
		{"kaas", "", ""},
		{"a b", "*:{namespace}-", ""},
		{"*", "a:payments a:billing. *:{namespace}. *:system:serviceaccount:{namespace}: *:CN={namespace}.", ""},
		{"a b c", "b:x", "none for a, c. Write, for example:\n" + key + "=b:x,a:a.,c:c.\n"},
		{"*", "", key + "=*:{namespace}.\n"},
		{"*", "a:a.", key + "=a:a.,*:{namespace}.\n"},
		{"*", "*:{namespace}", key + "=*:{namespace}."},
		{"*", "*:{namespace}-", key + "=*:{namespace}."},
		{"*", "*:{namespace}. *:dlq.{namespace}.", "remove one of them"},
		{"*", "*:{namespace}. *:dev-{namespace}_", "remove one of them"},
	} {
		_, err := newRule(c.watched, c.entries)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%q with %q: got %v, want %q", c.watched, c.entries, err, c.want)
		}
	}
}

func userWith(name string, acls ...string) *meta.KafkaUser {
	user := &meta.KafkaUser{Spec: meta.KafkaUserSpec{UserName: name}}
	user.Spec.Authorization = meta.Raw(`{"acls":[` + strings.Join(acls, ",") + `]}`)
	return user
}

func acl(permission, resourceType, patternType, name string) string {
	return fmt.Sprintf(`{"type":%q,"operations":["All"],"resource":{"type":%q,"patternType":%q,"name":%q}}`,
		permission, resourceType, patternType, name)
}

// naming returns a resource of a namespace that uses a name in one way. All else in it is below "own.".
func naming(namespace, way, name string) (object meta.Object) {
	switch way {
	case "topic":
		object = &meta.KafkaTopic{Spec: meta.KafkaTopicSpec{TopicName: name}}
	case "user":
		object = userWith(name)
	case "subject":
		object = &meta.KafkaSchema{Spec: meta.KafkaSchemaSpec{Subject: name}}
	case "reference":
		object = &meta.KafkaSchema{Spec: meta.KafkaSchemaSpec{Subject: "own.x", References: []meta.SchemaReference{{Subject: name}}}}
	case "quota":
		object = meta.NewKafkaConfig(meta.KindQuota, name)
	default:
		words := strings.Fields(way)
		object = userWith("own.x", acl(words[0], words[1], words[2], name))
	}
	object.Meta().Name = strings.TrimPrefix(namespace+"/x", "kaas/")
	return object
}

func TestWhatANamespaceMayName(t *testing.T) {
	const teams = "a:payments a:billing. pay:pay u:_ u:A v:billing_ w:a.sub. t:* *:{namespace}. *:own."
	for _, c := range []struct{ entries, namespace, way, allowed, refused string }{
		{teams, "a", "topic", "payments payments-eu a.x", "payment billing b.x a.sub.x a_x"},
		{teams, "b", "topic", "b.x", "b bb.x a.x payments __consumer_offsets"},
		{teams, "kaas", "topic", "a.x __consumer_offsets", ""},
		{teams, "t", "allow cluster literal", "kafka-cluster", ""},
		{teams, "payments", "topic", "", "payments.x"},
		{teams, "pay", "topic", "pay pay.x payment", "payments payments2"},
		{teams, "pay", "allow topic prefix", "pay. payr", "pay paym payments"},
		{teams, "v", "topic", "", "billing_x"}, // it would keep billing.x from being created
		{teams, "v", "allow group literal", "billing_x", "billing.x"},
		{teams, "u", "topic", "_x", "_schemas __consumer_offsets __transaction_state __share_group_state"},
		{teams, "u", "allow topic prefix", "_x", "_ __ _s"},
		{teams, "u", "user", "Anna", "ANONYMOUS"},
		{teams, "b", "user", "b.app CN=b.app CN=b.app,O=x", "admin b.root * a.app CN=a.app O=b.x,CN=a.app system:serviceaccount:b:x"},
		{teams, "b", "subject", "b.x b.x-value :.prod:b.x-key", "a.x-value :.:a.x :.b.x: :.b.x :.b.x:a.x :.__GLOBAL: :*:b.x"},
		{teams, "b", "reference", "b.y", "a.y :.:a.y"},
		{teams, "b", "deny topic literal", "b.x", "* a.x"},
		{teams, "b", "deny group prefix", "b. b.x", "b * a."},
		{teams, "b", "allow transactionalId prefix", "b.", "b"},
		{teams, "b", "deny cluster literal", "", "kafka-cluster *"},
		{teams, "b", "allow topik literal", "", "a.x"},
		{teams, "b", "deny topik literal", "", "b.x"}, // it would be widened to the cluster
		{teams, "b", "quota", "", "b.x"},
		{"a:pay- *:own.", "a", "subject", "pay-x-value", "pay-value"}, // that of topic pay
		{"a:x. b:x. *:own.", "b", "topic", "x.shared", ""},
		{"*:* b:b.", "a", "topic", "b.x", ""},
		{"*:* b:b.", "b", "topic", "b.x", "a.x"},
	} {
		rule, err := newRule("*", c.entries)
		testutil.Must(t, err)
		for _, name := range strings.Fields(c.allowed) {
			if err := rule.Check(naming(c.namespace, c.way, name)); err != nil {
				t.Errorf("%s %s in %s: %v", c.way, name, c.namespace, err)
			}
		}
		for _, name := range strings.Fields(c.refused) {
			if err := rule.Check(naming(c.namespace, c.way, name)); err == nil || !strings.Contains(err.Error(), key) {
				t.Errorf("%s %s in %s: got %v", c.way, name, c.namespace, err)
			}
		}
	}
}

func TestLongerNamespaceKeepsItsNames(t *testing.T) {
	rule, err := newRule("a a-b", "*:{namespace}-")
	testutil.Must(t, err)
	testutil.Must(t, rule.Check(naming("a-b", "topic", "a-b-x")))
	testutil.Must(t, rule.Check(naming("a", "topic", "a-x")))
	const want = `namespace a may use only names that begin with "a-" (kubernetes.namespace.prefixes), ` +
		`and topic "a-b-x" reaches into the prefix "a-b-" of namespace a-b`
	if err := rule.Check(naming("a", "topic", "a-b-x")); fmt.Sprint(err) != want {
		t.Errorf("got %v", err)
	}
}

func TestConfinedUserKeepsItsOwnDenials(t *testing.T) {
	rule, err := newRule("b", "b:b.")
	testutil.Must(t, err)
	resource := userWith("b.app", acl("deny", "topic", "literal", "a.x"), acl("deny", "topic", "prefix", "b.secret"), acl("allow", "topic", "prefix", "b."))
	resource.Metadata.Name = "b/app"
	testutil.Must(t, rule.Confine(resource))
	user, err := auth.ParseUser(resource)
	if err == nil || !strings.Contains(err.Error(), `"b."`) || len(user.ACLs) != 1 || user.ACLs[0].Resource.Name != "b.secret" {
		t.Errorf("got %+v and %v", user.ACLs, err)
	}
}
