//go:build compat

package compat

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
)

// A killed broker leaves acknowledged records that only its commit journal has. The check, a backup
// and the next broker must all find them. At night that broker is the newest release, and also
// v0.4.0, which wrote each record to its segment first. In cluster mode each start is a new
// incarnation, which takes the partitions over from the killed one.
func TestRecordsOfAKilledBrokerAreFound(t *testing.T) {
	t.Parallel()
	successors := map[string]string{"newest": newestBinary(t)}
	if testutil.IsNightly() {
		successors[fourthRelease] = build(t, fourthRelease)
	}
	for name, successor := range successors {
		for _, archive := range []string{"cluster-stopped", "stopped"} {
			t.Run(name+"/"+archive, func(t *testing.T) {
				t.Parallel()
				checkKilledBroker(t, archive, successor)
			})
		}
	}
}

func checkKilledBroker(t *testing.T, archive, successor string) {
	binary, dir := program(t, "KAAS_BIN"), unpack(t, fourthRelease, archive)
	start := func(binary string) []*instance {
		if archive == "stopped" {
			return []*instance{startBroker(t, binary, dir)}
		}
		return startBrokers(t, binary, dir, withoutAPIServer(t)...)
	}
	stored := storedContents(t, fourthRelease, archive)
	brokers := start(binary)
	brokers[0].awaitLines(stored)
	last := killWithBufferedRecord(t, dir, brokers)

	run(t, dir, binary, "doctor", "data")
	backup, restored := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	run(t, dir, binary, "backup", backup, "--override", "log.dirs=data")
	run(t, restored, binary, "restore", backup, "--override", "log.dirs=data")
	startBroker(t, binary, restored).mustEndWith(last)

	b := start(successor)[0]
	b.awaitLines(stored)
	b.mustEndWith(last)
}

// killWithBufferedRecord returns the last record of the topic "recent", which no segment has.
// The group "of-recent" has committed the offset after it.
func killWithBufferedRecord(t *testing.T, dir string, brokers []*instance) (last *kgo.Record) {
	signal := func(s syscall.Signal) {
		for _, b := range brokers {
			b.Signal(s)
		}
	}
	b, attempts := brokers[0], 0
	producer := b.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	testutil.Await(t, "an acknowledged record is in no segment", func() bool {
		signal(syscall.SIGCONT)
		attempts++
		last = b.produce(producer, "recent", 0, "key", fmt.Appendf(nil, "<%d>", attempts))
		var offsets kadm.Offsets
		offsets.AddOffset("recent", 0, last.Offset+1, -1)
		testutil.Must(t, b.admin.CommitAllOffsets(b.ctx, "of-recent", offsets))
		signal(syscall.SIGSTOP)
		return !mayBeInSegment(dir, "recent-0", last.Value)
	})
	for _, b := range brokers {
		b.stop(syscall.SIGKILL)
	}
	return last
}

// mayBeInSegment is also true after an error, since a broker may remove a file just before it stops.
func mayBeInSegment(dir, partition string, payload []byte) (found bool) {
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".log" || filepath.Base(filepath.Dir(path)) != partition {
			return err
		}
		content, err := os.ReadFile(path)
		found = found || bytes.Contains(content, payload)
		return err
	})
	return found || err != nil
}

func (b *instance) mustEndWith(last *kgo.Record) {
	b.t.Helper()
	records := b.records("recent", kgo.ReadCommitted())
	at := slices.IndexFunc(records, func(r *kgo.Record) bool { return bytes.Equal(r.Value, last.Value) })
	if int64(at) != last.Offset || at != len(records)-1 {
		b.t.Errorf("the record of offset %d is number %d of %d", last.Offset, at, len(records))
	}
	committed, _ := value(b.admin.FetchOffsets(b.ctx, "of-recent"))(b.t).Lookup("recent", 0)
	if committed.At != last.Offset+1 {
		b.t.Errorf("the committed offset is %d, want %d", committed.At, last.Offset+1)
	}
}
