package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/logstore/layout"
	"kaas/meta"
)

func (a *archived) outage() {
	a.around(func(context.Context, objstore.Op, string, func() error) error { return errInjected })
}

// Offset 1 is a record and offset 6 its tombstone or abort marker. Both go before the next cut.
func TestCutAfterAMissedCompactionHasAllOfIt(t *testing.T) {
	pauses := map[string]func(*archived){
		"behind":    func(*archived) {},
		"restarted": (*archived).stop,
		"away": func(a *archived) {
			a.outage()
			if err := a.try(); !errors.Is(err, errInjected) {
				a.t.Fatalf("got %v", err)
			}
			a.refuse()
		},
	}
	remains := map[string][]byte{"a gap": nil, "an empty batch": batch.AppendEmpty(nil, batches(6, 7))}
	for _, topic := range []string{"keys", meta.ConsumerOffsetsTopic, meta.TransactionStateTopic, meta.ShareGroupStateTopic} {
		for how, pause := range pauses {
			for what, rest := range remains {
				t.Run(topic+"/"+how+"/"+what, func(t *testing.T) {
					f, name := newFixture(t), topic+"-0"
					f.append(name, 0, batches(0, 3))
					f.append(name, 3, batches(3, 5))
					f.seal(name, 0)
					a := archive(t, nil, f.data)
					a.settle()
					f.take(2 * len(batches(0, 5)))
					f.append(name, 5, batches(5, 8))
					f.append(name, 8, batches(8, 9))
					pause(a)
					f.write(layout.SegmentFile(name, 0, layout.LogSuffix), slices.Concat(batches(0, 1), batches(2, 3)))
					f.write(layout.SegmentFile(name, 5, layout.LogSuffix), slices.Concat(batches(5, 6), rest, batches(7, 8)))
					pause(a)
					a.follows()
					_, err := Take(t.Context(), f.Options)
					testutil.Must(t, err)
					f.restores(contents(t, f.data))
				})
			}
		}
	}
}

func TestKeyDeletedDuringAnOutageStaysDeleted(t *testing.T) {
	v := startVictim(t)
	p := v.create("abcde")
	a := archive(t, nil, v.dirs...)
	a.archiver.options.patience = time.Minute
	a.settle()
	v.create("fg")
	_, err := p.AppendRecords(oneBatch(0, []byte("a"), nil), logstore.AppendOptions{})
	testutil.Must(t, err)
	config := *p.Config()
	config.CleanupCompact, config.CleanupDelete = true, false
	config.DeleteRetentionMs, config.MinCleanableDirtyRatio = 0, 0
	p.SetConfig(config)
	testutil.Await(t, "the tombstone has expired", func() bool {
		_, err := p.AppendRecords(oneBatch(0, []byte("z"), make([]byte, 600)), logstore.AppendOptions{})
		testutil.Must(t, err)
		keys, err := lastOffsets(p)
		testutil.Must(t, err)
		_, found := keys["a"]
		return !found
	})
	a.round()
	keys := a.restoredKeys()
	delete(keys, "z")
	if fmt.Sprint(keys) != "map[b:1 c:2 d:3 e:4 f:5 g:6]" {
		t.Errorf("restored %v", keys)
	}
}

func TestCleanersOffsetWaitsForItsSegments(t *testing.T) {
	f, a := newTiered(t)
	release := a.hang("segments/")
	f.write("orders-0/00000000000000000000.log", batches(2, 3))
	f.checkpoint(layout.CleanedToName, 5)
	a.round()
	if got := a.cut().Partitions[0].CleanedTo; got > 0 {
		t.Errorf("the cut has the old segment 0, and counts as cleaned up to %d", got)
	}
	release()
	a.settle()
	if got := a.cut().Partitions[0].CleanedTo; got != 5 {
		t.Errorf("the cut is cleaned up to %d", got)
	}

	a.stop()
	f.append("orders-0", 5, batches(5, 6))
	f.append("orders-0", 6, nil)
	a.settle()
	f.data = blockClone(t, a.snapshot(), "{}") // with other inodes
	f.checkpoint(layout.CleanedToName, 5)
	a = archive(t, a.memory, f.data)
	if n := a.recordBytes(a.settle); n != 0 {
		t.Errorf("a move has cost %d bytes", n)
	}
	f.seal("orders-0", 5)
	f.checkpoint(layout.CleanedToName, 6)
	a.settle()
	if got := a.cut().Partitions[0].CleanedTo; got != 6 {
		t.Errorf("after a move the cut is cleaned up to %d", got)
	}
}

func TestCompactionThatKeepsTheSizeIsNoticed(t *testing.T) {
	f, a := newTiered(t)
	f.take(len(batches(0, 5)))
	cleaned := slices.Concat(oneBatch(0, nil, make([]byte, 300)), batches(1, 3))
	f.checkpoint(layout.CleanedToName, 5)
	testutil.Must(t, os.WriteFile(f.path("orders-0", 0), cleaned, 0o644)) // as with a reused inode
	f.take(len(cleaned))
	f.restores(contents(t, f.data))

	f.write("orders-0/00000000000000000000.log", cleaned)
	a.settle()
	a.follows()
}
