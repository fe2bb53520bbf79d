//go:build kubernetes

package kubernetes

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// site is a deployment with what docs/recover.md promises to bring back.
type site struct {
	*deployment
	git       []string
	loads     []*load
	passwords map[string]string
	served    string
}

func newSite(c *controlPlane) *site {
	s := &site{deployment: c.deploy(sessionSetting(patience)), passwords: map[string]string{"named": "a long password"}}
	s.git = []string{
		secretManifest("named-password", s.passwords["named"]), userManifest("named", "orders", "named-password"), userManifest("generated", "orders", ""),
		topicManifest("orders", loadPartitions), topicManifest("grown", 1),
	}
	s.apply(s.git...)
	s.awaitTopic("grown", 1)
	grown, err := s.admin.UpdatePartitions(s.context(), loadPartitions, "grown")
	must(s.t, cmp.Or(err, grown.Error()))
	s.createTopic("undeclared", loadPartitions)
	for _, topic := range []string{"orders", "grown", "undeclared"} {
		s.loads = append(s.loads, s.newLoad(topic))
		s.loads[len(s.loads)-1].start()
	}
	for _, l := range s.loads {
		l.stop()
	}
	s.passwords["generated"] = s.generatedPassword()
	s.checkLogins()
	s.served = s.deployment.served()
	return s
}

func (s *site) generatedPassword() string {
	s.t.Helper()
	var encoded string
	s.await("the password is generated", func() error {
		encoded, _ = s.get("secrets", "generated").part("data")["password"].(string)
		return expect("a password", encoded != "", true)
	})
	password, err := base64.StdEncoding.DecodeString(encoded)
	must(s.t, err)
	return string(password)
}

func (s *site) checkLogins() {
	s.t.Helper()
	for user, password := range s.passwords {
		s.await(user+" logs in", func() error {
			topics, err := s.visibleTo(user, password)
			return cmp.Or(err, expect("its topics", topics, "orders"))
		})
	}
}

// backUp returns the resources as Velero restores them: Secrets first, and without uids, owners and status.
func (s *site) backUp() (manifests []string) {
	for _, resource := range []string{"secrets", "kafkatopics", "kafkausers"} {
		for _, item := range asList(s.get(resource, "")["items"]) {
			o := object(item)
			metadata := o.part("metadata")
			o["metadata"] = map[string]any{"name": metadata["name"], "labels": metadata["labels"], "annotations": metadata["annotations"]}
			if delete(o, "status"); resource == "secrets" {
				o["apiVersion"], o["kind"] = "v1", "Secret"
			}
			text, err := json.Marshal(o)
			must(s.t, err)
			manifests = append(manifests, string(text))
		}
	}
	return manifests
}

// reinstall gives running processes new tokens, as the kubelet would.
func (s *site) reinstall() {
	s.run("create", "namespace", s.namespace)
	broker := s.BrokerProxy
	s.installRBAC()
	token := s.Accounts.Broker.Token
	broker.Intercept(func(w http.ResponseWriter, r *http.Request, forward http.Handler) {
		r.Header.Set("Authorization", "Bearer "+token)
		forward.ServeHTTP(w, r)
	})
}

// awaitReady waits until a topic's resource has this id and this reason in its Ready condition.
func (d *deployment) awaitReady(topic string, id kadm.TopicID, reason string) {
	d.t.Helper()
	d.await("the resource of "+topic+" is "+reason, func() error {
		status := d.get("kafkatopics", meta.TopicResourceName(topic)).part("status")
		var got any
		for _, condition := range asList(status["conditions"]) {
			got = condition["reason"]
		}
		return cmp.Or(expect("the id", status["topicId"], any(idText(id))), expect("the reason", got, any(reason)))
	})
}

func (s *site) checkRecovered(declared ...*load) {
	s.t.Helper()
	for _, l := range declared {
		s.awaitReady(l.topic, l.id, "Reconciled")
	}
	for _, topic := range []string{meta.ConsumerOffsetsTopic, meta.TransactionStateTopic} {
		s.awaitReady(topic, s.awaitTopic(topic, 3), "Reconciled")
	}
	s.checkLogins()
	s.checkServed("after the recovery", s.served)
	s.checkTrashIsEmpty()
	for _, l := range s.loads {
		l.verify()
	}
}

// checkDeletionIsReal deletes a topic and declares it again.
func (s *site) checkDeletionIsReal(l *load) {
	s.t.Helper()
	s.kubectl("delete", "kafkatopic", l.topic)
	s.apply(topicManifest(l.topic, loadPartitions))
	s.awaitTrashed(l.topic, l.id)
	s.newLoad(l.topic).verify() // it is empty
	if list := s.kaas("trash", "list"); strings.Contains(list, "never") {
		s.t.Errorf("a deleted topic does not expire:\n%s", list)
	}
}

// TestRecoverACluster follows docs/recover.md. Three clusters share one loss of etcd.
func TestRecoverACluster(t *testing.T) {
	testutil.Nightly(t, "starts its own control plane")
	t.Parallel()
	c := privateControlPlane(t, kubeenv.Options{})
	git, velero, running := newSite(c), newSite(c), newSite(c)
	backup, secrets := velero.backUp(), running.backUp()
	running.addBroker(11, patience)
	running.Kill(11) // its cache must not be needed
	orders := running.loads[0]
	// The transaction stays open during several recoveries, each of which has its own patience.
	producer := running.client(kgo.TransactionalID("open"), kgo.TransactionTimeout(15*time.Minute), kgo.DefaultProduceTopic("orders"))
	must(t, producer.BeginTransaction())
	records, err := orders.send(running.context(), producer, "open")
	must(t, cmp.Or(err, orders.remember(records)))

	for _, s := range []*site{git, velero, running} {
		if s.Operator.Kill(); s != running {
			s.Kill(firstNode)
		}
	}
	must(t, c.ReplaceEtcd(""))
	must(t, c.ApplyCRDs(t.Context()))

	t.Log("from git alone, with the manifests before the brokers")
	git.reinstall()
	git.apply(git.git...)
	git.startOperator()
	replacement := git.generatedPassword()
	git.await("the operator has given orders an id", func() error {
		return expect("an id", git.get("kafkatopics", "orders").part("status")["topicId"] != nil, true)
	})
	git.startBroker()
	git.await("the new password works", func() error { _, err := git.visibleTo("generated", replacement); return err })
	saved, err := filepath.Glob(filepath.Join(git.first.LogDir, "trash", "lost-KafkaUser-*.json"))
	must(t, cmp.Or(err, expect("files with lost users", len(saved), 1)))
	git.kubectl("apply", "-f", saved[0])
	git.checkRecovered(git.loads[:2]...)
	git.crashBroker()
	git.apply(strings.Replace(topicManifest("undeclared", loadPartitions+1), "spec: {", "spec: {config: {retention.ms: "+retention+"}, ", 1))
	git.awaitReady("undeclared", git.loads[2].id, "Reconciled")
	must(t, expect("the id", git.awaitTopic("undeclared", loadPartitions+1), git.loads[2].id))
	git.checkDeletionIsReal(git.loads[0])

	t.Log("as Velero would, after the brokers")
	velero.reinstall()
	velero.startBroker()
	velero.await("the broker has seen the empty cluster", func() error {
		return expect("resources", len(asList(velero.get("kafkatopics", "")["items"])), 2)
	})
	velero.apply(backup...)
	velero.startOperator()
	velero.checkRecovered(velero.loads...)

	t.Log("from git and saved Secrets, under a broker that keeps running")
	running.reinstall()
	running.await("the broker has seen the empty cluster", func() error {
		return expect("resources", len(asList(running.get("kafkatopics", "")["items"])), 2)
	})
	running.startOperator()
	for _, manifest := range secrets {
		if strings.Contains(manifest, `"name":"generated"`) && strings.Contains(manifest, `"kind":"Secret"`) {
			running.apply(manifest)
		}
	}
	running.apply(running.git...)
	must(t, producer.EndTransaction(running.context(), kgo.TryCommit))
	running.checkRecovered(running.loads[:2]...)
	orders.start()
	orders.finish()
}

func TestEtcdRestoredFromASnapshot(t *testing.T) {
	testutil.Nightly(t, "starts its own control plane")
	t.Parallel()
	c := privateControlPlane(t, kubeenv.Options{})
	d := c.deploy(sessionSetting(patience))
	d.createTopic("recreated", loadPartitions)
	d.createTopic("grown", 1)
	d.apply(topicManifest("longer", 1))
	longer := d.awaitTopic("longer", 1)
	d.awaitTopic(meta.TransactionStateTopic, 3)
	snapshot := filepath.Join(t.TempDir(), "etcd")
	must(t, c.SnapshotEtcd(snapshot))

	_, err := d.admin.DeleteTopic(d.context(), "recreated")
	must(t, err)
	d.apply(topicManifest("grown", loadPartitions))
	d.kubectl("patch", "kafkatopic", "longer", "--type=merge", "-p", `{"spec":{"config":{"retention.ms":`+retention+`}}}`)
	d.await("the retention is raised", func() error { return expect("retention.ms", d.retentionOf("longer"), retention) })
	loads := []*load{d.filledTopic("recreated"), d.filledTopic("newer"), d.newLoad("grown")}
	loads[2].start()
	loads[2].stop()

	d.Operator.Kill()
	must(t, c.ReplaceEtcd(snapshot))
	d.replaceOperator()
	d.awaitReady("recreated", loads[0].id, "Reconciled")
	d.apply(topicManifest("newer", loadPartitions))
	for _, l := range loads {
		d.awaitReady(l.topic, l.id, "Reconciled")
		d.await("the resource has all partitions", func() error {
			return expect("the count", fmt.Sprint(d.get("kafkatopics", l.topic).part("status")["partitionCount"]), fmt.Sprint(loadPartitions))
		})
		l.verify()
	}
	d.awaitReady("longer", longer, "Reconciled")
	for _, topic := range []string{"longer", "newer"} {
		d.await(topic+" has kept its retention", func() error {
			config := object(d.get("kafkatopics", topic).part("status")).part("config")
			return expect("retention.ms", config["retention.ms"], any(retention))
		})
	}
	d.checkTrashIsEmpty()
}

func TestInternalTopicsWithstandRequests(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy(sessionSetting(patience))
	d.addBroker(11, patience)
	orders := d.startLoad("orders")
	for _, topic := range []string{meta.ConsumerOffsetsTopic, meta.TransactionStateTopic} {
		id, resource := d.awaitTopic(topic, 3), meta.TopicResourceName(topic)
		if _, err := d.admin.DeleteTopic(d.context(), topic); !errors.Is(err, kerr.InvalidRequest) {
			t.Fatalf("DeleteTopics of %s: %v", topic, err)
		}
		d.kubectl("patch", "kafkatopic", resource, "--type=merge", "-p", `{"spec":{"partitions":4}}`)
		d.awaitReady(topic, id, "InvalidPartitionCount")
		d.kubectl("delete", "kafkatopic", resource)
		d.awaitReady(topic, id, "Reconciled")

		// Whoever may write the status gets past the operator.
		uid := d.get("kafkatopics", resource).part("metadata")["uid"]
		d.kubectl("patch", "kafkatopic", resource, "--subresource=status", "--type=merge", "-p", `{"status":{"partitionCount":4}}`)
		d.await("the resource is replaced", func() error {
			return expect("the same resource", d.get("kafkatopics", resource).part("metadata")["uid"] == uid, false)
		})
		d.awaitReady(topic, id, "Reconciled")

		other := kadm.TopicID(meta.NewUUID())
		d.kubectl("annotate", "--overwrite", "kafkatopic", resource, meta.TopicIDAnnotation+"="+idText(other))
		d.awaitReady(topic, other, "NotServed")
		d.kubectl("annotate", "kafkatopic", resource, meta.TopicIDAnnotation+"-")
		d.awaitReady(topic, id, "Reconciled")
		must(t, expect("the id of "+topic, d.awaitTopic(topic, 3), id))
	}
	orders.finish()
}
