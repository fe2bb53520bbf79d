package backup

import (
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
)

// Before every step of the cut, a producer registers a schema and writes a record with it.
func TestCutHasTheSchemaOfEveryRecord(t *testing.T) {
	const schemas, transactions = "_schemas-0", meta.TransactionStateTopic + "-0"
	f := newFixture(t)
	for _, name := range []string{schemas, transactions, "out-0"} {
		f.append(name, 0, nil)
	}
	places, _, err := newScanner(slog.New(slog.DiscardHandler)).scan(f.data, 0)
	testutil.Must(t, err)
	var written int64
	write := func() {
		f.append(schemas, 0, batches(written, written+1))
		f.append("out-0", 0, batches(written, written+1))
		written++
	}
	// Within a step, the record arrives after the other logs of that step were read.
	late := &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if written < 50 && strings.HasPrefix(op.Name, filepath.Join(f.data, "out-0")) {
			write()
		}
		return nil
	}}
	logs := map[string]*partitionLog{}
	for _, p := range places {
		p.volume.FS = late
		logs[p.name] = &partitionLog{place: p, descriptors: new(descriptors), known: map[int64]segment{}}
		defer logs[p.name].unpin()
	}
	c := newCut(logs)
	slices.SortFunc(c.data, func(a, b *partitionLog) int { return strings.Compare(a.name, b.name) })
	var steps, ended int64
	c.beforeRead = func() error {
		write()
		steps++
		if steps == 3 { // the cut must then read the records a second time
			ending := kmsg.TxnMetadataValue{State: kmsg.TransactionStateCompleteCommit}
			f.append(transactions, 0, oneBatch(ended, []byte("id"), ending.AppendTo(nil)))
			ended++
		}
		return nil
	}
	testutil.Must(t, c.find(t.Context()))
	if records := logs["out-0"].end(); records == 0 || logs[schemas].end() < records {
		t.Errorf("the cut has %d records and %d schemas", records, logs[schemas].end())
	}
	c.takeNeeded(nil)
	if !c.takeNeeded([]string{schemas}) {
		t.Error("a cut would end although _schemas has appeared or moved")
	}
}
