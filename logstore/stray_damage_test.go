package logstore

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// A partition that is set aside comes back as after a clean stop, with the batches behind its damage.
func TestStrayServesWhatFollowsItsDamage(t *testing.T) {
	t.Parallel()
	for name, between := range map[string]func(*harness){
		"at once":         func(*harness) {},
		"after a restart": (*harness).restart,
		"after a crash":   (*harness).crash,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := start(t, inMemory(t))
			p := h.partition("t", fivePayments)
			writePayments(t, p, 13)
			flipBits(t, p, 0, paymentBytes+75)
			flipBits(t, p, 10, paymentBytes+16)
			p.InspectDamage(t.Context(), 1, 2)
			p.InspectDamage(t.Context(), 11, 12)
			mustRefuseOnly(t, p, 1, 11)
			testutil.Must(t, h.s.SetAside("t", topicID, 0))
			between(h)
			p = h.partition("t", fivePayments)
			mustRefuseOnly(t, p, 1, 11)
			if p.LogEndOffset() != 13 || !hasDamageFile(p) {
				t.Errorf("the log ends at %d; it has the damage file: %t", p.LogEndOffset(), hasDamageFile(p))
			}
		})
	}
}

// Earlier releases, like a full disk, leave no recovery point in the directory.
func TestStrayWithoutItsRecoveryPoint(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	files := &vfs.Faulty{FS: memoryVolume(t), Before: func(op vfs.Op) error {
		if full.Load() && strings.Contains(op.Name, layout.HandoverName+layout.TemporarySuffix) {
			return unix.ENOSPC
		}
		return nil
	}}
	h := start(t, inMemory(t), func(o *Options) { o.FS = files })
	p := h.partition("t", fivePayments)
	writePayments(t, p, 13)
	flipBits(t, p, 0, paymentBytes+75)
	flipBits(t, p, 5, paymentBytes+75)
	p.InspectDamage(t.Context(), 1, 2)
	p.InspectDamage(t.Context(), 6, 7)
	full.Store(true)
	testutil.Must(t, h.s.SetAside("t", topicID, 0))
	full.Store(false)
	mustRefuseOnly(t, h.partition("t", fivePayments), 1, 6)
	h.crash()
	mustRefuseOnly(t, h.partition("t", fivePayments), 1, 6)
}

func TestPartitionMovedByHandServesWhatFollowsItsDamage(t *testing.T) {
	t.Parallel()
	files := memoryVolume(t)
	h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/a", "/b"}, files })
	p := h.partition("t", fivePayments)
	writePayments(t, p, 13)
	flipBits(t, p, 0, paymentBytes+75)
	p.InspectDamage(t.Context(), 1, 2)
	other := map[string]string{"/a": "/b", "/b": "/a"}[p.Dir().Path]
	h.stop()
	testutil.Must(t, files.Rename(p.Path(), filepath.Join(other, "t-0")))
	h.open()
	mustRefuseOnly(t, h.partition("t", fivePayments), 1)
}
