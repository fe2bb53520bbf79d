//go:build kubernetes

package brokers

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/e2e/pipeline"
	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

func TestBackupWhilePartitionsMove(t *testing.T) {
	c := newCluster(t, 0, 1, 2)
	load := pipeline.Start(t, c.client)
	target := filepath.Join(c.Brokers.Dir, "backup")
	kaas := func(command, dir string) {
		out, err := exec.Command(os.Getenv("KAAS_BIN"), command, target, "--override", "node.id=0", "--override", "log.dirs="+filepath.Join(dir, "data")).CombinedOutput()
		if t.Logf("%s", out); err != nil {
			t.Errorf("kaas %s: %v", command, err)
		}
	}
	acknowledged := map[string]pipeline.Progress{}
	moves := []func(){
		func() { c.Stop(2) },
		func() { c.Start(2) },
		func() { c.Kill(1); c.Start(1) },
	}
	for _, move := range testutil.Size(moves[2:], moves) {
		progress, into, done := load.Advance(50), t.TempDir(), make(chan struct{})
		moved := make(chan struct{})
		go func() {
			defer close(done)
			for moving := true; moving && !t.Failed(); {
				kaas("backup", c.Brokers.Dir)
				select {
				case <-moved:
					moving = false
				default:
				}
			}
		}()
		func() {
			defer func() { close(moved); <-done }()
			move()
		}()
		kaas("restore", into)
		acknowledged[into] = progress
	}
	load.Stop()
	for node := range c.Running {
		c.Kill(node)
	}
	for into, progress := range acknowledged {
		c.Overrides = []string{"log.dirs=" + filepath.Join(into, "data"), "node.id=0"}
		c.Launch(0, "--standalone")
		c.Node(0).AwaitReady()
		pipeline.Check(t, c.client, progress)
		c.Kill(0)
	}
}

func TestBackupMovesIntoAnotherCluster(t *testing.T) {
	c := newCluster(t, 0, 1)
	env, err := shared.Get()
	must(t, err)
	kubectl := func(c *fixture, arguments ...string) {
		_, err := env.Kubectl(t.Context(), append([]string{"--kubeconfig", c.BrokerProxy.Kubeconfig}, arguments...)...)
		must(t, err)
	}
	kaas := func(c *fixture, arguments ...string) string {
		out, err := exec.Command(os.Getenv("KAAS_BIN"), append(arguments, "--override", "log.dirs="+filepath.Join(c.Brokers.Dir, "data"))...).CombinedOutput()
		if err != nil {
			t.Fatalf("kaas %s: %v: %s", arguments, err, out)
		}
		return string(out)
	}
	kubectl(c, "apply", "-f", c.file(`{apiVersion: v1, kind: Secret, metadata: {name: alice}, stringData: {password: wonderland}}
---
{apiVersion: kaas.io/v1alpha1, kind: KafkaUser, metadata: {name: alice}, spec: {authentication: {type: scram-sha-512, password: {name: alice, key: password}}}}`))
	admin := kadm.NewClient(c.client())
	_, err = admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("123456789012")}})
	must(t, err)
	c.createTopic(2)
	load := c.startLoad(2)
	load.follow()()
	_, err = admin.CreateTopic(t.Context(), 2, 1, nil, "old")
	must(t, err)
	must(t, c.client().ProduceSync(t.Context(), &kgo.Record{Topic: "old"}).FirstErr())
	kubectl(c, "delete", "kafkatopic", "old")
	eventually(t, "the topic is in the trash", func() bool { return strings.Contains(kaas(c, "trash", "list"), "old") })
	eventually(t, "the brokers have saved the user's keys", func() bool {
		saved, err := filepath.Glob(filepath.Join(c.Brokers.Dir, "data/incarnations/*/kaas-kubernetes/scram-keys.json"))
		return err == nil && len(saved) == 2 && !slices.ContainsFunc(saved, func(path string) bool {
			keys, _ := os.ReadFile(path)
			return !strings.Contains(string(keys), "storedKey")
		})
	})
	target := filepath.Join(c.Brokers.Dir, "backup")
	kaas(c, "backup", target)
	c.Kill(0)
	c.Kill(1)

	for _, standalone := range []bool{true, false} {
		next := newCluster(t)
		kaas(next, "restore", target, "--override", "node.id=0")
		secure, err := process.FreeAddress()
		must(t, err)
		next.Overrides = []string{"node.id=0", "listeners=PLAINTEXT://" + next.Node(0).Address + ",SASL_PLAINTEXT://" + secure, "sasl.enabled.mechanisms=SCRAM-SHA-512"}
		if standalone {
			next.Launch(0, "--standalone")
		} else {
			next.Launch(0)
			kubectl(next, "apply", "-R", "-f", filepath.Join(next.Brokers.Dir, "data/resources"), "-l", "!kaas.io/internal")
		}
		next.Node(0).AwaitReady()
		load.cluster = next
		load.follow()()
		alice := next.client(kgo.SeedBrokers(secure), kgo.SASL(scram.Auth{User: "alice", Pass: "wonderland"}.AsSha512Mechanism()))
		eventually(t, "the user logs in", func() bool { return alice.Ping(t.Context()) == nil })
		kaas(next, "trash", "restore", "old")
		admin := kadm.NewClient(next.client())
		eventually(t, "the trash and the configuration are back", func() bool {
			ends, endErr := admin.ListEndOffsets(t.Context(), "old")
			configs, err := admin.DescribeTopicConfigs(t.Context(), topic)
			return endErr == nil && err == nil && ends["old"][0].Offset+ends["old"][1].Offset == 1 &&
				slices.ContainsFunc(configs[0].Configs, func(c kadm.Config) bool { return c.MaybeValue() == "123456789012" })
		})
		next.Kill(0)
	}
}
