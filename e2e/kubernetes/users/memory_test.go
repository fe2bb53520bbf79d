//go:build kubernetes

package users

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"kaas/e2e/process"
	"kaas/internal/parallel"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

const (
	manyTopic = `{"apiVersion": "kaas.io/v1alpha1", "kind": "KafkaTopic",
		"spec": {"partitions": 1, "config": {"retention.ms": 86400000, "cleanup.policy": "delete"}}}`
	manyUser = `{"apiVersion": "kaas.io/v1alpha1", "kind": "KafkaUser", "spec": {
		"authentication": {"type": "scram-sha-512"},
		"authorization": {"type": "simple", "acls": [
			{"resource": {"type": "topic", "name": "NAME"}, "operations": ["Read", "Write"]},
			{"resource": {"type": "group", "name": "NAME"}, "operations": ["Read"]}]}}}`
)

// The chart gives the operator 256 MiB and a broker 1 GiB.
func TestTenThousandTopicsAndUsersFitTheChartsLimits(t *testing.T) {
	testutil.Nightly(t, "writes 30,000 objects")
	const count = 10_000
	env, err := kubeenv.Start(kubeenv.Options{})
	must(t, err)
	t.Cleanup(env.Stop)
	namespace, err := env.Namespace(t.Context())
	must(t, err)
	c := newInstallationIn(t, env, "many", namespace)

	operator := c.startLimited("operator", 256<<20)
	must(t, cmp.Or(parallel.Map(count, 8, c.createTopicAndUser)...))
	operator.awaitReady("the creation", count)

	// Users are reconciled in the order of their names, so the new one is the last.
	operator.Kill()
	must(t, c.createTopicAndUser(count))
	operator = c.startLimited("operator", 256<<20)
	operator.awaitReady("a restart", count+1)

	// The new lists arrive while the caches are full.
	env.KillAPIServer()
	must(t, env.StartAPIServer())
	must(t, c.createTopicAndUser(count+1))
	operator.awaitReady("a restart of the API server", count+2)

	for _, start := range []string{"the first start", "a restart"} {
		broker := c.startLimited("broker", 1<<30)
		broker.await(start, func() bool {
			_, ready := broker.get("/readyz")
			return ready
		})
		broker.await("serving all topics", func() bool {
			ends, err := c.admin().ListEndOffsets(t.Context())
			return err == nil && ends.Error() == nil && len(ends) >= count+2
		})
		c.awaitLogin(manyName(count), c.password(namespace, manyName(count)))
		_, err := c.admin().CreateTopic(t.Context(), 1, 1, nil, strings.ReplaceAll(start, " ", "-"))
		must(t, err)
		broker.Stop()
	}
}

func manyName(i int) string { return fmt.Sprintf("payments-service-%05d", i) }

// createTopicAndUser stores both as kubectl apply does, with a copy in an annotation.
func (c *installation) createTopicAndUser(i int) error {
	for plural, manifest := range map[string]string{"kafkatopics": manyTopic, "kafkausers": manyUser} {
		manifest = strings.ReplaceAll(manifest, "NAME", manyName(i))
		var object map[string]any
		if err := json.Unmarshal([]byte(manifest), &object); err != nil {
			return err
		}
		object["metadata"] = map[string]any{
			"name":        manyName(i),
			"labels":      map[string]string{"kaas.io/cluster": "many", "team": "payments"},
			"annotations": map[string]string{"kubectl.kubernetes.io/last-applied-configuration": manifest},
		}
		path := "/apis/kaas.io/v1alpha1/namespaces/" + c.Namespace + "/" + plural
		if err := c.Kubernetes.Do(c.t.Context(), http.MethodPost, path, object, nil); err != nil {
			return err
		}
	}
	return nil
}

// limited is an operator or a broker in a memory cgroup.
type limited struct {
	*process.Process
	t                    *testing.T
	command, httpAddress string
	group                *process.Cgroup
}

func (c *installation) startLimited(command string, limitBytes int64) *limited {
	c.t.Helper()
	address, err := process.FreeAddress()
	must(c.t, err)
	group := process.MemoryCgroup(c.t, limitBytes)
	account := c.Accounts.Broker
	if command == "operator" {
		account = c.Accounts.Operator
	}
	line := group.Command(harness.Binary(c.t), command, c.broker.ConfigFile(),
		"--kubeconfig", account.Kubeconfig, "--override", "http.address="+address)
	p, err := process.Start("", line[0], line[1:]...)
	must(c.t, err)
	c.t.Cleanup(p.Kill)
	return &limited{Process: p, t: c.t, command: command, httpAddress: address, group: group}
}

func (l *limited) get(path string) (body string, ok bool) {
	response, err := (&http.Client{Timeout: time.Minute}).Get("http://" + l.httpAddress + path)
	if err != nil {
		return "", false
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err == nil && response.StatusCode == http.StatusOK
}

func (l *limited) awaitReady(what string, count int) {
	l.t.Helper()
	l.await(what, func() bool {
		metrics, _ := l.get("/metrics")
		const series = "kaas_resources{kind=%q,ready=\"True\"} %d\n"
		return strings.Contains(metrics, fmt.Sprintf(series, "KafkaTopic", count)) &&
			strings.Contains(metrics, fmt.Sprintf(series, "KafkaUser", count))
	})
}

func (l *limited) await(what string, done func() bool) {
	l.t.Helper()
	began := time.Now()
	timeout := time.After(10 * time.Minute)
	peakBytes := l.group.ChargedBytes()
	for !done() {
		peakBytes = max(peakBytes, l.group.ChargedBytes())
		select {
		case <-l.Ended():
			l.t.Fatalf("the %s did not survive %s:\n%s", l.command, what, l.Said)
		case <-timeout:
			l.t.Fatalf("the %s did not finish %s:\n%s", l.command, what, l.Said)
		case <-time.After(500 * time.Millisecond):
		}
	}
	l.t.Logf("%s, %s: %.0f s, at most %d MiB",
		l.command, what, time.Since(began).Seconds(), peakBytes>>20)
}
