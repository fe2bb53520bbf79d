//go:build kubernetes

package users

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"kaas/internal/testkit/harness"
)

// kaas returns what a command has printed. It fails the test unless the exit status is the wanted one.
func (c *installation) kaas(status int, stdin string, arguments ...string) string {
	c.t.Helper()
	command := exec.Command(harness.Binary(c.t), append(arguments, "-b", c.broker.Address)...)
	command.Stdin = strings.NewReader(stdin)
	out, err := command.CombinedOutput()
	if command.ProcessState.ExitCode() != status {
		c.t.Fatalf("kaas %s: %v\n%s", arguments, err, out)
	}
	return string(out)
}

func TestApplyToAClusterWithATeam(t *testing.T) {
	t.Parallel()
	own, team := newNamespace(t), newNamespace(t)
	c := newInstallation(t, "blue", own, team)
	c.start()
	manifest := func(kind, name, spec string) string {
		return fmt.Sprintf("---\n{apiVersion: kaas.io/v1alpha1, kind: %s, spec: {%s},\n"+
			"  metadata: {name: %s, namespace: %s, labels: {kaas.io/cluster: blue}}}\n", kind, spec, name, team)
	}
	apply := func(status int, manifests string, wanted ...string) {
		t.Helper()
		out := c.kaas(status, manifests, "apply", "-", "--set", "team", "--prune", "--allow-data-loss")
		for _, part := range wanted {
			if !strings.Contains(out, part) {
				t.Errorf("the output lacks %q:\n%s", part, out)
			}
		}
	}
	const login = "authentication: {type: scram-sha-512, password: {name: login}}"
	alice, orders := manifest("KafkaUser", "alice", login), manifest("KafkaTopic", "alice.orders", "partitions: 2")
	secret := func(name string) string {
		return "---\n{apiVersion: v1, kind: Secret, metadata: {name: " + name + "}, stringData: {password: leaked}}\n"
	}

	// Brokers may not write Secrets, and get none that belongs to another program.
	apply(1, alice+secret("login"), "create this one with kubectl")
	c.setPassword(team, "login", "leaked")
	c.apply(team, alice+orders)
	eventually(t, "the broker lists the team's resources", func() bool {
		out, _ := c.admin().ListTopics(t.Context()) // a failure is a list without the topic
		return out.Has("alice.orders") && c.logsIn("alice", "leaked")
	})
	apply(0, alice+orders+secret("database"), "update: 2,", "the set team adopts it")
	apply(0, alice+orders, "unchanged: 2,")
	if got := c.kubectl(team, "get", "kafkausers,kafkatopics", "-o", "name"); strings.Count(got, "alice") != 2 {
		t.Errorf("the team's namespace has %s", got)
	}

	c.kaas(0, "newest\n", "users", "set", "alice")
	c.awaitReason(team, "alice", "Reconciled")
	apply(0, manifest("KafkaUser", "alice", "")+orders, "suspended")
	eventually(t, "the login is suspended", func() bool { return !c.logsIn("alice", "newest") })
	apply(0, alice+orders)
	c.awaitLogin("alice", "newest")
	c.refuses("alice", "leaked")

	c.kaas(0, "x\n", "produce", "alice.orders")
	apply(0, alice, "prune KafkaTopic alice.orders")
	apply(0, alice+orders, "restore KafkaTopic alice.orders")
	if got := c.kaas(0, "", "consume", "alice.orders", "--from-beginning", "--exit"); !strings.HasPrefix(got, "x\n") {
		t.Errorf("the restored topic has %q", got)
	}
}
