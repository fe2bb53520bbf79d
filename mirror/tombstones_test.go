package mirror_test

import (
	"encoding/binary"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/mirror/report"
)

// compactSecondBatch plays the source's cleaner. Each response gets one batch.
func compactSecondBatch(got *kmsg.FetchResponseTopicPartition) {
	v, rest, err := batch.Next(got.RecordBatches)
	if err == nil && v.BaseOffset() == 1 {
		v, _, _ = batch.Next(rest)
	}
	got.RecordBatches = v
}

func TestConfigurationChangesWhileTombstonesExpire(t *testing.T) {
	const (
		short = "cleanup.policy=compact delete.retention.ms=0"
		long  = "cleanup.policy=compact delete.retention.ms=3600000"
		plain = "cleanup.policy=delete delete.retention.ms=3600000"
	)
	for name, c := range map[string]struct {
		before, after string
		stops         bool
	}{
		"raised":                 {short, long, true},
		"lowered":                {long, short, true},
		"no longer compacted":    {short, plain, true},
		"now compacted":          {plain, short, true},
		"compacted in between":   {plain, plain, true},
		"now compacted, in time": {plain, long, false},
		"was compacted, in time": {long, plain, false},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", restart ", restart), func(t *testing.T) {
				p := newPair(t)
				p.source.create("t", 1, strings.Fields(c.before)...)
				p.source.produce("t", 0, "a")
				p.startCopy()
				p.awaitRecorded(func(m *checkpoint.Mirror) bool { return m.WasComplete })
				p.cut()
				p.source.produce("t", 0, "the tombstone", "c")
				for _, setting := range strings.Fields(c.after) {
					p.source.set("t", setting)
				}
				if restart { // with the new configuration, and before the records
					p.link.changeFetched(0, func(got *kmsg.FetchResponseTopicPartition) {
						got.ErrorCode = kerr.NotLeaderForPartition.Code
					})
					p.mend()
					p.copy.awaitSync()
					must(t, p.copy.Restart(t.Context()))
				}
				p.link.changeFetched(0, compactSecondBatch)
				p.mend()
				if !c.stops {
					p.awaitCopyEnd(3)
				} else if s := p.copy.awaitState("t", 0, report.Stopped, "tombstones"); s.End != 1 {
					t.Errorf("status: %+v", s)
				}
			})
		}
	}
}

func (p *pair) awaitRecorded(holds func(*checkpoint.Mirror) bool) {
	p.t.Helper()
	testutil.Await(p.t, "kaas-mirror", func() bool {
		m, err := checkpoint.ReadMirror(vfs.OS, filepath.Join(p.copy.dir, "t-0"))
		must(p.t, err)
		return m != nil && holds(m)
	})
}

func (p *pair) awaitCopyEnd(end int64) {
	p.t.Helper()
	p.copy.awaitReport(fmt.Sprint("the end ", end), func(r *report.Report) bool {
		return len(r.Partitions) > 0 && r.Partitions[0].End == end && r.Partitions[0].State == report.Following
	})
}

func TestRaisedRetentionCountsOnceTheCopyHasCaughtUp(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPair(t)
	p.source.create("t", 1, "cleanup.policy=compact", "delete.retention.ms=0")
	p.source.produce("t", 0, "a")
	p.startCopy()
	p.awaitEqual("t", 0)
	p.source.set("t", "delete.retention.ms=3600000")
	p.awaitRecorded(func(m *checkpoint.Mirror) bool { return *m.DeleteRetentionMs == 3600000 })
	p.link.changeFetched(0, compactSecondBatch)
	p.source.produce("t", 0, "b", "c")
	p.awaitCopyEnd(3)
}

// The retention was lowered and raised again unseen, but a batch still has the horizon of that time.
func TestDeleteHorizonThatHasPassedStopsTheCopy(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 1, "cleanup.policy=compact")
	p.source.produce("t", 0, "a")
	p.startCopy()
	p.awaitRecorded(func(m *checkpoint.Mirror) bool { return m.WasComplete })
	p.cut()
	p.source.produce("t", 0, "b")
	const attributesAt, hasHorizon, lastOffsetDeltaAt, horizonAt = 22, 0x40, 23, 27
	p.link.changeFetched(0, func(got *kmsg.FetchResponseTopicPartition) {
		if v, _, err := batch.Next(got.RecordBatches); err == nil && v.BaseOffset() == 1 {
			v[attributesAt] |= hasHorizon
			binary.BigEndian.PutUint32(v[lastOffsetDeltaAt:], 1)
			binary.BigEndian.PutUint64(v[horizonAt:], uint64(time.Now().UnixMilli()))
		}
	})
	p.mend()
	p.copy.awaitState("t", 0, report.Stopped, "that it no longer has")
}

func TestTopicThatWasOnceCompactedIsCopied(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 1)
	p.source.produce("t", 0, "a", "b", "c")
	p.link.changeFetched(0, compactSecondBatch)
	p.startCopy()
	p.awaitCopyEnd(3)
}

func TestOldFormatOfACompactedTopicIsNotToBeDeleted(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 1, "cleanup.policy=compact,delete")
	p.source.produce("t", 0, "a")
	p.link.changeFetched(0, func(got *kmsg.FetchResponseTopicPartition) { got.RecordBatches[16] = 1 })
	p.startCopy()
	if s := p.copy.awaitState("t", 0, report.Stopped, "only format 2"); strings.Contains(s.Reason, "delet") {
		t.Errorf("the advice is: %s", s.Reason)
	}
}
