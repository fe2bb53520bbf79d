package recovery_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/layout"
	"kaas/logstore/logtest"
)

// endTxn ends a transaction as a coordinator does.
func endTxn(t *testing.T, p *logstore.Partition, id int64, epoch int16, commit bool) {
	t.Helper()
	marker := batch.EndTxnMarker(nil, id, epoch, commit, 1, 1000)
	logtest.PutWith(t, p, marker, logstore.AppendOptions{Origin: logstore.OriginCoordinator})
}

func abortedOf(t *testing.T, p *logstore.Partition, from, to int64) []logstore.AbortedTxn {
	t.Helper()
	all, err := p.Reader().Aborted(nil, from, to, nil)
	testutil.Must(t, err)
	return all
}

func TestZeroedTimeIndexHidesNoTimestamp(t *testing.T) {
	t.Parallel()
	config := func(c *logstore.Config) { c.IndexIntervalBytes, c.RetentionMs = 1, -1 }
	h := logtest.Start(t, logtest.OnDisk(t))
	p := h.Partition("t", config)
	for _, ms := range []int64{9000, 1000, 2000, 3000} {
		logtest.Put(t, p, logtest.Stamped(ms, "v"))
	}
	h.Checkpoint()
	h.Kill()
	name := layout.SegmentFile(p.Path(), 0, layout.TimeIndexSuffix)
	written, err := os.ReadFile(name)
	testutil.Must(t, err)
	testutil.Must(t, os.WriteFile(name, make([]byte, len(written)), 0o600))
	h.Open()
	newest, _, err := h.Partition("t", config).Reader().MaxTimestamp(t.Context(), logstore.ReadUncommitted)
	if err != nil || newest.Offset != 0 || newest.TimestampMs != 9000 {
		t.Errorf("the newest record is %+v: %v", newest, err)
	}
}

// TestDamagedTransactionIndexComesBack: entries that no replay makes anew, because a snapshot stands behind their markers,
// survive what a crash leaves of later ones, and damage of the file itself.
func TestDamagedTransactionIndexComesBack(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	const entryBytes = 34
	for name, damage := range map[string]func([]byte) []byte{
		"half of an entry behind":  func(b []byte) []byte { return append(b, b[:entryBytes/2]...) },
		"zeroes behind":            func(b []byte) []byte { return append(b, make([]byte, entryBytes)...) },
		"the second is zeroes":     func(b []byte) []byte { clear(b[entryBytes : 2*entryBytes]); return b },
		"all zeroes":               func(b []byte) []byte { clear(b); return b },
		"the first ends in zeroes": func(b []byte) []byte { clear(b[entryBytes/2 : entryBytes]); return b },
		"cut within an entry":      func(b []byte) []byte { return b[:len(b)-1] },
	} {
		for _, base := range []int64{0, 1} { // the first segment, and one that a roll has begun
			h := logtest.Start(t, logtest.OnDisk(t))
			p := h.Partition("a", func(c *logstore.Config) { c.SegmentBytes = 1000 })
			if base > 0 {
				logtest.Put(t, p, logtest.Produced(9, 0, 0, false, strings.Repeat("x", 900)))
			}
			logtest.Put(t, p, logtest.Produced(8, 0, 0, true, "open")) // its end is the last marker, its begin the first record
			for id := range int64(4) {
				logtest.Put(t, p, logtest.Produced(id, 0, 0, true, "v"))
				endTxn(t, p, id, 0, id%2 == 0)
			}
			endTxn(t, p, 8, 0, false)
			want := fmt.Sprint(abortedOf(t, p, 0, 100))
			h.Stop()
			file := filepath.Join(h.Options.Dirs[0], "a-0", fmt.Sprintf("%020d.txnindex", base))
			b, err := os.ReadFile(file)
			if err != nil || len(b) != 3*entryBytes {
				t.Fatalf("%d bytes, %v", len(b), err)
			}
			if err := os.WriteFile(file, damage(slices.Clone(b)), 0o600); err != nil {
				t.Fatal(err)
			}
			h.Open()
			p = h.Partition("a")
			if got := fmt.Sprint(abortedOf(t, p, 0, 100)); got != want {
				t.Errorf("%s, segment %d: aborted %s, want %s", name, base, got, want)
			}
			if again, err := os.ReadFile(file); err != nil || !bytes.Equal(again, b) {
				t.Errorf("%s, segment %d: the file has %d bytes that differ, %v", name, base, len(again), err)
			}
			h.Stop()
		}
	}
}

// TestTxnIndexLostOnAFullDisk: the entries come back from the log, and the partition serves although they can't be written;
// they are, before anything lets a recovery begin behind them.
func TestTxnIndexLostOnAFullDisk(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	t.Cleanup(func() { testutil.Must(t, m.Close()) })
	var full atomic.Bool
	fsys := &vfs.Faulty{FS: m, Before: func(op vfs.Op) error {
		if full.Load() && (op.Kind == vfs.OpWrite || op.Kind == vfs.OpCreate) {
			return unix.ENOSPC
		}
		return nil
	}}
	for name, damage := range map[string]func(file string) error{
		"missing": m.Remove,
		"the last entry is missing": func(file string) error {
			f, err := m.OpenFile(file, 0)
			if err != nil {
				return err
			}
			return errors.Join(f.Truncate(34), f.Close())
		},
		"zeroes": func(file string) error { return vfs.WriteFileAtomic(m, file, "/data", make([]byte, 68)) },
	} {
		h := logtest.Start(t, func(o *logstore.Options) { o.FS = fsys })
		topic := strings.ReplaceAll(name, " ", "-")
		p := h.Partition(topic)
		for i := range int64(3) {
			logtest.Put(t, p, logtest.Produced(i, 0, 0, true, fmt.Sprint(i)))
			if i > 0 {
				endTxn(t, p, i, 0, false)
			}
		}
		want := fmt.Sprint(abortedOf(t, p, 0, 100))
		file := layout.SegmentFile(p.Path(), 0, layout.TxnIndexSuffix)
		h.Kill()
		if err := damage(file); err != nil {
			t.Fatal(err)
		}
		full.Store(true)
		check := func(when string) {
			t.Helper()
			p = h.Partition(topic)
			if got := fmt.Sprint(abortedOf(t, p, 0, 100)); got != want {
				t.Fatalf("%s, %s: aborted %s, want %s", name, when, got, want)
			}
		}
		h.Open()
		check("on the full disk")
		h.Checkpoint()
		h.Crash()
		check("after a second start on the full disk")
		full.Store(false)
		endTxn(t, p, 0, 0, false) // behind those that are not in the file
		want = fmt.Sprint(abortedOf(t, p, 0, 100))
		h.Restart()
		check("after a clean stop with room")
		h.Crash()
		check("after a kill")
		if st, err := m.Stat(file); err != nil || st.SizeBytes != 3*34 {
			t.Errorf("%s: %d bytes in the file, %v", name, st.SizeBytes, err)
		}
		h.Stop()
	}
}
