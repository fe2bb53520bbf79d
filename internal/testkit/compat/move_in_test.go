//go:build compat && kubernetes

package compat

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

// TestMoveIn moves the directories of released standalone brokers into cluster mode.
func TestMoveIn(t *testing.T) {
	binary := program(t, "KAAS_BIN")
	env := value(kubeenv.Start(kubeenv.Options{}))(t)
	t.Cleanup(env.Stop)
	usual := map[int]string{0: secondRelease, 1: newestRelease(t)} // by the index of the order
	for _, commit := range releases(t) {
		for j, c := range []struct{ archive, order string }{
			{"stopped", "manifests operator broker"},
			{"killed", "manifests broker operator"},
			{"killed", "operator broker manifests"},
			{"stopped", "password broker operator manifests"},
			// The operator gives the internal topics their ids before the records are copied in.
			{"stopped", "operator installation manifests broker"},
		} {
			t.Run(commit+"/"+c.archive+"/"+c.order, func(t *testing.T) {
				if commit != usual[j] {
					testutil.Nightly(t, "one of many combinations of a release and an order")
				}
				m := newMove(t, env, "", binary, unpack(t, commit, c.archive))
				m.BrokerProxy = m.NewProxy(m.Accounts.Broker)
				m.want = storedContents(t, commit, c.archive)
				steps := map[string]func(){
					"manifests": m.applyManifests, "operator": m.startOperator, "broker": m.startBroker,
					"password": m.addUser, "installation": m.runOnEmptyVolume,
				}
				for step := range strings.FieldsSeq(c.order) {
					steps[step]()
				}
				m.check(commit)
			})
		}
	}
}

// move is one directory on its way into a namespace.
type move struct {
	*harness.Cluster
	t            *testing.T
	binary, dir  string
	want         []string
	password     string // of the user that addUser has added
	broker       *instance
	brokerHasRun bool
	stopOperator func()
}

// newMove creates a namespace unless it is given one.
func newMove(t *testing.T, env *kubeenv.Env, namespace, binary, dir string) *move {
	cluster := harness.NewCluster(t, env, harness.ClusterOptions{Namespace: namespace})
	return &move{Cluster: cluster, t: t, binary: binary, dir: dir}
}

func (m *move) applyManifests() {
	arguments := []string{"apply", "-n", m.Namespace, "-R", "-f", filepath.Join(m.dir, "data", "resources")}
	if m.brokerHasRun { // it has created the resources of the internal topics
		arguments = append(arguments, "-l", "!kaas.io/internal")
	}
	value(m.Kubernetes.Kubectl(m.t.Context(), arguments...))(m.t)
}

func (m *move) startBroker() {
	m.broker, m.brokerHasRun = startBroker(m.t, m.binary, m.dir, m.BrokerFlags()...), true
}

// startOperator starts an operator that must stop cleanly, at the latest when the test ends.
func (m *move) startOperator() {
	m.Brokers.Binary = m.binary
	m.StartOperator()
	operator := m.Operator
	m.stopOperator = sync.OnceFunc(func() {
		if code := operator.Stop(); code != 0 {
			m.t.Errorf("the operator exited with %d", code)
		}
	})
	m.t.Cleanup(m.stopOperator)
}

// runOnEmptyVolume leaves internal topics with other ids and partition counts than the directory has.
func (m *move) runOnEmptyVolume() {
	b := startBroker(m.t, m.binary, m.t.TempDir(), append(m.BrokerFlags(),
		"--override", "offsets.topic.num.partitions=7", "--override", "transaction.state.log.num.partitions=5")...)
	awaitTopics(b, 2)
	m.brokerHasRun = true
	b.stop(syscall.SIGTERM)
}

// addUser lets a standalone broker generate a password.
func (m *move) addUser() {
	resources := filepath.Join(m.dir, "data", "resources")
	testutil.Must(m.t, os.WriteFile(filepath.Join(resources, "app.yaml"), []byte(appManifest), 0o600))
	b := startBroker(m.t, m.binary, m.dir)
	testutil.Eventually(m.t, func() error {
		encoded, err := m.Kubernetes.Kubectl(m.t.Context(), "create", "--dry-run=client", "-o", "jsonpath={.stringData.password}|{.data.password}", "-f", filepath.Join(resources, "secret-app.yaml"))
		if err != nil {
			return err
		}
		plain, encoded, _ := strings.Cut(strings.TrimSpace(encoded), "|")
		m.password = plain + string(value(base64.StdEncoding.DecodeString(encoded))(m.t))
		return b.login(m.password)
	})
	m.want = b.contents()
	b.stop(syscall.SIGTERM)
}

func awaitTopics(b *instance, count int) {
	b.t.Helper()
	testutil.Eventually(b.t, func() error {
		topics, err := b.admin.ListTopicsWithInternal(b.ctx)
		if err == nil && len(topics) != count {
			err = fmt.Errorf("the topics are %v, want %d", topics.Names(), count)
		}
		return err
	})
}

func (m *move) check(commit string) {
	b := m.broker
	topics := 0
	for _, line := range m.want {
		if strings.HasPrefix(line, "topic ") && strings.Contains(line, " id ") {
			topics++
		}
	}
	awaitTopics(b, topics)
	b.awaitLines(m.want)
	b.checkWhole(commit, m.want)
	if m.password != "" {
		testutil.Eventually(m.t, func() error { return b.login(m.password) })
	}
	if aside := value(filepath.Glob(filepath.Join(m.dir, "data", "incarnations", "*", "*-stray")))(m.t); len(aside) > 0 {
		m.t.Errorf("directories were set aside: %v", aside)
	}

	// The next start needs no API server.
	want := b.contents()
	b.stop(syscall.SIGKILL)
	m.BrokerProxy.Cut()
	m.startBroker()
	m.broker.mustHold(want)
	m.broker.checkLogin()
}
