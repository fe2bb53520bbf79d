//go:build compat && kubernetes

package compat

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

// newInstallation starts an API server with the namespace of the stored clusters.
func newInstallation(t *testing.T, binary string) *move {
	env := value(kubeenv.Start(kubeenv.Options{}))(t)
	t.Cleanup(env.Stop)
	value(env.Kubectl(t.Context(), "create", "namespace", storedNamespace))(t)
	return newMove(t, env, storedNamespace, binary, t.TempDir())
}

// writeCluster fills a cluster of two brokers, and leaves them running.
func (m *move) writeCluster(commit string) []*instance {
	t := m.t
	testutil.Must(t, m.Kubernetes.Apply(t.Context(), m.Namespace, manifests+"---\n"+removedManifest+"---\n"+appManifest))
	brokers := startBrokers(t, m.binary, m.dir, m.BrokerFlags()...)
	b := brokers[0]
	awaitTopics(b, 4)
	b.writeRemoved(func() {
		value(m.Kubernetes.Kubectl(t.Context(), "delete", "-n", m.Namespace, "kafkatopic", "removed"))(t)
	})
	b.writeEverything(commit)
	encoded := value(m.Kubernetes.Kubectl(t.Context(), "get", "-n", m.Namespace, "secret", "app", "-o", "jsonpath={.data.password}"))(t)
	m.password = string(value(base64.StdEncoding.DecodeString(encoded))(t))
	testutil.Eventually(t, func() error { return b.login(m.password) })
	m.want = b.contents()
	return brokers
}

func TestWriteReleasedCluster(t *testing.T) {
	binary := releaseToWrite(t)
	for name, signal := range map[string]syscall.Signal{"cluster-stopped": syscall.SIGTERM, "cluster-killed": syscall.SIGKILL} {
		t.Run(name, func(t *testing.T) {
			m := newInstallation(t, binary)
			m.startOperator()
			for _, b := range m.writeCluster(*release) {
				b.stop(signal)
			}
			if signal == syscall.SIGTERM {
				run(t, m.dir, binary, "backup", "backup", "--override", "log.dirs=data")
				server := startS3(t)
				run(t, m.dir, binary, "backup", bucketURL, "--override", "log.dirs=data")
				saveBucket(t, server, m.dir)
			}
			testutil.Must(t, os.WriteFile(filepath.Join(m.dir, "password"), []byte(m.password), 0o600))
			pack(t, m.dir, name, m.want)
		})
	}
}

// storeMalformedDenial adds an ACL that later releases refuse. Its user must keep working.
func (m *move) storeMalformedDenial(b *instance) {
	testutil.Must(m.t, value(b.admin.CreateACLs(b.ctx, denialFrom("127.0.0.0/33", "orders")))(m.t)[0].Err)
	before := len(m.want)
	testutil.Await(m.t, "the ACL is listed", func() bool {
		m.want = b.contents()
		return len(m.want) == before+1
	})
}

// TestUpgrade replaces the operator and then one broker after the other, as helm upgrade does.
func TestUpgrade(t *testing.T) {
	testutil.Nightly(t, "it needs the binaries of two releases")
	// The fourth release is the last that stores a malformed ACL.
	for _, commit := range []string{newestRelease(t), fourthRelease} {
		t.Run(commit, func(t *testing.T) {
			released := newestBinary(t)
			if commit == fourthRelease {
				released = build(t, commit)
			}
			m := newInstallation(t, released)
			m.startOperator()
			brokers := m.writeCluster(commit)
			if commit == fourthRelease {
				m.storeMalformedDenial(brokers[0])
			}

			m.binary = program(t, "KAAS_BIN")
			m.stopOperator()
			m.startOperator()
			for _, node := range []int{1, 0} {
				brokers[node].stop(syscall.SIGTERM)
				brokers[node] = startNode(t, m.binary, m.dir, node, m.BrokerFlags()...)
				awaitAddresses(t, brokers)
				brokers[node].awaitLines(m.want)
				brokers[node].mustHold(m.want)
			}
			b := brokers[0]
			b.checkLogin()
			testutil.Must(t, b.login(m.password))
			b.checkTransactions()
			b.checkGroups(commit)
			b.checkRemoved()
			if commit == fourthRelease {
				value(m.Kubernetes.Kubectl(t.Context(), "wait", "-n", m.Namespace, "kafkauser/billing",
					"--for=jsonpath={.status.conditions[0].reason}=InvalidACLHost"))(t)
			}
		})
	}
}
