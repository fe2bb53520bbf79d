//go:build e2e || conformance

package e2e

import (
	"cmp"
	"os"
	"testing"
	"time"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/kubeenv"
)

// controlPlane is the API server of all brokers in cluster mode. Each has a namespace of its own.
var controlPlane kubeenv.Shared

// clusterMode reports whether brokers keep their resources in a Kubernetes API server.
func clusterMode() bool { return os.Getenv("KAAS_E2E_TARGET") == "cluster" }

// startInCluster starts an operator and broker 1 of a new cluster.
func startInCluster(t testing.TB, options harness.Options) *harness.Broker {
	t.Helper()
	kubernetes, err := controlPlane.Get()
	must(t, err)
	cluster := harness.NewCluster(t, kubernetes, harness.ClusterOptions{Brokers: options})
	cluster.StartOperator(cluster.Node(1).ConfigFile())
	cluster.Start(1)
	return cluster.Node(1)
}

// awaitInternalTopics gives both sides of a comparison the same topics: kaas creates the internal
// ones at its start in cluster mode, and Kafka on the first FindCoordinator.
func awaitInternalTopics(t testing.TB, b *harness.Broker) {
	t.Helper()
	admin := b.Admin(t)
	eventually(t, time.Minute, func() error {
		return cmp.Or(admin.FindGroupCoordinators(t.Context(), "any").Error(), admin.FindTxnCoordinators(t.Context(), "any").Error())
	})
}
