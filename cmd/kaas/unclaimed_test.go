package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/meta"
)

var keptForEver = map[string]*string{"retention.ms": kadm.StringPtr("-1")}

var eagerRetention = []string{"log.initial.task.delay.ms=0", "log.retention.check.interval.ms=10"}

// awaitRetention returns after two whole passes of retention.
func (c *configured) awaitRetention() {
	c.t.Helper()
	for range 2 {
		c.fill("witness", 1, map[string]*string{"retention.ms": kadm.StringPtr("1")})
		eventually(c.t, func() bool { return c.store.Get("witness", 0).LogStartOffset() == 1 })
		_, err := kadm.NewClient(c.client).DeleteTopic(c.t.Context(), "witness")
		must(c.t, err)
	}
}

func TestUnclaimedDataIsLeftAlone(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir, "offsets.topic.segment.bytes=2000")
	id := c.fill("ledger", 2, keptForEver)
	c.commit("ledger", 1)
	c.end()
	must(t, os.RemoveAll(c.resourcesDir()))

	c = startIn(t, dir, eagerRetention...)
	for _, topic := range []string{"ledger", "other", meta.ConsumerOffsetsTopic} {
		if c.autoCreates(topic) {
			t.Errorf("%s was created while the resources are missing", topic)
		}
	}
	if _, err := kadm.NewClient(c.client).CreateTopic(t.Context(), 1, 1, nil, "ledger"); !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Errorf("CreateTopics over unclaimed data: %v", err)
	}
	c.awaitRetention()
	if ready, _ := c.health.State(); ready {
		t.Error("ready while the data is not served")
	}

	// A fresh clone has neither the status nor the manifests of the internal topics.
	manifest := "apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata: {name: ledger}\nspec: {config: {retention.ms: -1}}\n"
	must(t, os.WriteFile(c.manifest("ledger"), []byte(manifest), 0o600))
	c.awaitTopic("ledger", id, 2)
	eventually(t, func() bool { ready, _ := c.health.State(); return ready })
	c.end()
	must(t, os.RemoveAll(c.resourcesDir()))
	must(t, os.Mkdir(c.resourcesDir(), 0o700))
	must(t, os.WriteFile(c.manifest("ledger"), []byte(manifest), 0o600))
	c = startIn(t, dir)
	if got := c.committed("ledger"); got != 1 {
		t.Errorf("committed offset %d after a fresh clone", got)
	}
}

func TestCleanupPausesWithoutTheTopicDefaults(t *testing.T) {
	t.Parallel()
	const defaults = "apiVersion: kaas.io/v1alpha1\nkind: KafkaBrokerConfig\nmetadata: {name: all}\nspec: {config: {log.retention.ms: -1}}\n"
	for name, inFreshClone := range map[string]string{
		"removed":    "",
		"refused":    strings.Replace(defaults, "-1", "-1, log.segment.bytes: many", 1),
		"unreadable": strings.Replace(defaults, "}}", "}", 1),
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			file := filepath.Join(dir, "resources", "defaults.yaml")
			must(t, os.Mkdir(filepath.Dir(file), 0o700))
			must(t, os.WriteFile(file, []byte(defaults), 0o600))
			c := startIn(t, dir, eagerRetention...)
			id := c.fill("ledger", 1, nil)
			paused := func() bool { return !c.store.Get("ledger", 0).Config().CleanupDelete }
			if inFreshClone == "" {
				c.removeFile(file)
				eventually(t, paused)
				c.end()
			} else {
				c.end()
				must(t, os.RemoveAll(filepath.Join(dir, "resources", ".kaas")))
				must(t, os.WriteFile(file, []byte(inFreshClone), 0o600))
			}
			c = startIn(t, dir, eagerRetention...)
			if !paused() {
				t.Error("the built-in retention is in force")
			}
			must(t, os.WriteFile(file, []byte(defaults), 0o600))
			eventually(t, func() bool { return !paused() })
			c.awaitRetention()
			c.awaitTopic("ledger", id, 1)
		})
	}
}

func TestUnreadableManifestKeepsItsTopicName(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir())
	file := filepath.Join(c.resourcesDir(), "mine.yaml")
	must(t, os.WriteFile(file, []byte("apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata:\n  name: ledger\nspec: {\n"), 0o600))
	c.rescan()
	if c.autoCreates("ledger") || !c.autoCreates("ledge") {
		t.Error("only the name in the unreadable file must be refused")
	}
}

func TestUnreadableACLsDoNotOpenTheBroker(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, "resources"), 0o700))
	must(t, os.WriteFile(filepath.Join(dir, "resources", "team.yaml"), []byte("kind: KafkaUser\nspec: {\n"), 0o600))
	const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	p := startProcess(t, onFreePorts("--override", "log.dirs="+dir, "--override", authorizer, "--override", "allow.everyone.if.no.acl.found=true")...)
	if code := p.awaitExit(); code != 1 || !strings.Contains(p.text(), "team.yaml cannot be read and may hold ACLs") {
		t.Errorf("exit code %d", code)
	}
	startIn(t, dir, authorizer) // missing ACLs deny here
}
