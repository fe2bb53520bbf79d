package backup

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
)

// failsAtTheClaim leaves an unfinished restore that has downloaded everything.
func (b *filledBucket) failsAtTheClaim() Options {
	o := b.options(RestoreOptions{})
	failing := o
	failing.Bucket = objstore.Intercept(b.store, func(_ context.Context, op objstore.Op, _ string, call func() error) error {
		if op == objstore.OpPut {
			return errInjected
		}
		return call()
	})
	fails(b.t, "keeps what it has downloaded")(Restore(b.t.Context(), failing))
	return o
}

func TestSecondAttemptDownloadsOnlyWhatItLacks(t *testing.T) {
	large := oneBatch(0, nil, make([]byte, 3*resumeBufferBytes))
	flipped := func(b []byte) []byte {
		b[10]++
		return b
	}
	for name, c := range map[string]struct {
		base      int64
		change    func([]byte) []byte
		wantBytes int
	}{
		"all is there":      {0, func(b []byte) []byte { return b }, 0},
		"a longer file":     {0, func(b []byte) []byte { return append(b, 1) }, 0},
		"half an object":    {0, func(b []byte) []byte { return b[:1000] }, len(large) - 1000},
		"a wrong beginning": {0, func(b []byte) []byte { return flipped(b)[:1000] }, 2*len(large) - 1000},
		"one wrong extent":  {1, flipped, len(batches(1, 2))},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFilledBucket(t)
			b.seal(bucket.SegmentSource{}, large)
			b.pack(2, 1, batches(1, 2))
			b.pack(2, 1, batches(2, 5))
			testutil.Must(t, b.commit())
			o := b.failsAtTheClaim()
			file := wantedName(b.cut.Partitions[0], c.base)
			testutil.Must(t, os.WriteFile(filepath.Join(o.LogDirs[0], file), c.change([]byte(b.want[file])), 0o644))
			s := b.restores(o, b.want)
			if said := o.Progress.(*lockedText).String(); s.CopiedBytes != int64(c.wantBytes) || strings.Contains(said, "tiered") {
				t.Errorf("downloaded %d bytes, want %d; said %s", s.CopiedBytes, c.wantBytes, said)
			}
		})
	}
}

func TestSecondAttemptAtAnEarlierCut(t *testing.T) {
	b := newFilledBucket(t)
	b.threeRounds()
	at, then := b.cut.Time, maps.Clone(b.want)
	b.pack(3, 0, batches(9, 10))
	b.pack(4, 10, batches(10, 11))
	testutil.Must(t, b.commit())
	o := b.failsAtTheClaim()
	o.At = at
	if s := b.restores(o, then); s.CopiedBytes != 0 || exists(o.LogDirs[0], "t-3") {
		t.Errorf("downloaded %d bytes, or kept a later partition", s.CopiedBytes)
	}
}

func TestBytesOfAnotherBackupFillNoGap(t *testing.T) {
	other := newFilledBucket(t)
	other.pack(1, 0, oneBatch(0, nil, []byte(strings.Repeat("foreign", 1000))))
	testutil.Must(t, other.commit())
	o := other.failsAtTheClaim()
	b := newFilledBucket(t)
	b.change(b.threeRounds(), func([]byte) []byte { return nil })
	o.Bucket, o.SkipDamaged = b.store, true
	_, err := Restore(t.Context(), o)
	testutil.Must(t, err)
	if got := contents(t, o.LogDirs...)[wantedName(b.cut.Partitions[0], 0)]; got == "" || strings.Contains(got, "foreign") {
		t.Errorf("restored %q", got)
	}
}
