//go:build kubernetes

package kubernetes

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/testkit/harness"
)

// noRetention makes a topic expire as soon as it may.
const noRetention = "topic.trash.retention.ms=0"

// mustBeKept waits until the topic is in the trash, and checks that it outlasts one that is deleted later.
func (l *load) mustBeKept() {
	d := l.d
	d.t.Helper()
	d.await(l.topic+" is not served", func() error {
		_, err := d.topic(l.topic)
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil
		}
		return cmp.Or(err, errors.New("it is served"))
	})
	deleted := d.createTopic("deleted", 1)
	d.kubectl("delete", "kafkatopic", "deleted")
	d.await("the deleted topic has expired", func() error { return expect("directories", len(d.directories("deleted")), 0) })
	list := d.kaas("trash", "list")
	if !strings.Contains(list, idText(l.id)) || !strings.Contains(list, "never") || strings.Contains(list, idText(deleted)) {
		d.t.Fatalf("the trash should keep %s, and only that:\n%s", l.topic, list)
	}
}

func TestChangedLabelDeletesNothing(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy(noRetention)
	orders := d.filledTopic("orders")
	leave := func() { d.kubectl("label", "kafkatopic", "orders", "kaas.io/cluster=other") }
	comeBack := func() {
		d.kubectl("label", "kafkatopic", "orders", "kaas.io/cluster-")
		orders.verify()
	}

	leave()
	orders.mustBeKept()
	comeBack()

	d.first.Kill()
	leave()
	d.startBroker()
	orders.mustBeKept()
	comeBack()

	// The operator of the other cluster clears the status if that cluster has a topic of this name.
	leave()
	orders.mustBeKept()
	d.kubectl("patch", "kafkatopic", "orders", "--subresource=status", "--type=json", "-p", `[{"op":"remove","path":"/status"}]`)
	comeBack()
}

func TestChangedLabelOfABrokerConfigPausesCleanup(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy(noRetention)
	d.first.HTTPAddress = harness.FreeAddress(t) // for the metrics
	d.crashBroker()
	_, err := d.admin.AlterBrokerConfigs(d.context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("-1")}})
	must(t, err)
	d.createTopic("orders", 1)
	awaitPaused := func(want float64) {
		d.await("the cleanup follows the label", func() error {
			return expect("paused topics", d.first.Metric("kaas_topics_cleanup_paused"), want)
		})
	}
	awaitPaused(0)
	d.kubectl("label", "kafkabrokerconfigs", "--all", "kaas.io/cluster=other")
	awaitPaused(1)
	d.kubectl("label", "kafkabrokerconfigs", "--all", "kaas.io/cluster-")
	awaitPaused(0)
}

func TestUnwatchedNamespaceDeletesNothing(t *testing.T) {
	t.Parallel()
	c := sharedControlPlane(t)
	d, shop := c.deploy(noRetention), c.newNamespace()
	const binding = "kaas"
	c.run("--namespace", shop, "create", "role", binding, "--verb=*", "--resource=kafkatopics,kafkatopics/status,kafkausers,kafkaschemas,secrets")
	watch := func(namespaces string) {
		d.Overrides = []string{"kubernetes.watch.namespaces=" + namespaces, "kubernetes.namespace.prefixes=" + shop + ":orders"}
		d.crashBroker()
		d.removeOperator()
		d.StartOperator("--override", d.Overrides[0], "--override", d.Overrides[1], d.first.ConfigFile())
	}
	addNamespace := func() {
		c.run("--namespace", shop, "create", "rolebinding", binding, "--role="+binding,
			"--user="+d.Accounts.Broker.User, "--user="+d.Accounts.Operator.User)
		watch(shop)
	}

	addNamespace()
	must(t, d.Apply(t.Context(), shop, topicManifest("orders", loadPartitions)))
	orders := d.newLoad("orders")
	orders.start()
	orders.finish()

	c.run("--namespace", shop, "delete", "rolebinding", binding)
	watch("")
	orders.mustBeKept()
	addNamespace()
	orders.verify()
	d.checkTrashIsEmpty()
}
