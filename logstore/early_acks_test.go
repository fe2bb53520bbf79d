package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/volume"
)

func putEarly(t *testing.T, p *Partition, value string) int64 {
	t.Helper()
	options := AppendOptions{LeaderEpoch: p.LeaderEpoch(), AcknowledgesEarly: true}
	return putWith(t, p, keyed(0, 1000, value+"="+value), options).BaseOffset
}

// The replaced leader goes on for a moment after the takeover.
func TestFailoverReusesNoOffsetThatAClientKnows(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options       AppendOptions
		flushMessages int64
		wantGap       bool
	}{
		"acks=all":       {AppendOptions{AwaitsCommit: true}, 1, false},
		"acks=1":         {AppendOptions{AcknowledgesEarly: true}, 1, true},
		"flush.messages": {AppendOptions{AwaitsCommit: true}, 1000, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := memoryVolume(t)
			first := incarnation(t, m, "/v/0")
			config := scriptConfig()
			config.FlushMessages = c.flushMessages
			old, err := first.s.EnsureIn(first.dir(), leadAt(0), config)
			testutil.Must(t, err)
			putWith(t, old, keyed(0, 1000, "a=a"), c.options)

			p, _ := incarnation(t, m, "/v/1").takeOver(first.dir(), 1)
			lost := putWith(t, old, keyed(0, 1000, "lost=lost"), c.options).BaseOffset
			next := put(t, p, keyed(0, 1000, "b=b")).BaseOffset
			if gap := next > lost; gap != c.wantGap {
				t.Errorf("the old leader has given out offset %d, and the new one %d", lost, next)
			}
			expect(t, p, "a", "b")
			if c.wantGap {
				expectEpochEnd(t, p, 0, 0, lost)
			}
		})
	}
}

func TestMoveAndStopAfterEarlyAcksLeaveNoGap(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	first, second := incarnation(t, m, "/v/0"), incarnation(t, m, "/v/1")
	putEarly(t, first.create(), "a")
	first.release(second, 1)
	putEarly(t, second.adopt(1), "b")
	second.stop()
	p, _ := incarnation(t, m, "/v/2").takeOver(second.dir(), 2)
	if offset := putEarly(t, p, "c"); offset != 2 {
		t.Errorf("the third record has the offset %d", offset)
	}
}

func TestReplacedLeaderBeginsNoEarlyAcks(t *testing.T) {
	t.Parallel()
	h, v := behindFence(t, false)
	p := h.partition("t")
	v.sealed.Store(true)
	_, err := p.AppendRecords(records("a"), AppendOptions{AcknowledgesEarly: true})
	if !errors.Is(err, ErrFenced) {
		t.Errorf("the append returned %v", err)
	}
	h.kill()
}

func TestOnlyALostPageCacheLeavesAGapAfterEarlyAcks(t *testing.T) {
	t.Parallel()
	h := start(t)
	putEarly(t, h.partition("t"), "a")
	put(t, h.partition("durable"), records("a"))
	h.crash()
	if offset := putEarly(t, h.partition("t"), "b"); offset != 1 {
		t.Fatalf("after a crash of the process, the next offset is %d", offset)
	}

	h.kill()
	ofAnotherBoot, err := os.ReadFile(filepath.Join("testdata", layout.EarlyAcksName))
	testutil.Must(t, err)
	testutil.Must(t, os.WriteFile(filepath.Join(h.dir(), layout.EarlyAcksName), ofAnotherBoot, 0o600))
	h.open()
	behind := putBehindGap(t, h.partition("t"), records("c"))
	if offset := put(t, h.partition("durable"), records("b")).BaseOffset; offset != 1 {
		t.Errorf("a topic without early acknowledgements goes on at %d", offset)
	}
	h.crash()
	if offset := put(t, h.partition("t"), records("d")).BaseOffset; offset != behind+1 {
		t.Errorf("offset %d follows %d", offset, behind)
	}
}

func TestLongOrDamagedListOfEarlyAcksHasAllTopics(t *testing.T) {
	t.Parallel()
	dir, writes := t.TempDir(), 0
	listed := new(volume.EarlyAcks)
	for ; !listed.Has("other"); writes++ {
		listed = listed.With(fmt.Sprint("topic-", writes))
		if writes > 100 {
			t.Fatal("each topic costs a write")
		}
	}
	testutil.Must(t, listed.Write(vfs.OS, dir))
	for range 2 {
		read, err := volume.ReadEarlyAcks(vfs.OS, dir)
		if err != nil || !read.Has("other") {
			t.Errorf("%+v: %v", read, err)
		}
		testutil.Must(t, os.Truncate(filepath.Join(dir, layout.EarlyAcksName), 20))
	}
}

func TestGapOfAFailoverIsNarrowAfterALongSilence(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	first := incarnation(t, m, "/v/0")
	putEarly(t, first.create(), "a")
	second := incarnation(t, m, "/v/1", func(o *Options) {
		o.Clock = func() time.Time { return time.Now().AddDate(1, 0, 0) }
	})
	p, _ := second.takeOver(first.dir(), 1)
	if offset := putBehindGap(t, p, keyed(0, 1000, "b=b")); offset > 1_200_000 {
		t.Errorf("the gap ends at %d", offset)
	}
}
