package backup

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
)

func TestTrashKeepsItsEntryWhileANewTopicIsCreated(t *testing.T) {
	f, a := newTiered(t)
	a.evict(f, 3)
	dir, stray := filepath.Join(f.data, "orders-0"), layout.AsideDir("orders", 0, checkpoint.RandomUUID(), layout.StrayDirSuffix)
	testutil.Must(t, os.Rename(dir, filepath.Join(f.data, stray)))
	f.write(layout.SegmentFile("orders-0", 0, layout.LogSuffix), nil) // the topic id is written next
	a.round()
	testutil.Must(t, checkpoint.WritePartitionMetadata(vfs.OS, dir, [16]byte{9}))
	a.round()
	a.isStale("", "")
	if p := a.cut().Partition(stray); p.LogStart != 0 || p.End() != 5 {
		t.Errorf("the trash has %+v", p)
	}
}

func TestEvictionBeforeAFirstUploadIsRefused(t *testing.T) {
	f, a := newTiered(t)
	f.append("orders-0", 5, oneBatch(5, nil, make([]byte, 2<<20)))
	other := archive(t, nil, f.data)
	var err error
	other.term, err = other.archiver.claim(t.Context())
	testutil.Must(t, err)
	other.term.gatherers = make(chan struct{}, 1)
	other.term.gatherers <- struct{}{} // the job waits for another partition's
	if err := other.try(); !errors.Is(err, errFirstUpload) {
		t.Fatalf("got %v", err)
	}
	a.evict(f, 3)
	<-other.term.gatherers
	other.settle()
	other.isStale("orders-0", "has the offsets 0 to 2 only in object storage")
}

// The broker deletes the remote segments only at its next check of retention.
func TestRestoreDownloadsATopicThatHasTurnedTieringOff(t *testing.T) {
	f, a := newTiered(t)
	a.evict(f, 3)
	f.write("resources/orders.yaml", []byte("apiVersion: "+meta.APIVersion+"\nkind: KafkaTopic\nmetadata:\n  name: orders\nstatus:\n  topicId: "+
		meta.UUID(idOf("orders-0")).String()+"\n  config:\n    remote.storage.enable: \"false\"\n    remote.log.delete.on.disable: \"true\"\n"))
	if a.round(); a.cut().Partitions[0].Tiered {
		t.Error("a restore would leave the local segment in the bucket, where the broker then deletes it")
	}
}
