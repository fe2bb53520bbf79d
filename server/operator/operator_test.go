//go:build kubernetes

package operator

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"kaas/cluster/assignment"
	"kaas/cluster/lease"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
	"kaas/kube/crd"
	"kaas/meta"
	"kaas/obs"
)

func TestEveryKindIsReconciled(t *testing.T) {
	s := newSite(t)
	s.create(meta.KindTopic, "before", tree{})
	o := s.start(s.admin(), "num.partitions=3")
	s.create(meta.KindBrokerConfig, "other", tree{"brokerId": 42, "config": tree{"max.connections": 7}})
	s.create(meta.KindGroupConfig, "group", tree{"config": tree{"consumer.session.timeout.ms": 50000}})
	s.create(meta.KindClientMetrics, "metrics", tree{"config": tree{"interval.ms": 5000}})
	s.create(meta.KindQuota, "quota", tree{"name": "clients/<default>", "config": tree{"producer_byte_rate": 5000}})
	s.create(meta.KindUser, "alice", tree{"authentication": tree{"type": "scram-sha-512"}})
	for kind, name := range map[meta.Kind]string{meta.KindBrokerConfig: "other", meta.KindGroupConfig: "group", meta.KindClientMetrics: "metrics", meta.KindQuota: "quota", meta.KindUser: "alice"} {
		s.await(kind, name, "Reconciled")
	}
	if topic := s.await(meta.KindTopic, "before", "Reconciled"); topic.Status.TopicID == "" || topic.Status.PartitionCount != 3 || topic.Metadata.Finalizers != nil {
		t.Errorf("%+v", topic)
	}
	for _, line := range []string{"kaas_operator_leader 1", "kaas_ready 1", `kaas_resources{kind="KafkaTopic",ready="True"} 1`, "kaas_kubernetes_requests_total{", "kaas_operator_events_total{"} {
		testutil.Await(t, "/metrics has "+line, func() bool { return strings.Contains(o.metrics(), "\n"+line) })
	}
}

func TestEventsAreCountedAndNotRepeated(t *testing.T) {
	s := newSite(t)
	s.create(meta.KindTopic, "a", tree{})
	first := s.start(s.admin())
	s.awaitEvents("a Normal Ready 1")
	setRetention := func(value any) {
		s.do(http.MethodPatch, s.path(meta.KindTopic, "a"), tree{"spec": tree{"config": tree{"retention.ms": value}}}, nil)
	}
	setRetention("soon")
	s.awaitEvents("a Normal Ready 1", "a Warning InvalidConfig 1")
	setRetention(1000)
	s.awaitEvents("a Normal Ready 2", "a Warning InvalidConfig 1")
	setRetention("soon")
	s.awaitEvents("a Normal Ready 2", "a Warning InvalidConfig 2")
	s.create(meta.KindTopic, "b", tree{})
	s.awaitEvents("a Normal Ready 2", "a Warning InvalidConfig 2", "b Normal Ready 1")
	version := s.await(meta.KindTopic, "a", "InvalidConfig").Metadata.ResourceVersion

	// A repeated Event for a or b would be ahead of those for y and z in its queue.
	first.stop()
	s.create(meta.KindTopic, "y", tree{})
	s.create(meta.KindTopic, "z", tree{"config": tree{"retention.ms": "soon"}})
	s.start(s.admin())
	s.awaitEvents("a Normal Ready 2", "a Warning InvalidConfig 2", "b Normal Ready 1", "y Normal Ready 1", "z Warning InvalidConfig 1")
	if now := s.await(meta.KindTopic, "a", "InvalidConfig").Metadata.ResourceVersion; now != version {
		t.Error("a restart rewrote a status")
	}
}

func TestStandbyIsReadyAndTakesOverAReleasedLease(t *testing.T) {
	s := newSite(t)
	leader := s.start(s.admin())
	testutil.Await(t, "the first operator leads", leader.leading.Load)
	standby := s.start(s.admin())
	standby.awaitHealth(t, "")
	if standby.leading.Load() {
		t.Error("both lead")
	}
	leader.stop()
	var lease struct {
		Spec struct{ HolderIdentity string }
	}
	if s.do(http.MethodGet, s.leasePath("kaas-operator"), nil, &lease); lease.Spec.HolderIdentity == leader.identity {
		t.Error("the Lease is not released")
	}
	s.create(meta.KindTopic, "a", tree{})
	s.await(meta.KindTopic, "a", "Reconciled")
}

func TestKafkaClusterFollowsTheLeases(t *testing.T) {
	s := newSite(t)
	s.start(s.admin(), "kubernetes.cluster.name=blue")
	if cluster := s.await(crd.KindCluster, "blue", "NoBrokers"); cluster.Metadata.Labels["kaas.io/cluster"] != "blue" {
		t.Errorf("%+v", cluster)
	}
	startBroker := func(cluster string) *lease.Lease {
		rule := kubeenv.Rule{APIGroups: []string{"coordination.k8s.io"}, Resources: []string{"leases"}, Verbs: []string{"create", "patch"}, ResourceNames: []string{cluster + "-broker-5"}}
		lease := lease.Start(s.connect(s.env.ServiceAccount(t.Context(), s.namespace, cluster, rule)), assignment.LeaseOptions{
			ClusterID: "id", Version: "v", Logger: obs.Discard(),
			Config: s.config("node.id=5", "kubernetes.cluster.name="+cluster, "advertised.listeners=PLAINTEXT://"+cluster+".example:9092"),
			Addr:   func(string) net.Addr { return nil },
		})
		lease.MarkStarted()
		t.Cleanup(lease.Stop)
		return lease
	}
	startBroker("green")
	blue := startBroker("blue")
	expect := func(reason, want string) {
		t.Helper()
		status := s.await(crd.KindCluster, "blue", reason).Status
		if got := fmt.Sprint(status.LiveBrokers, len(status.Brokers), status.Listeners, status.ClusterID); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	expect("BrokersLive", "1 1 [{PLAINTEXT PLAINTEXT blue.example:9092}]id")
	s.do(http.MethodDelete, s.path(crd.KindCluster, "blue"), nil, nil)
	expect("BrokersLive", "1 1 [{PLAINTEXT PLAINTEXT blue.example:9092}]id")
	blue.Stop()
	expect("BrokersNotLive", "0 1 [{PLAINTEXT PLAINTEXT blue.example:9092}]id")

	// One last renewal, as from a broker that is then killed.
	s.do(http.MethodPatch, s.leasePath("blue-broker-5"), tree{"spec": tree{"holderIdentity": "x", "leaseDurationSeconds": 5, "renewTime": "2001-01-01T00:00:00.000000Z"}}, nil)
	s.await(crd.KindCluster, "blue", "BrokersLive")
	s.await(crd.KindCluster, "blue", "BrokersNotLive")
}
