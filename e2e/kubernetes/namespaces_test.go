//go:build kubernetes

package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/kubeenv"
)

// team is a watched namespace, with an account that may do everything to kaas' resources there,
// also to their status, and nothing elsewhere.
type team struct {
	kubeenv.Account
	d *deployment
}

// newTeam gives the brokers and the operator the rights that the chart gives them in a watched namespace.
func (d *deployment) newTeam() team {
	d.t.Helper()
	ctx, namespace := d.t.Context(), d.newNamespace()
	rendered, err := d.RenderChart(ctx, d.namespace, "", fmt.Sprintf("{watchNamespaces: [%[1]s], namespacePrefixes: {%[1]s: [x]}}", namespace))
	must(d.t, err)
	for document := range strings.SplitSeq(rendered, "\n---\n") {
		if strings.Contains(document, "\nkind: Role") && strings.Contains(document, fmt.Sprintf("namespace: %q", namespace)) {
			must(d.t, d.Apply(ctx, namespace, document))
		}
	}
	account, err := d.ServiceAccount(ctx, namespace, "team",
		kubeenv.Rule{APIGroups: []string{"kaas.io"}, Resources: []string{"*"}, Verbs: []string{"*"}},
		kubeenv.Rule{APIGroups: []string{""}, Resources: []string{"secrets"}, Verbs: []string{"*"}})
	must(d.t, err)
	m := team{account, d}
	d.await("the team has its rights", func() error { _, err := m.try("", "get", "kafkatopics"); return err })
	return m
}

func (m team) try(input string, arguments ...string) (string, error) {
	command := m.d.Command(m.d.context(), append([]string{"--kubeconfig", m.Kubeconfig}, arguments...)...)
	command.Stdin = strings.NewReader(input)
	out, err := command.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("kubectl %q: %w\n%s", arguments, err, out)
	}
	return string(out), err
}

func (m team) kubectl(arguments ...string) {
	m.d.t.Helper()
	_, err := m.try("", arguments...)
	must(m.d.t, err)
}

func (m team) apply(manifests ...string) {
	m.d.t.Helper()
	_, err := m.try("---\n"+strings.Join(manifests, "\n---\n"), "apply", "--validate=false", "-f", "-")
	must(m.d.t, err)
}

// awaitReady waits until the status, reason and message of a resource's condition have all these parts.
func (m team) awaitReady(resource string, parts ...string) {
	m.d.t.Helper()
	m.d.await(fmt.Sprint(resource, " says ", parts), func() error {
		got, err := m.try("", "get", resource, "-o", "jsonpath={.status.conditions[0]['status','reason','message']}")
		if slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(got, part) }) {
			return cmp.Or(err, errors.New(got))
		}
		return nil
	})
}

// confine restarts the broker and the operator with these prefixes.
func (d *deployment) confine(a, b team, prefixes string) {
	d.t.Helper()
	d.Overrides = []string{
		"kubernetes.watch.namespaces=" + a.Namespace + "," + b.Namespace,
		"kubernetes.namespace.prefixes=" + fmt.Sprintf(prefixes, a.Namespace, b.Namespace),
	}
	d.removeOperator()
	d.StartOperator(append(harness.Overrides(d.Overrides...), d.first.ConfigFile())...)
	d.crashBroker()
}

func schemaManifest(name, subject string) string {
	return fmt.Sprintf(`{apiVersion: kaas.io/v1alpha1, kind: KafkaSchema, metadata: {name: %s}, spec: {subject: %q, schema: '"string"'}}`, name, subject)
}

func (d *deployment) awaitVisible(user, password, topics string) {
	d.t.Helper()
	d.await(user+" sees "+topics, func() error {
		got, err := d.visibleTo(user, password)
		return cmp.Or(err, expect("visible", got, topics))
	})
}

func TestTeamStaysWithinItsPrefixes(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy(noRetention, "super.users=User:ANONYMOUS;User:admin;User:b.root")
	a, b := d.newTeam(), d.newTeam()
	d.confine(a, b, "%s:a.,%s:b.")
	if out, err := b.try("", "get", "kafkatopics", "--namespace", a.Namespace); !strings.Contains(out, "(Forbidden)") {
		t.Fatalf("one team reads the other's resources: got %v, want Forbidden", err)
	}

	// The other team's resources are the older ones.
	b.apply(secretManifest("password", "of-b"), topicManifest("b.own", 1), topicManifest("b.forged", 1), topicManifest("a.orders", 1),
		userManifest("b.app", "b.own", "password"), userManifest("b.spy", "a.orders", "password"), userManifest("a.app", "b.own", "password"),
		userManifest("admin", "b.own", "password"), userManifest("b.root", "b.own", "password"), schemaManifest("theirs", "a.orders-value"))
	for _, resource := range []string{"kt/a.orders", "ku/b.spy", "ku/a.app", "ku/admin", "ku/b.root", "ksc/theirs"} {
		b.awaitReady(resource, "False OutsidePrefixes ", `"b."`)
	}
	a.apply(secretManifest("password", "of-a"), topicManifest("a.orders", loadPartitions),
		userManifest("a.app", "a.orders", "password"), schemaManifest("orders", "a.orders-value"))
	a.awaitReady("ksc/orders", "RegistryOff") // and not SubjectConflict
	orders := d.newLoad("a.orders")
	orders.start()
	orders.finish()
	d.awaitVisible("a.app", "of-a", "a.orders")
	d.awaitVisible("b.app", "of-b", "b.own")
	for _, user := range []string{"b.spy", "a.app", "admin", "b.root"} {
		if topics, err := d.visibleTo(user, "of-b"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("%s sees %q: %v", user, topics, err)
		}
	}

	forge := func(resource, name string) {
		status := fmt.Sprintf(`{"status":{"topicId":%q,"topicName":%q,"partitionCount":%d,"config":{"retention.ms":"1"},"observedGeneration":9}}`,
			idText(orders.id), name, loadPartitions)
		b.kubectl("patch", resource, "--subresource=status", "--type=merge", "-p", status)
	}
	forge("kt/a.orders", "a.orders")
	forge("kt/b.forged", "b.forged")
	forge("kt/b.own", "a.orders")
	b.apply(topicManifest("b.later", 1))
	d.awaitTopic("b.later", 1) // so operator and broker have seen all of that
	a.awaitReady("kt/a.orders", "True")
	orders.verify()
	b.kubectl("delete", "kt/a.orders")

	grant := func(topic string) error {
		acls := kadm.NewACLs().Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:b.app").Operations(kadm.OpRead)
		results, err := d.admin.CreateACLs(d.context(), acls)
		must(t, err)
		if results[0].Err != nil {
			return fmt.Errorf("%w: %s", results[0].Err, results[0].ErrMessage)
		}
		return nil
	}
	if err := grant("a.orders"); !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(err.Error(), `"b."`) {
		t.Errorf("an ACL on the other team's topic: %v", err)
	}
	must(t, grant("b.later"))
	d.awaitVisible("b.app", "of-b", "b.later,b.own")
	d.apply(secretManifest("password", "granted"), userManifest("b.reader", "a.orders", "password"))
	d.awaitVisible("b.reader", "granted", "a.orders")

	b.apply(strings.Replace(userManifest("b.worker", "b.jobs", "password"),
		"topic, name: b.jobs}, operations: [Read]", "group, name: b.jobs}, operations: [AlterConfigs]", 1))
	d.awaitVisible("b.worker", "of-b", "")
	login := scram.Auth{User: "b.worker", Pass: "of-b"}.AsSha512Mechanism()
	err := alterGroup(d, d.client(kgo.SeedBrokers(d.first.SASLAddress), kgo.SASL(login)), "b.jobs", "errors.deadletterqueue.topic.name", "dlq.a")
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("another team's dead-letter topic: %v", err)
	}
	orders.verify()
	d.checkTrashIsEmpty()
}

func alterGroup(d *deployment, client *kgo.Client, group, key, value string) error {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}
	response, err := request.RequestWith(d.context(), client.SeedBrokers()[0])
	must(d.t, err)
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

func TestChangedPrefixesLoseNothing(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy(noRetention)
	a, b := d.newTeam(), d.newTeam()
	d.confine(a, b, "%s:a.,%s:*")
	b.apply(secretManifest("password", "of-b"), topicManifest("orders", loadPartitions), userManifest("app", "orders", "password"))
	orders := d.newLoad("orders")
	orders.start()
	orders.finish()
	d.awaitVisible("app", "of-b", "orders")

	d.confine(a, b, "%s:a.,%s:b.")
	b.awaitReady("kt/orders", "False", `"b."`)
	orders.verify()
	if _, err := d.visibleTo("app", "of-b"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("the refused user logs in: %v", err)
	}

	d.confine(a, b, "%s:a.,%[2]s:orders,%[2]s:app")
	b.awaitReady("kt/orders", "True")
	d.awaitVisible("app", "of-b", "orders")

	// The name passes to the other team. Its former owner cannot delete the topic any more.
	d.confine(a, b, "%s:orders,%s:b.")
	b.awaitReady("kt/orders", "False")
	b.kubectl("delete", "kt/orders")
	a.apply(topicManifest("orders", 1))
	d.await("the new resource has the topic", func() error {
		got, err := a.try("", "get", "kt/orders", "-o", "jsonpath={.status.topicId} {.status.conditions[0].status}")
		return cmp.Or(err, expect("the status", got, idText(orders.id)+" True"))
	})
	orders.verify()
	d.checkTrashIsEmpty()
}

func TestWatchedNamespaceNeedsPrefixes(t *testing.T) {
	t.Parallel()
	c := sharedControlPlane(t)
	account, err := c.Admin(c.newNamespace())
	must(t, err)
	for _, command := range []string{"broker", "operator"} {
		for watched, line := range map[string]string{"shop": "shop:shop.", "*": "*:{namespace}."} {
			settings := harness.Overrides("kubernetes.watch.namespaces="+watched, "log.dirs="+t.TempDir(), "http.address=",
				"node.id=1", "listeners=PLAINTEXT://"+harness.FreeAddress(t))
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			out, err := exec.CommandContext(ctx, harness.Binary(t), append([]string{command, "--kubeconfig", account.Kubeconfig}, settings...)...).CombinedOutput()
			cancel()
			if err == nil || !strings.Contains(string(out), "\nkubernetes.namespace.prefixes="+line+"\n") {
				t.Errorf("kaas %s that watches %s: %v\n%s", command, watched, err, out)
			}
		}
	}
}
