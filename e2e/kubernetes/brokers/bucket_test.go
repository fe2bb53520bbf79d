//go:build kubernetes

package brokers

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/s3env"
)

// archivers returns the brokers that upload the backup and have made a cut since a time.
func (c *fixture) archivers(since time.Time) (nodes []int32) {
	for node := range c.Running {
		if found := regexp.MustCompile(`\nkaas_backup_last_cut_timestamp_seconds (\S+)`).FindStringSubmatch(c.Node(node).Get("/metrics")); found != nil {
			seconds, err := strconv.ParseFloat(found[1], 64)
			if must(c.t, err); seconds > float64(since.UnixMilli())/1000 {
				nodes = append(nodes, node)
			}
		}
	}
	return nodes
}

func TestBackupFollowsTheController(t *testing.T) {
	server, err := s3env.Start(s3env.MinIO, t.TempDir())
	must(t, err)
	t.Cleanup(server.Stop)
	must(t, s3env.Setenv(server.Endpoint))
	c := newCluster(t)
	c.Overrides = []string{"object.storage.url=s3://" + s3env.Bucket + "/status", "object.storage.interval.ms=100"}
	c.Start(0, 1)
	c.createTopic(2)
	archives := func(node int32) {
		t.Helper()
		since := time.Now()
		eventually(t, "only the controller makes cuts", func() bool { nodes := c.archivers(since); return len(nodes) == 1 && nodes[0] == node })
	}
	shows := func(want string) {
		t.Helper()
		eventually(t, "the KafkaCluster shows "+want, func() bool {
			const path = `jsonpath={.items[*].status.conditions[?(@.type=="BackedUp")].reason} {.items[*].status.backup.url} {.items[*].status.backup.lastCutTime}`
			return strings.HasPrefix(c.Kubectl("get", "kafkaclusters", "-o", path), want+" s3://"+s3env.Bucket+"/status 2")
		})
	}
	first := c.settled().controller
	archives(first)
	shows("Current")
	if page := c.Node(1 - first).Get("/console/"); !strings.Contains(page, `Age of the backup</dt><dd class="good">`) {
		t.Errorf("the console of the other broker lacks the backup:\n%s", page)
	}

	c.Kill(first)
	archives(1 - first)

	c.BrokerProxy.Cut()
	eventually(t, "the controller has lost its Lease", func() bool { return strings.Contains(c.Node(1-first).Get("/metrics"), "\nkaas_controller_active 0\n") })
	archives(1 - first)
	c.BrokerProxy.Resume()

	c.Stop(1 - first)
	shows("NoArchiver")
}

// The operator judges tiered topics by its own configuration, and makes no request to the bucket.
func TestTieringThroughKubectl(t *testing.T) {
	must(t, s3env.Setenv("http://127.0.0.1:1"))
	t.Setenv("KAFKA_OBJECT_STORAGE_URL", "s3://unused")
	t.Setenv("KAFKA_REMOTE_LOG_STORAGE_SYSTEM_ENABLE", "true")
	c := newCluster(t)
	for i, step := range []struct{ config, tiered, message string }{
		{"{remoteStorageEnable: true, localRetentionMs: 1000}", "true", ""},
		{"{remoteStorageEnable: true, cleanupPolicy: compact}", "true", "Remote log storage only supports"},
		{"{remoteLogDeleteOnDisable: true}", "true", "It is invalid to disable"},
		{"{remoteStorageEnable: false, remoteLogDeleteOnDisable: true}", "false", ""},
	} {
		c.Kubectl("apply", "-f", c.file("{apiVersion: kaas.io/v1alpha1, kind: KafkaTopic, metadata: {name: events}, spec: {config: "+step.config+"}}"))
		c.Kubectl("wait", "kafkatopic/events", "--timeout=60s", fmt.Sprint("--for=jsonpath={.status.observedGeneration}=", i+1))
		message := c.Kubectl("get", "kafkatopic/events", "-o", `jsonpath={.status.conditions[?(@.type=="Ready")].message}`)
		columns := strings.Fields(c.Kubectl("get", "kafkatopic/events", "-o", "wide", "--no-headers"))
		if !strings.HasPrefix(message, step.message) || (message == "") != (step.message == "") || columns[3] != step.tiered {
			t.Errorf("%s: %q, %q", step.config, columns, message)
		}
	}
}
