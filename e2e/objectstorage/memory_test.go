//go:build objectstorage

package objectstorage

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/e2e/process"
	"kaas/internal/clock"
	"kaas/internal/testkit/testutil"
)

// A broker copies a backlog of several times its memory, archives and evicts it, and serves it from
// the bucket to many consumers, while browsers search it.
func TestBackgroundWorkInLittleMemory(t *testing.T) {
	testutil.Nightly(t, "it moves 600 MB for each limit")
	const topics, records, browsers = 24, 40, 30
	source := newBucket(t).broker("object.storage.url=")
	source.LogDir = filepath.Join(t.TempDir(), "data")
	source.start()
	for i := range topics {
		source.create(fmt.Sprint("t", i), "segment.bytes=10000000")
		source.write(fmt.Sprint("t", i), records)
	}
	file := filepath.Join(t.TempDir(), "source.properties")
	must(t, os.WriteFile(file, []byte("bootstrap.servers="+source.Address), 0o600))

	for _, limitMiB := range []int64{128, 256, 1024} {
		t.Run(fmt.Sprint(limitMiB, "MiB"), func(t *testing.T) {
			group := process.MemoryCgroup(t, limitMiB<<20)
			b := newBucket(t).broker("mirror.source.config="+file, "mirror.sync.interval.ms=500",
				"remote.log.storage.system.enable=true", "http.console.messages.enable=true", "object.storage.interval.ms=2000")
			b.LogDir = filepath.Join(t.TempDir(), "data") // files in memory would count against the limit
			b.Wrapper = group.Command()
			b.start()
			began := time.Now()
			passed := func(what string) {
				t.Logf("%s after %.1f s, with %d MiB beside the page cache", what, time.Since(began).Seconds(), group.ChargedBytes()>>20)
			}

			ctx, stop := context.WithCancel(t.Context())
			var searching sync.WaitGroup
			defer searching.Wait()
			defer stop()
			var searches atomic.Int64
			for i := range browsers {
				searching.Go(func() {
					for clock.Sleep(ctx, 100*time.Millisecond) {
						if strings.Contains(b.Get(fmt.Sprintf("/console/messages?name=t%d&search=absent", i%topics)), "0 found") {
							searches.Add(1)
						}
					}
				})
			}
			for i := range topics {
				eventually(t, "the copy is complete", func() bool { return b.offset(fmt.Sprint("t", i), latest) == records })
			}
			passed("copied")
			b.awaitCut()
			passed("archived")
			for i := range topics {
				_, err := b.admin().AlterTopicConfigs(ctx, []kadm.AlterConfig{
					{Name: "remote.storage.enable", Value: new("true")}, {Name: "local.retention.ms", Value: new("1")},
				}, fmt.Sprint("t", i))
				must(t, err)
			}
			for i := range topics {
				eventually(t, "segments are evicted", func() bool { return b.offset(fmt.Sprint("t", i), earliestLocal) > records/2 })
			}
			passed("evicted")
			var consuming sync.WaitGroup
			for i := range 2 * topics {
				consuming.Go(func() { b.read(fmt.Sprint("t", i/2), int64(i%2*records/2), records) })
			}
			consuming.Wait()
			passed("consumed")
			if b.Exited() || searches.Load() == 0 || b.Metric("kaas_backup_stale_partitions") != 0 {
				t.Fatalf("after %d searches, the broker has ended or has stale partitions", searches.Load())
			}
			b.run("restore", b.url, "--verify-only")
		})
	}
}
