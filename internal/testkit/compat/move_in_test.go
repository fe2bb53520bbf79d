//go:build compat && kubernetes

package compat

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"kaas/e2e/process"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

// TestMoveIn moves the directories of released standalone brokers into cluster mode.
func TestMoveIn(t *testing.T) {
	binary := program(t, "KAAS_BIN")
	env := value(kubeenv.Start(kubeenv.Options{}))(t)
	t.Cleanup(env.Stop)
	commits := releases(t)
	for i, commit := range commits {
		for j, c := range []struct{ archive, order string }{
			{"stopped", "manifests operator broker"},
			{"killed", "manifests broker operator"},
			{"killed", "operator broker manifests"},
			{"stopped", "password broker operator manifests"},
			// The operator gives the internal topics their ids before the records are copied in.
			{"stopped", "operator installation manifests broker"},
		} {
			t.Run(commit+"/"+c.archive+"/"+c.order, func(t *testing.T) {
				if (i+j)%len(commits) != 0 || j > 0 && commit != newestRelease(t) {
					testutil.Nightly(t, "one of many combinations of a release and an order")
				}
				m := &move{t: t, env: env, binary: binary, dir: unpack(t, commit, c.archive), namespace: value(env.Namespace(t.Context()))(t)}
				m.accounts = value(env.InstallRBAC(t.Context(), m.namespace, ""))(t)
				m.proxy = value(env.Proxy(m.accounts.Broker))(t)
				t.Cleanup(m.proxy.Close)
				m.accounts.Broker.Kubeconfig = m.proxy.Kubeconfig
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
	t                      *testing.T
	env                    *kubeenv.Env
	accounts               kubeenv.Release
	proxy                  *kubeenv.Proxy // between the broker and the API server
	binary, dir, namespace string
	want                   []string
	password               string // of the user that addUser has added
	broker                 *broker
	brokerHasRun           bool
	stopOperator           func()
}

func (m *move) flags(account kubeenv.Account) []string {
	return []string{"--kubeconfig", account.Kubeconfig, "--namespace", m.namespace}
}

func (m *move) applyManifests() {
	arguments := []string{"apply", "-n", m.namespace, "-R", "-f", filepath.Join(m.dir, "data", "resources")}
	if m.brokerHasRun { // it has created the resources of the internal topics
		arguments = append(arguments, "-l", "!kaas.io/internal")
	}
	value(m.env.Kubectl(m.t.Context(), arguments...))(m.t)
}

func (m *move) startBroker() {
	m.broker, m.brokerHasRun = startBroker(m.t, m.binary, m.dir, m.flags(m.accounts.Broker)...), true
}

func (m *move) startOperator() {
	var log process.Tail
	command := exec.Command(m.binary, append([]string{"operator", "--override", "http.address="}, m.flags(m.accounts.Operator)...)...)
	command.Stderr, command.SysProcAttr = &log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	testutil.Must(m.t, command.Start())
	m.stopOperator = sync.OnceFunc(func() {
		testutil.Must(m.t, command.Process.Signal(syscall.SIGTERM))
		if err := command.Wait(); err != nil || m.t.Failed() {
			m.t.Errorf("the operator ended with %v; its log:\n%s", err, &log)
		}
	})
	m.t.Cleanup(m.stopOperator)
}

// runOnEmptyVolume leaves internal topics with other ids and partition counts than the directory has.
func (m *move) runOnEmptyVolume() {
	b := startBroker(m.t, m.binary, m.t.TempDir(), append(m.flags(m.accounts.Broker),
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
		encoded, err := m.env.Kubectl(m.t.Context(), "create", "--dry-run=client", "-o", "jsonpath={.stringData.password}|{.data.password}", "-f", filepath.Join(resources, "secret-app.yaml"))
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

func awaitTopics(b *broker, count int) {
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
	m.proxy.Cut()
	m.startBroker()
	m.broker.mustHold(want)
	m.broker.checkLogin()
}
