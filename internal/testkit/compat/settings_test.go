//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"kaas/internal/testkit/testutil"
)

// checkSettings expects a start without any settings to ask for those that the release has recorded.
func checkSettings(t *testing.T, dir string, more ...string) {
	t.Helper()
	b := newBroker(t, program(t, "KAAS_BIN"), dir)
	b.Settings = nil
	b.mustRefuse(append(more, "log.retention.ms=-1", "offsets.retention.minutes=100000000",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")...)
}

// The settings in a bucket are checked by TestReleasedBucketRestores.
func TestReleasedSettingsAreKept(t *testing.T) {
	t.Parallel()
	for _, commit := range releasesWithGaps(t) {
		checkSettings(t, unpack(t, commit, "killed"))
		for _, archive := range []string{"stopped", "cluster-stopped"} {
			dir, backup := t.TempDir(), filepath.Join(unpack(t, commit, archive), "backup")
			run(t, dir, program(t, "KAAS_BIN"), "restore", backup, "--override", "log.dirs=data")
			checkSettings(t, dir)
		}
	}
}

// apply runs kaas apply with the manifest of one topic, and prunes the set's others.
func (b *instance) apply(set, topic string) {
	b.t.Helper()
	dir, manifest := b.t.TempDir(), strings.Replace(removedManifest, "removed", topic, 1)
	testutil.Must(b.t, os.WriteFile(filepath.Join(dir, "topic.yaml"), []byte(manifest), 0o644))
	run(b.t, dir, b.Binary, "apply", ".", "--set", set, "--prune", "--allow-data-loss", "--bootstrap", b.Address)
}

func TestWriteReleasedSets(t *testing.T) {
	b := startBroker(t, releaseToWrite(t), t.TempDir())
	b.apply("shop", "of-shop")
	b.apply("bank", "of-bank")
	b.createTopic("of-nobody", nil)
	b.stop(syscall.SIGKILL)
	pack(t, b.Dir, "sets", nil)
}

func TestReleasedSetPrunesItsOwn(t *testing.T) {
	t.Parallel()
	for _, commit := range releasesWithGaps(t) {
		b := startBroker(t, program(t, "KAAS_BIN"), unpack(t, commit, "sets"))
		b.apply("shop", "new")
		want := []string{"new", "of-bank", "of-nobody"}
		testutil.Await(t, "only the topic of the set is pruned", func() bool {
			return slices.Equal(value(b.admin.ListTopics(b.ctx))(t).Names(), want)
		})
	}
}
