package backup

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
)

// together holds the requests of one kind back until so many are in flight, which is what makes a
// distant bucket fast. The test fails if that never happens.
func together(t *testing.T, count int, kind objstore.Op, prefix string) objstore.Interceptor {
	var arrived atomic.Int64
	reached, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	t.Cleanup(func() {
		if cancel(); reached.Err() != context.Canceled || arrived.Load() < int64(count) {
			t.Errorf("%d requests for %s were never in flight together", count, prefix)
		}
	})
	return func(_ context.Context, op objstore.Op, key string, call func() error) error {
		if op == kind && strings.HasPrefix(key, prefix) {
			if arrived.Add(1) == int64(count) {
				cancel()
			}
			<-reached.Done()
		}
		return call()
	}
}

// largeBatches has one offset in each MiB, and no run of zeros.
func largeBatches(from, to int64) (content []byte) {
	for offset := from; offset < to; offset++ {
		content = append(content, oneBatch(offset, nil, bytes.Repeat([]byte{byte(offset%255 + 1)}, 1<<20))...)
	}
	return content
}

func TestLargeObjectIsRestoredInRanges(t *testing.T) {
	testutil.SkipIfShort(t)
	b, content := newFilledBucket(t), largeBatches(0, 2*restoreRangeBytes>>20)
	id := b.seal(bucket.SegmentSource{}, content)
	testutil.Must(t, b.commit())
	file := wantedName(b.cut.Partitions[0], 0)
	restore := func(o Options, wantBytes int) {
		t.Helper()
		s, err := Restore(t.Context(), o)
		testutil.Must(t, err)
		got, err := os.ReadFile(filepath.Join(o.LogDirs[0], file))
		testutil.Must(t, err)
		if !bytes.Equal(got, content) || s.CopiedBytes != int64(wantBytes) {
			t.Errorf("downloaded %d bytes, want %d; equal: %v", s.CopiedBytes, wantBytes, bytes.Equal(got, content))
		}
	}
	o := b.options(RestoreOptions{Copy: true})
	o.Bucket = objstore.Intercept(b.store, together(t, 3, objstore.OpGet, id.Key()))
	restore(o, len(content))

	// A restore was killed when it had the first and the last range, and a part of the second.
	o = b.failsAtTheClaim()
	o.Copy = true
	f, err := os.Create(filepath.Join(o.LogDirs[0], file))
	testutil.Must(t, err)
	_, err = f.Write(content[:restoreRangeBytes+1000])
	testutil.Must(t, err)
	_, err = f.WriteAt(content[2*restoreRangeBytes:], 2*restoreRangeBytes)
	testutil.Must(t, err)
	testutil.Must(t, f.Close())
	restore(o, len(content)-restoreRangeBytes)

	for _, damage := range []func([]byte) []byte{
		func(object []byte) []byte {
			object[restoreRangeBytes+1]++
			return object
		},
		func(object []byte) []byte { return object[:restoreRangeBytes+1] },
		func([]byte) []byte { return nil },
	} {
		b.change(id, damage)
		fails(t, "t-0, segment of offsets 0 to 31")(Verify(t.Context(), b.options(RestoreOptions{})))
	}
}

func TestSmallObjectsAreRestoredManyAtATime(t *testing.T) {
	b := newFilledBucket(t)
	for offset := range int64(64) {
		b.pack(1, 0, batches(offset, offset+1))
	}
	testutil.Must(t, b.commit())
	o := b.options(RestoreOptions{})
	o.Bucket = objstore.Intercept(b.store, together(t, 64, objstore.OpGet, "packs/"))
	b.restores(o, b.want)
}

func TestPacksOfARoundAreSentTogether(t *testing.T) {
	testutil.SkipIfShort(t)
	const uploads = 8
	f := newFixture(t)
	a := archive(t, nil, f.data)
	f.append("large-0", 0, batches(0, 1))
	a.follows()
	f.append("large-0", 0, largeBatches(1, (uploads-1)*archivePackBytes>>20+1))
	a.around(together(t, uploads, objstore.OpPut, "packs/"))
	a.round()
}

func TestFirstBackupSendsPartitionsTogether(t *testing.T) {
	const uploads = 16
	f := newFixture(t)
	for i := range uploads {
		f.append(fmt.Sprint("large-", i), 0, largeBatches(0, 1))
	}
	store := objstore.Intercept(new(membucket.Store), together(t, uploads, objstore.OpPut, "chunks/"))
	_, err := Take(t.Context(), Options{Bucket: store, LogDirs: []string{f.data}})
	testutil.Must(t, err)
}
