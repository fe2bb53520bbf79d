//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/pipeline"
	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

func TestBackupUnderLoad(t *testing.T) {
	if targetIsKafka() || clusterMode() {
		t.Skip("e2e/kubernetes/brokers tests the backup of a cluster")
	}
	directory, kaas := t.TempDir(), os.Getenv("KAAS_BIN")
	settings := []string{"log.cleaner.backoff.ms=50", "log.retention.check.interval.ms=100", "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3"}
	b := startOne(t, directory, false, nil, append(settings, "log.dirs="+filepath.Join(directory, "data")+","+filepath.Join(directory, "second"))...)
	load := pipeline.Start(t, func(options ...kgo.Opt) *kgo.Client { return b.Client(t, options...) })
	target := filepath.Join(t.TempDir(), "backup")
	acknowledged := map[string]pipeline.Progress{}
	restore := func(progress pipeline.Progress) {
		into := t.TempDir()
		mustContain(t, run(t, nil, kaas, "restore", target, "--override", "log.dirs="+filepath.Join(into, "data")), "restored into")
		acknowledged[into] = progress
	}
	var progress pipeline.Progress
	for range testutil.Size(2, 3) {
		progress = load.Advance(50)
		t.Log(run(t, nil, kaas, "backup", target, "--config", b.ConfigFile()))
		restore(progress)
	}

	load.Advance(20)
	chunks := func() int {
		entries, err := os.ReadDir(filepath.Join(target, "chunks"))
		must(t, err)
		return len(entries)
	}
	before := chunks()
	killed, err := process.Start("", kaas, "backup", target, "--config", b.ConfigFile(), "--throttle", "0.001")
	must(t, err)
	t.Cleanup(killed.Kill)
	for deadline := time.Now().Add(time.Minute); chunks() == before && time.Now().Before(deadline); {
		load.Advance(1)
	}
	_, refusal, _ := try(t, nil, kaas, "backup", target, "--config", b.ConfigFile())
	mustContain(t, refusal, "is using it")
	killed.Kill()
	restore(progress)

	progress = load.Advance(1)
	load.Stop()
	b.Kill()
	run(t, nil, kaas, "backup", target, "--config", b.ConfigFile())
	restore(progress)
	for into, progress := range acknowledged {
		restored := startOne(t, into, false, nil, settings...)
		pipeline.Check(t, func(options ...kgo.Opt) *kgo.Client { return restored.Client(t, options...) }, progress)
		restored.Kill()
	}
}
