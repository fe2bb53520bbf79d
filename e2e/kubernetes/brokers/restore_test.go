//go:build kubernetes

package brokers

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/e2e/process"
	"kaas/internal/testkit/s3env"
)

const bucketURL = "s3://" + s3env.Bucket + "/cluster"

func (c *fixture) restore(flags ...string) (string, error) {
	arguments := []string{
		"restore", bucketURL, "--override", "log.dirs=" + filepath.Join(c.Brokers.Dir, "data"),
		"--override", "object.storage.url=" + bucketURL,
	}
	out, err := exec.Command(os.Getenv("KAAS_BIN"), append(arguments, flags...)...).CombinedOutput()
	return string(out), err
}

// restoreAsTheJobDoes requires that the output has these texts.
func (c *fixture) restoreAsTheJobDoes(at string, texts ...string) {
	c.t.Helper()
	flags := []string{"--kubernetes", "--kubeconfig", c.BrokerProxy.Kubeconfig}
	if at != "" {
		flags = append(flags, "--at", at)
	}
	out, err := c.restore(flags...)
	if err != nil || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
		c.t.Fatalf("kaas restore: %v; want %q in:\n%s", err, texts, out)
	}
}

// awaitCut returns the time of a cut that has everything up to now.
func (c *fixture) awaitCut() (at string) {
	c.t.Helper()
	now := time.Now()
	eventually(c.t, "the bucket has a new cut", func() bool {
		out, err := c.restore("--list")
		fields := strings.Fields(out)
		if err != nil {
			return false
		}
		at = fields[len(fields)-3]
		cut, err := time.Parse(time.RFC3339, at)
		return err == nil && cut.After(now)
	})
	return at
}

func (c *fixture) write(topic, value string) {
	c.t.Helper()
	must(c.t, c.client(kgo.UnknownTopicRetries(-1)).ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
}

// has appends a record to each topic of one partition, and requires these values before it.
func (c *fixture) has(values map[string]string, last string) {
	c.t.Helper()
	for name, want := range values {
		c.write(name, last)
		client, got := c.client(kgo.ConsumeTopics(name)), ""
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
		for !strings.HasSuffix(got, last) && ctx.Err() == nil {
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got += string(r.Value) })
		}
		if cancel(); got != want+last {
			c.t.Errorf("topic %s has %q, want %q", name, got, want+last)
		}
	}
}

func TestClusterIsRestoredFromItsBucket(t *testing.T) {
	server, err := s3env.Start(s3env.MinIO, t.TempDir())
	must(t, err)
	t.Cleanup(server.Stop)
	must(t, s3env.Setenv(server.Endpoint))
	for key, value := range map[string]string{ // for the operator, the brokers and the restore
		"OBJECT_STORAGE_URL": bucketURL, "OBJECT_STORAGE_INTERVAL_MS": "100", "REMOTE_LOG_STORAGE_SYSTEM_ENABLE": "true",
		"LOG_RETENTION_CHECK_INTERVAL_MS": "200", "LOG_INITIAL_TASK_DELAY_MS": "200",
	} {
		t.Setenv("KAFKA_"+key, value)
	}
	c := newCluster(t, 0, 1)
	c.Kubectl("apply", "-f", c.file(`{apiVersion: v1, kind: Secret, metadata: {name: alice}, stringData: {password: wonderland}}
---
{apiVersion: kaas.io/v1alpha1, kind: KafkaUser, metadata: {name: alice}, spec: {authentication: {type: scram-sha-512, password: {name: alice, key: password}}}}`))
	admin := kadm.NewClient(c.client())
	admin.SetTimeoutMillis(60_000)
	create := func(names ...string) {
		created, err := admin.CreateTopics(t.Context(), 1, 1, nil, names...)
		must(t, err)
		must(t, created.Error())
	}
	_, err = admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("123456789012")}})
	must(t, err)
	c.createTopic(2)
	create("deleted", "replaced", "shortened")
	_, err = admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1")}, "tiered")
	must(t, err)
	c.has(map[string]string{"deleted": "", "replaced": "", "shortened": "", "tiered": ""}, "a")
	eventually(t, "a segment has left the volume", func() bool {
		lists, err := filepath.Glob(filepath.Join(c.Brokers.Dir, "data/incarnations/*/tiered-0/kaas-remote"))
		return err == nil && len(lists) > 0
	})
	load := c.startLoad(2)
	load.follow()()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, 2, -1)
	must(t, admin.CommitAllOffsets(t.Context(), "readers", offsets))
	eventually(t, "the brokers have saved the user's keys", func() bool {
		saved, err := filepath.Glob(filepath.Join(c.Brokers.Dir, "data/incarnations/*/kaas-kubernetes/scram-keys.json"))
		return err == nil && len(saved) == 2 && !slices.ContainsFunc(saved, func(path string) bool {
			keys, _ := os.ReadFile(path)
			return !strings.Contains(string(keys), "storedKey")
		})
	})
	before, at := c.settled(), c.awaitCut()

	// Mistakes follow the cut, and then the volume is lost while Kubernetes stays.
	deleted, err := admin.DeleteTopics(t.Context(), "deleted", "replaced")
	must(t, err)
	must(t, deleted.Error())
	create("replaced", "later")
	c.Kubectl("patch", "kafkatopic", "shortened", "--type=merge", "-p", `{"spec": {"config": {"retention.ms": 1}}}`)
	c.write("replaced", "lost")
	_, err = admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("1")}, {Name: "log.retention.bytes", Value: new("1")}})
	must(t, err)
	c.Kubectl("apply", "-f", c.file(`{apiVersion: kaas.io/v1alpha1, kind: KafkaUser, metadata: {name: bob}, spec: {}}`))
	c.awaitCut()
	c.Brokers.Dir = t.TempDir()
	if out, err := c.restore("--kubernetes", "--kubeconfig", c.BrokerProxy.Kubeconfig, "--force"); err == nil || !strings.Contains(out, "stop all brokers") {
		t.Fatalf("a restore beside running brokers: %v: %s", err, out)
	}
	c.Kill(0)
	c.Kill(1)
	c.restoreAsTheJobDoes(at, `"deleted" was deleted after the backup and comes back`, `"replaced" was created again`, `"later" is not in the backup`, "stay in the bucket",
		`"all brokers" gets the backup's defaults`, `"bob" is not in the backup and stays`)
	if got := c.Kubectl("get", "kafkatopic", "shortened", "-o", "jsonpath={.spec.config}"); strings.Contains(got, "retention") {
		t.Errorf("the mistaken configuration stays: %s", got)
	}
	c.Start(0, 2)
	load.follow()()
	c.has(map[string]string{"deleted": "a", "replaced": "a", "shortened": "a", "later": "", "tiered": "a"}, "b")
	for i, is := range c.settled().leaders {
		if is.epoch < before.leaders[i].epoch+1000 {
			t.Errorf("partition %d went from %+v to %+v", i, before.leaders[i], is)
		}
	}
	c.awaitCut()
	c.Kill(0)
	c.Kill(2)

	// Now Kubernetes is lost too. What the restored cluster has archived is all there is.
	next := newCluster(t)
	next.restoreAsTheJobDoes("", "for node.id 0", "stay in the bucket")
	secure, err := process.FreeAddress()
	must(t, err)
	next.Overrides = []string{"listeners=PLAINTEXT://" + next.Node(0).Address + ",SASL_PLAINTEXT://" + secure, "sasl.enabled.mechanisms=SCRAM-SHA-512"}
	next.Start(0)
	load.cluster = next
	load.follow()()
	next.has(map[string]string{"deleted": "ab", "replaced": "ab", "shortened": "ab", "later": "b", "tiered": "ab"}, "c")
	alice := next.client(kgo.SeedBrokers(secure), kgo.SASL(scram.Auth{User: "alice", Pass: "wonderland"}.AsSha512Mechanism()))
	eventually(t, "the user logs in", func() bool { return alice.Ping(t.Context()) == nil })
	admin = kadm.NewClient(next.client())
	eventually(t, "the offset and the configuration are back", func() bool {
		committed, offsetErr := admin.FetchOffsets(t.Context(), "readers")
		configs, err := admin.DescribeTopicConfigs(t.Context(), topic)
		return offsetErr == nil && err == nil && committed[topic][0].At == 2 &&
			slices.ContainsFunc(configs[0].Configs, func(c kadm.Config) bool { return c.MaybeValue() == "123456789012" })
	})
	next.awaitCut()
}
