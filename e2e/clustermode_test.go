//go:build e2e || conformance

package e2e

import (
	"cmp"
	"os"
	"time"

	"kaas/e2e/process"
	"kaas/internal/testkit/kubeenv"
)

// controlPlane is the API server of all brokers in cluster mode. Each has a namespace of its own.
var controlPlane kubeenv.Shared

// clusterMode reports whether brokers keep their resources in a Kubernetes API server.
func clusterMode() bool { return os.Getenv("KAAS_E2E_TARGET") == "cluster" }

// joinCluster gives the broker a namespace and an operator. Both processes run as the service
// accounts of the Helm chart.
func (b *broker) joinCluster() {
	t := b.t
	t.Helper()
	env := b.kubernetes()
	namespace, err := env.Namespace(t.Context())
	must(t, err)
	release, err := env.InstallRBAC(t.Context(), namespace, "")
	must(t, err)
	b.namespace = namespace
	b.flags = append(b.flags, "--kubeconfig", release.Broker.Kubeconfig, "--namespace", namespace)
	operator, err := process.Start("", os.Getenv("KAAS_BIN"), "operator", b.properties, "--kubeconfig", release.Operator.Kubeconfig, "--namespace", namespace)
	must(t, err)
	b.operator = operator
	t.Cleanup(func() {
		operator.Kill()
		if t.Failed() {
			t.Logf("the operator's log:\n%s", operator.Said)
		}
	})
}

// awaitInternalTopics gives both sides of a comparison the same topics: kaas creates the internal
// ones at its start in cluster mode, and Kafka on the first FindCoordinator.
func (b *broker) awaitInternalTopics() {
	b.t.Helper()
	admin := b.admin(b.t)
	eventually(b.t, time.Minute, func() error {
		return cmp.Or(admin.FindGroupCoordinators(b.t.Context(), "any").Error(), admin.FindTxnCoordinators(b.t.Context(), "any").Error())
	})
}

func (b *broker) kubernetes() *kubeenv.Env {
	b.t.Helper()
	env, err := controlPlane.Get()
	must(b.t, err)
	return env
}
