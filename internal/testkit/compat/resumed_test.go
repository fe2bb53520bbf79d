//go:build compat

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// The archive "resumed" has a broker that has resumed its journal and was killed again. The
// directory "earlier" has the halves from before that.
const (
	summarizedTopic = "summarized"
	summariesFile   = "data/kaas-commit.summaries"
)

var journalHalves = []string{"kaas-commit-0.journal", "kaas-commit-1.journal"}

func TestWriteReleasedResumedJournal(t *testing.T) {
	binary := releaseToWrite(t)
	dir := t.TempDir()
	b := startBroker(t, binary, dir)
	b.createTopic(summarizedTopic, nil)
	producer := b.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.TransactionalID(transactionalID))
	for _, outcome := range []string{"committed", "aborted", "committed"} {
		testutil.Must(t, producer.BeginTransaction())
		for i := range 12 {
			b.produce(producer, summarizedTopic, 0, fmt.Sprint(outcome, i), make([]byte, 16<<10))
		}
		testutil.Must(t, producer.EndTransaction(b.ctx, outcome == "committed"))
	}
	contents := b.summarizedLines()
	b.stop(syscall.SIGKILL)
	testutil.Must(t, os.Mkdir(filepath.Join(dir, "earlier"), 0o755))
	for _, half := range journalHalves {
		run(t, dir, "cp", filepath.Join("data", half), "earlier")
	}

	// The first write-back after a resumption writes summaries.
	b = startBroker(t, binary, dir)
	b.createTopic("filler", nil)
	filler := b.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	testutil.Await(t, "there are summaries", func() bool {
		b.produce(filler, "filler", 0, "key", nil)
		_, err := os.Stat(filepath.Join(dir, summariesFile))
		return err == nil
	})
	b.stop(syscall.SIGKILL)
	pack(t, dir, "resumed", contents)
}

// summarizedLines uses what a summary stands in for: aborted transactions and both indexes.
func (b *instance) summarizedLines() (lines []string) {
	for _, r := range b.records(summarizedTopic, kgo.ReadCommitted()) {
		at := r.Timestamp.UnixMilli()
		found := value(b.admin.ListOffsetsAfterMilli(b.ctx, at, summarizedTopic))(b.t)[summarizedTopic][0]
		testutil.Must(b.t, found.Err)
		lines = append(lines, fmt.Sprintf("record %d %s; its time leads to %d", r.Offset, r.Key, found.Offset))
	}
	for _, p := range value(b.admin.DescribeProducers(b.ctx, map[string]map[int32]struct{}{summarizedTopic: {0: {}}}))(b.t).SortedProducers() {
		lines = append(lines, fmt.Sprintf("producer %d epoch %d sequence %d", p.ProducerID, p.ProducerEpoch, p.LastSequence))
	}
	return lines
}

func TestReleasedSummariesAreUsed(t *testing.T) {
	t.Parallel()
	for _, commit := range releasesWithGaps(t) {
		recoveredBytes := func(dir string) float64 {
			b := newBroker(t, program(t, "KAAS_BIN"), dir)
			b.HTTPAddress = harness.FreeAddress(t)
			got, want := b.start().summarizedLines(), storedContents(t, commit, "resumed")
			if !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", commit, got, want)
			}
			return b.Metric("kaas_recovery_read_bytes_total")
		}
		bare := unpack(t, commit, "resumed")
		testutil.Must(t, os.Remove(filepath.Join(bare, summariesFile)))
		with, without := recoveredBytes(unpack(t, commit, "resumed")), recoveredBytes(bare)
		if with < 0 || with >= without/2 {
			t.Errorf("%s: the start has read %v bytes with summaries, and %v without", commit, with, without)
		}
	}
}

func TestReleasedDirtyMarkIsRead(t *testing.T) {
	t.Parallel()
	binary := program(t, "KAAS_BIN")
	for _, commit := range releasesWithGaps(t) {
		// Without .lock, only kaas-dirty says that there was a journal.
		dir := unpack(t, commit, "resumed")
		run(t, filepath.Join(dir, "data"), "rm", append([]string{".lock"}, journalHalves...)...)
		newBroker(t, binary, dir).mustRefuse(journalHalves[0] + " is missing")

		// Only its content shows that halves with the right id are too old.
		dir = unpack(t, commit, "resumed")
		run(t, filepath.Join(dir, "earlier"), "cp", append([]string{"-t", "../data"}, journalHalves...)...)
		newBroker(t, binary, dir).mustRefuse("an earlier run")
	}
}
