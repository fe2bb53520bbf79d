//go:build kubernetes

package kubernetes

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"kaas/internal/parallel"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

// awaitLog waits until the broker has logged a text.
func (d *deployment) awaitLog(text string) {
	d.t.Helper()
	d.await("the broker logs "+text, func() error { return expect("logged", strings.Contains(d.first.Log(), text), true) })
}

func TestDeletedRoleBindingsCostOnlyThatTeam(t *testing.T) {
	for _, prefix := range []string{"a.", "*"} {
		t.Run(prefix, func(t *testing.T) {
			if prefix == "*" {
				testutil.Nightly(t, "the same for a trusted namespace")
			}
			t.Parallel()
			d := sharedControlPlane(t).deploy(noRetention)
			a, b := d.newTeam(), d.newTeam()
			prefixes := "%s:" + prefix + ",%s:b."
			d.confine(a, b, prefixes)
			// This one is older than the team's, and takes its name later.
			d.apply(`{apiVersion: kaas.io/v1alpha1, kind: KafkaTopic, metadata: {name: rival}, spec: {config: {no.such.key: 1}}}`)
			a.apply(secretManifest("password", "of-a"), topicManifest("a.orders", loadPartitions), topicManifest("a.deleted", 1),
				userManifest("a.app", "a.orders", "password"), userManifest("a.revoked", "a.orders", "password"))
			orders, deleted := d.newLoad("a.orders"), d.awaitTopic("a.deleted", 1)
			orders.start()
			orders.finish()
			d.awaitVisible("a.app", "of-a", "a.orders")
			d.awaitVisible("a.revoked", "of-a", "a.orders")

			saved := d.run("-n", a.Namespace, "get", "rolebindings", "-l", "app.kubernetes.io/name=kaas", "-o", "yaml")
			saved = regexp.MustCompile(`(?m)^ +(uid|resourceVersion): .*\n`).ReplaceAllString(saved, "")
			d.run("-n", a.Namespace, "delete", "rolebindings", "-l", "app.kubernetes.io/name=kaas")
			// An open watch outlives its permission.
			d.await("the broker is refused", func() error {
				out, _ := d.try(t.Context(), "auth", "can-i", "list", "kafkatopics", "-n", a.Namespace, "--as", d.Accounts.Broker.User)
				return expect("refused", strings.Contains(out, "no"), true)
			})
			for _, proxy := range []*kubeenv.Proxy{d.BrokerProxy, d.OperatorProxy} {
				proxy.Cut()
				proxy.Resume()
			}
			othersGoOn := func(name string) {
				b.apply(secretManifest("password", "of-b"), topicManifest(name, 1), userManifest(name, name, "password"))
				d.awaitVisible(name, "of-b", name)
				d.createTopic("own-"+name, 1)
				_, err := d.admin.DeleteTopic(d.context(), "own-"+name)
				must(t, err)
				orders.verify()
				d.awaitVisible("a.app", "of-a", "a.orders")
				d.checkTrashIsEmpty()
			}
			d.awaitLog("kafkatopics in namespace " + a.Namespace)
			othersGoOn("b.running")
			a.kubectl("delete", "kt/a.deleted", "ku/a.revoked")
			a.apply(topicManifest("a.new", 1))
			d.confine(a, b, prefixes)

			own := team{d.Accounts.Operator, d}
			d.kubectl("patch", "kt/rival", "--type=merge", "-p", `{"spec":{"topicName":"a.orders","config":null}}`)
			d.apply(secretManifest("password", "of-rival"), userManifest("a.app", "b.running", "password"))
			if prefix == "*" {
				own.awaitReady("kt/rival", "Unknown NotServed", "cannot be seen")
			} else {
				own.awaitReady("kt/rival", "False NameReserved", a.Namespace)
				own.awaitReady("ku/a.app", "False NameReserved", a.Namespace)
			}
			othersGoOn("b.restarted")

			d.run("create", "-f", saveTo(t, map[string]string{"bindings.yaml": saved}))
			own.awaitReady("kt/rival", "False TopicNameConflict")
			own.awaitReady("ku/a.app", "False UserNameConflict")
			d.awaitTopic("a.new", 1)
			d.awaitTrashed("a.deleted", deleted)
			d.await("the deleted user is revoked", func() error {
				_, err := d.visibleTo("a.revoked", "of-a")
				return expect("refused", err != nil, true)
			})
			d.awaitVisible("a.app", "of-a", "a.orders")
			must(t, expect("the id", d.awaitTopic("a.orders", loadPartitions), orders.id))
			orders.verify()
		})
	}
}

// The resources would take 400 MiB in each process. Half are outside the prefixes, and the operator refuses the others.
func TestRefusedResourcesCostOnlyThatTeam(t *testing.T) {
	testutil.Nightly(t, "writes 400 MiB to etcd")
	t.Parallel()
	d := privateControlPlane(t, kubeenv.Options{}).deploy(noRetention)
	a, b := d.newTeam(), d.newTeam()
	d.confine(a, b, "%s:a.,%s:b.")
	a.apply(topicManifest("a.orders", loadPartitions))
	orders := d.newLoad("a.orders")
	orders.start()
	orders.finish()

	d.Operator.Kill()
	d.Kill(firstNode)
	const count = 800
	path := "/apis/kaas.io/v1alpha1/namespaces/" + a.Namespace + "/kafkatopics"
	spec := object{"config": object{"no.such.key": strings.Repeat("x", 512<<10)}}
	must(t, cmp.Or(parallel.Map(count, 4, func(i int) error {
		name := fmt.Sprintf("%c.%03d", "ac"[i%2], i)
		topic := object{"apiVersion": "kaas.io/v1alpha1", "kind": "KafkaTopic", "metadata": object{"name": name}, "spec": spec}
		return d.Do(t.Context(), http.MethodPost, path, topic, nil)
	})...))
	d.confine(a, b, "%s:a.,%s:b.")
	b.apply(topicManifest("b.new", 1))
	d.awaitTopic("b.new", 1)
	orders.verify()
	d.checkTrashIsEmpty()
	a.apply(topicManifest("a.new", 1))
	d.awaitTopic("a.new", 1)
	a.awaitReady("kt/a.000", "False InvalidConfig")
	a.awaitReady("kt/c.001", "False OutsidePrefixes")
	for name, pid := range map[string]int{"broker": d.first.Pid(), "operator": d.Operator.Pid()} {
		peakMiB := peakResidentMiB(t, pid)
		t.Logf("the %s has used %d MiB", name, peakMiB)
		if peakMiB > 256 {
			t.Errorf("the %s has used %d MiB, want at most 256", name, peakMiB)
		}
	}
}

func peakResidentMiB(t *testing.T, pid int) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	must(t, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var peakKiB int
	_, err = fmt.Sscan(rest, &peakKiB)
	must(t, err)
	return peakKiB >> 10
}
