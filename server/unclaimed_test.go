package server

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

var keptForEver = map[string]*string{"retention.ms": kadm.StringPtr("-1")}

var eagerRetention = []string{"log.initial.task.delay.ms=0", "log.retention.check.interval.ms=10"}

// awaitRetention returns after two whole passes of retention.
func (c *configured) awaitRetention() {
	c.t.Helper()
	for range 2 {
		c.fill("witness", 1, map[string]*string{"retention.ms": kadm.StringPtr("1")})
		testutil.Await(c.t, "retention has run", func() bool { return c.store.Get("witness", 0).LogStartOffset() == 1 })
		_, err := kadm.NewClient(c.client).DeleteTopic(c.t.Context(), "witness")
		testutil.Must(c.t, err)
	}
}

func TestUnclaimedDataIsLeftAlone(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir, "offsets.topic.segment.bytes=2000")
	id := c.fill("ledger", 2, keptForEver)
	c.commit("ledger", 1)
	c.end()
	testutil.Must(t, os.RemoveAll(c.resourcesDir()))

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
	testutil.Must(t, os.WriteFile(c.manifest("ledger"), []byte(manifest), 0o600))
	c.awaitTopic("ledger", id, 2)
	testutil.Await(t, "the broker is ready", func() bool { ready, _ := c.health.State(); return ready })
	c.end()
	testutil.Must(t, os.RemoveAll(c.resourcesDir()))
	testutil.Must(t, os.Mkdir(c.resourcesDir(), 0o700))
	testutil.Must(t, os.WriteFile(c.manifest("ledger"), []byte(manifest), 0o600))
	c = startIn(t, dir)
	// The start writes this resource and does not wait for it. Until it is served, FindCoordinator
	// answers COORDINATOR_NOT_AVAILABLE, which consumers retry and kadm does not.
	testutil.Await(t, "the offsets topic is served", func() bool { return c.images.Load().Topic(meta.ConsumerOffsetsTopic) != nil })
	if got := c.committed("ledger"); got != 1 {
		t.Errorf("committed offset %d after a fresh clone", got)
	}
}

func TestCleanupPausesWithoutTheTopicDefaults(t *testing.T) {
	testutil.SkipIfShort(t)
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
			testutil.Must(t, os.Mkdir(filepath.Dir(file), 0o700))
			testutil.Must(t, os.WriteFile(file, []byte(defaults), 0o600))
			c := startIn(t, dir, eagerRetention...)
			id := c.fill("ledger", 1, nil)
			paused := func() bool { return !c.store.Get("ledger", 0).Config().CleanupDelete }
			if inFreshClone == "" {
				c.removeFile(file)
				testutil.Await(t, "cleanup pauses", paused)
				c.end()
			} else {
				c.end()
				testutil.Must(t, os.RemoveAll(filepath.Join(dir, "resources", ".kaas")))
				testutil.Must(t, os.WriteFile(file, []byte(inFreshClone), 0o600))
			}
			c = startIn(t, dir, eagerRetention...)
			if !paused() {
				t.Error("the built-in retention is in force")
			}
			testutil.Must(t, os.WriteFile(file, []byte(defaults), 0o600))
			testutil.Await(t, "cleanup resumes", func() bool { return !paused() })
			c.awaitRetention()
			c.awaitTopic("ledger", id, 1)
		})
	}
}

func TestUnreadableManifestKeepsItsTopicName(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir())
	file := filepath.Join(c.resourcesDir(), "mine.yaml")
	testutil.Must(t, os.WriteFile(file, []byte("apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata:\n  name: ledger\nspec: {\n"), 0o600))
	c.rescan()
	if c.autoCreates("ledger") || !c.autoCreates("ledge") {
		t.Error("only the name in the unreadable file must be refused")
	}
}
