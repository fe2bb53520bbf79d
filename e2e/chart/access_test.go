//go:build kubernetes

package chart

import (
	"strings"
	"testing"

	"kaas/internal/testkit/kubeenv"
)

func TestLoginsTurnAuthorizationOn(t *testing.T) {
	const (
		scram       = "listeners: [{name: a, port: 9092}, {name: b, port: 9093, authentication: plain}]\n"
		certificate = "listeners: [{name: a, port: 9092, tls: {secretName: s, clientCASecret: ca}}]\n"
		standard    = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	)
	for _, c := range []struct{ values, want string }{
		{"{}", ""},
		{"listeners: [{name: a, port: 9092, tls: {secretName: s}}]", ""},
		{"authorization: {enabled: true}", standard},
		{scram, standard},
		{certificate, standard},
		{scram + "authorization: {superUsers: ['User:a']}", standard},
		{scram + "authorization: {enabled: false}", ""},
		{scram + "config: {authorizer.class.name: ''}", ""},
		{scram + "config: {authorizer.class.name: " + standard + "}", standard},
	} {
		text := render(t, c.values)["ConfigMap"][0].Data["server.properties"]
		_, rest, _ := strings.Cut(text, "authorizer.class.name=")
		got, _, _ := strings.Cut(rest, "\n")
		if got != c.want {
			t.Errorf("%s\ngives the authorizer %q, want %q", c.values, got, c.want)
		}
	}
}

func TestOutsideListenerStatesItsAuthentication(t *testing.T) {
	const remedy = "Add `authentication: scram-sha-512`, or `authentication: none`"
	for _, fields := range []string{
		"type: nodePort, nodePort: 30092",
		"type: loadBalancer, advertisedHost: k",
		"type: loadBalancer, advertisedHost: k, tls: {secretName: s}",
		"type: clusterIP, advertisedHost: k",
		"type: clusterIP, advertisedHost: k, tls: {secretName: s, clientCASecret: ca, clientAuth: requested}",
	} {
		listener := "listeners:\n- {name: a, port: 9092, " + fields
		checkRefusals(t, chart, map[string]string{listener + "}": remedy})
		template(t, listener+", authentication: none}")
		template(t, listener+", authentication: scram-sha-512}")
	}
	// A required certificate is a login, and a clusterIP without a host is for pods.
	template(t, `listeners:
- {name: a, port: 9092, type: loadBalancer, advertisedHost: k, tls: {secretName: s, clientCASecret: ca}}
- {name: b, port: 9093, type: clusterIP}`)
}

func TestWatchedNamespacesNeedPrefixes(t *testing.T) {
	checkRefusals(t, chart, map[string]string{
		"watchNamespaces: [a, b]":                                `namespacePrefixes: {"a": ["a."], "b": ["b."]}`,
		"{watchNamespaces: [a, b], namespacePrefixes: {a: [x]}}": `namespacePrefixes: {"b": ["b."]}`,
		"{watchNamespaces: ['*'], namespacePrefixes: {a: [x]}}":  `namespacePrefixes: {"*": ["{namespace}."]}`,
		"namespacePrefixes: {a: []}":                             "/namespacePrefixes/a",
		"namespacePrefixes: {a: ['x,b:*']}":                      "/namespacePrefixes/a/0",
		"namespacePrefixes: {a: [x, 'pay*']}":                    "/namespacePrefixes/a/1",
		"namespacePrefixes: {a: ['{ns}.']}":                      "/namespacePrefixes/a/0",
		"namespacePrefixes: {a: ['a;b:b']}":                      "/namespacePrefixes/a/0",
		"config: {kubernetes.namespace.prefixes: 'a:x'}":         "it follows from namespacePrefixes",
	})
	const values = `
watchNamespaces: [team-a, team-b]
namespacePrefixes: {team-a: [payments, billing.], "*": ["{namespace}."]}`
	const want = "*:{namespace}.,team-a:payments,team-a:billing."
	broker := loadBroker(t, values, "192.0.2.1")
	if got := broker.ForListener("").Get("kubernetes.namespace.prefixes"); got != want {
		t.Errorf("the broker has the prefixes %q, want %q", got, want)
	}
}

// TestServiceMonitorLogins checks the wiring. A real broker is scraped with the user in the package brokers.
func TestServiceMonitorLogins(t *testing.T) {
	type monitor struct {
		Metadata struct{ Name string }
		Spec     struct {
			Endpoints []struct {
				BasicAuth struct{ Password struct{ Name string } }
			}
		}
	}
	const on = "serviceMonitor: {enabled: true}\n"
	const acls = "authorization: {enabled: true}\n"
	const basic = "http: {basicAuthSecret: mine}\n"
	const loginsOnly = "authorization: {enabled: false}\nlisteners: [{name: a, port: 9092, authentication: plain}]\n"
	for _, c := range []struct{ values, broker, operator string }{
		{on, "", ""},
		{on + basic, "mine", "mine"},
		{on + acls, "kaas-metrics", ""},
		{on + acls + basic, "kaas-metrics", "mine"},
		{on + loginsOnly, "kaas-metrics", ""},
		{on + loginsOnly + basic, "mine", "mine"},
	} {
		text := template(t, c.values)
		var got []string
		for _, m := range kubeenv.Objects[monitor](t, text, "ServiceMonitor") {
			got = append(got, m.Metadata.Name, m.Spec.Endpoints[0].BasicAuth.Password.Name)
		}
		checkLines(t, c.values, got, "kaas", c.broker, "kaas-operator", c.operator)
		if has := strings.Contains(text, "kind: KafkaUser"); has != (c.broker == "kaas-metrics") {
			t.Errorf("%s\nhas a KafkaUser: %v", c.values, has)
		}
	}

	text := template(t, on+acls+"config: {allow.everyone.if.no.acl.found: true}")
	if !strings.Contains(text, "kind: KafkaUser") || strings.Contains(text, "acls:") {
		t.Errorf("the user's ACLs would close resources that are open to everyone:\n%s", text)
	}
}
