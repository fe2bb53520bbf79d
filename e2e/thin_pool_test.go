//go:build e2e

package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
)

// thinPool is a file system whose free blocks have no storage below them. Once the pool is full,
// a write to a new block succeeds, and its write-back fails.
type thinPool struct {
	t                     *testing.T
	directory, mountPoint string
}

func newThinPool(t *testing.T, kind string) thinPool {
	needMounts(t)
	const volumeBytes = 320 << 20 // the smallest XFS
	directory := t.TempDir()
	must(t, unix.Mount("pool", directory, "tmpfs", 0, "size=330m"))
	t.Cleanup(func() { must(t, unix.Unmount(directory, unix.MNT_DETACH)) })
	pool := thinPool{t, directory, loopMountIn(t, directory, kind, volumeBytes)}
	// The file system's own tables and journal must stay writable.
	run(t, nil, "fallocate", "--length", "320M", filepath.Join(directory, "image"))
	return pool
}

// fill gives the free blocks of the file system back to the pool, and then takes all of its space.
func (p thinPool) fill() (free func()) {
	run(p.t, nil, "sync", "--file-system", p.mountPoint)
	run(p.t, nil, "fstrim", p.mountPoint)
	// XFS only starts its discards. The loop device finishes them before it takes this write.
	run(p.t, nil, "dd", "if=/dev/zero", "of="+filepath.Join(p.mountPoint, "barrier"), "count=1",
		"conv=fsync")
	filler, err := os.Create(filepath.Join(p.directory, "filler"))
	must(p.t, err)
	block := make([]byte, 1<<20)
	for err == nil {
		_, err = filler.Write(block)
	}
	if !errors.Is(err, unix.ENOSPC) {
		p.t.Fatal(err)
	}
	must(p.t, filler.Close())
	return func() { must(p.t, os.Remove(filler.Name())) }
}

func evictFromPageCache(t *testing.T, name string) {
	file, err := os.Open(name)
	must(t, err)
	must(t, errors.Join(unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED), file.Close()))
}

// The commit journal acknowledges a record, and the log then fails to store it. Its pages read as
// zeros once they have left the cache. A consumer must get the record or an error.
func TestFullThinPool(t *testing.T) {
	t.Parallel()
	for _, kind := range testutil.Size([]string{"xfs"}, []string{"xfs", "ext4"}) {
		t.Run(kind, func(t *testing.T) { testFullThinPool(t, newThinPool(t, kind)) })
	}
}

func testFullThinPool(t *testing.T, pool thinPool) {
	const synced, records, recordBytes = 2, 3, 10_000
	logDir := filepath.Join(pool.mountPoint, "data")
	b := startOne(t, t.TempDir(), false, nil, "log.dirs="+logDir,
		"log.flush.offset.checkpoint.interval.ms=2000")
	ctx := testContext(t)
	b.CreateTopic(t, "t", 2, nil)
	c := newVolumeClient(t, b, "t", topicIDOf(t, b, "t"))
	readIntact := func(offset int64) error {
		batches, err := c.fetchBatches(ctx, 0, offset)
		for _, batch := range headersOf(batches) {
			if !batch.sound {
				t.Fatalf("offset %d was served with wrong bytes", batch.baseOffset)
			}
		}
		return err
	}
	for range synced {
		must(t, c.produce(ctx, 0, recordBytes, uncompressed))
	}
	b.Stop() // it syncs the log
	b.Start()
	c = newVolumeClient(t, b, c.topic, c.id)
	// The journal gets its blocks. XFS would allocate ahead for the log, so this is another one.
	must(t, c.produce(ctx, 1, recordBytes, uncompressed))

	free := pool.fill()
	must(t, c.produce(ctx, 0, recordBytes, uncompressed))
	eventually(t, time.Minute, func() error {
		if !strings.Contains(b.Log(), `still offline","topic":"t","partition":0`) {
			return errors.New("no recovery has failed")
		}
		return nil
	})
	evictFromPageCache(t, filepath.Join(logDir, "t-0", "00000000000000000000.log"))
	for offset := range int64(records) {
		err := readIntact(offset)
		if err != nil && (offset < synced || !errors.Is(err, kerr.KafkaStorageError)) {
			t.Errorf("offset %d, while the pool is full: %v", offset, err)
		}
	}

	free()
	eventually(t, time.Minute, func() error { return c.produce(ctx, 0, recordBytes, uncompressed) })
	for offset := range int64(records + 1) {
		must(t, readIntact(offset))
	}
	if end := endOffsets(t, b, "t")[0]; end != records+1 {
		t.Errorf("the log ends at %d, want %d", end, records+1)
	}
}
