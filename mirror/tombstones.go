package mirror

import (
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
)

// The source keeps a tombstone or a marker for delete.retention.ms after it was written, which was
// after the copy last had everything. Later, a response is still safe if nothing is missing from it,
// or if the copy has no record that a tombstone could be about.
//
// The source's configuration may have changed meanwhile, and the one here follows it at its own
// pace. So the shortest retention counts: of all that were known since the copy last had
// everything, and of the one that the source has after the response.

const (
	// neverCompacted is the retention of tombstones in a topic that is not compacted.
	neverCompacted = math.MaxInt64

	// A partition records its progress four times per delete.retention.ms, but not more often than
	// this. Each record takes three syncs. One that is not compacted may become so.
	minNoteInterval            = 10 * time.Second
	minUncompactedNoteInterval = time.Hour
)

// tombstoneRetention is the shortest one that may apply to records that the copy lacks.
type tombstoneRetention struct {
	shortestMs int64
	// recentMs is the shortest since the time mark. It takes over once the copy has all that the
	// source had then.
	recentMs int64
	mark     time.Time
}

func configuredRetentionMs(log *logstore.Partition) int64 {
	if config := log.Config(); config.CleanupCompact {
		return config.DeleteRetentionMs
	}
	return neverCompacted
}

func recordedRetentionMs(m *checkpoint.Mirror) int64 {
	if m == nil || m.DeleteRetentionMs == nil {
		return neverCompacted
	}
	return *m.DeleteRetentionMs
}

func newTombstoneRetention(log *logstore.Partition) tombstoneRetention {
	configuredMs := configuredRetentionMs(log)
	return tombstoneRetention{min(configuredMs, recordedRetentionMs(log.Mirror().File)), configuredMs, time.Now()}
}

// seeRetention takes a retention that is in force now into account, and returns the new state.
func (p *partition) seeRetention(retentionMs int64) (now progress) {
	p.update(func(k *progress) {
		r := &k.tombstones
		r.shortestMs, r.recentMs = min(r.shortestMs, retentionMs), min(r.recentMs, retentionMs)
		if k.caughtUp.After(r.mark) {
			*r = tombstoneRetention{r.recentMs, retentionMs, time.Now()}
		}
		now = *k
	})
	return now
}

// lastCaughtUp prefers this process's own time, which is monotonic. The recorded one lies in the
// future after the clock was set back.
func (k *progress) lastCaughtUp(m *checkpoint.Mirror) time.Time {
	if k.caughtUp.IsZero() {
		return time.UnixMilli(m.CaughtUpMs)
	}
	return k.caughtUp
}

// dueNote returns the task that records what checkTombstones needs after a restart, or nil.
func (p *partition) dueNote(m *checkpoint.Mirror) func() error {
	k := p.seeRetention(configuredRetentionMs(p.log))
	caughtUpMs := k.lastCaughtUp(m).UnixMilli()
	complete := m.WasComplete || k.wasComplete && p.log.LogEndOffset() > 0
	intervalMs := max(p.log.Config().DeleteRetentionMs/4, minUncompactedNoteInterval.Milliseconds())
	var retentionMs *int64
	if shortestMs := k.tombstones.shortestMs; shortestMs != neverCompacted {
		retentionMs, intervalMs = &shortestMs, max(shortestMs/4, minNoteInterval.Milliseconds())
	}
	if max(caughtUpMs-m.CaughtUpMs, m.CaughtUpMs-caughtUpMs) <= intervalMs && complete == m.WasComplete &&
		k.tombstones.shortestMs == recordedRetentionMs(m) {
		return nil
	}
	return func() error { return p.log.Mirrored().NoteProgress(caughtUpMs, complete, retentionMs) }
}

// compaction is what a response shows of the source's cleaner.
type compaction struct {
	// missing says that records are missing, and cleaned that no loss at the source explains it.
	missing, cleaned bool
	// expiredMs is the latest delete horizon that has passed in a batch that lacks records, or 0.
	expiredMs int64
	// retentionMs is the source's after the response. It is known if records are missing.
	retentionMs int64
}

func (at *position) hasNoRecords() bool {
	return at.end <= max(at.log.LogStartOffset(), at.log.Mirror().File.SkippedTo)
}

func (at *position) findCompaction() (c compaction) {
	defer at.haltOnPanic()
	next, gaps := at.end, at.sourceGaps()
	for rest := at.got.RecordBatches; ; {
		v, after, err := batch.Next(rest)
		if err != nil { // the end, or something that the append reports
			return c
		}
		if gaps.EndsAt(v.BaseOffset()) { // the source has given no record the offsets before it
			next = v.BaseOffset()
		}
		if gap := v.BaseOffset() - next; gap > 0 || lacksRecords(v) {
			placeholder := v.IsFiller() && v.MaxTimestamp() == 0
			// A fetch passes over a placeholder at its start, which then shows as a gap.
			lost := !lacksRecords(v) && at.lostAtSource(next, v.BaseOffset()) == gap
			skipped := v.IsFiller() && at.got.LogStartOffset >= at.end // by a source that is a mirror
			c.missing, c.cleaned = true, c.cleaned || !placeholder && !lost && !skipped
		}
		if horizonMs, has := v.DeleteHorizonMs(); has && lacksRecords(v) && horizonMs <= time.Now().UnixMilli() {
			c.expiredMs = max(c.expiredMs, horizonMs)
		}
		next, rest = v.LastOffset()+1, after
	}
}

// findCompactions fills position.compaction, or position.doubt.
func (f *fetcher) findCompactions(ctx context.Context, positions []*position) {
	topics := map[string][]*position{}
	for _, at := range positions {
		if !at.succeeded() || at.last != nil || at.hasNoRecords() {
			continue
		}
		at.compaction = at.findCompaction()
		if at.compaction.missing {
			topics[at.log.Topic] = append(topics[at.log.Topic], at)
			at.doubt = waiting("the source does not tell the topic's cleanup.policy and delete.retention.ms")
		}
	}
	if len(topics) == 0 {
		return
	}
	request := topicConfigsRequest(slices.Sorted(maps.Keys(topics)), "cleanup.policy", "delete.retention.ms")
	response, err := request.RequestWith(ctx, f.source.broker(f.node))
	if err != nil {
		for _, at := range slices.Concat(slices.Collect(maps.Values(topics))...) {
			at.doubt = f.source.explainBroker(f.node, err)
		}
		return
	}
	for _, described := range response.Resources {
		retentionMs, told := describedRetentionMs(described.Configs)
		for _, at := range topics[described.ResourceName] {
			if described.ErrorCode == kerr.TopicAuthorizationFailed.Code {
				at.doubt = stopped("%s", missingACL(kerr.TopicAuthorizationFailed, "DescribeConfigs", "topic"))
			} else if told {
				at.compaction.retentionMs, at.doubt = retentionMs, trouble{}
			}
		}
	}
}

func describedRetentionMs(entries []kmsg.DescribeConfigsResponseResourceConfig) (retentionMs int64, told bool) {
	values := map[string]string{}
	for _, e := range entries {
		if e.Value != nil {
			values[e.Name] = *e.Value
		}
	}
	if policy, told := values["cleanup.policy"]; !strings.Contains(policy, "compact") {
		return neverCompacted, told
	}
	retentionMs, err := strconv.ParseInt(values["delete.retention.ms"], 10, 64)
	return retentionMs, err == nil
}

// checkTombstones stops the copy if the response may lack a tombstone or a marker that it needs.
func (at *position) checkTombstones() trouble {
	if at.hasNoRecords() {
		at.update(func(k *progress) { k.caughtUp = at.sent })
		return trouble{}
	}
	c, m := at.compaction, at.log.Mirror().File
	if !c.missing {
		return trouble{}
	}
	k := at.seeRetention(min(c.retentionMs, configuredRetentionMs(at.log)))
	caughtUp, retentionMs := k.lastCaughtUp(m), k.tombstones.shortestMs
	if time.Since(caughtUp).Milliseconds() > retentionMs {
		return at.stopForGood("the copy was behind for longer than delete.retention.ms, which is or was %d, "+
			"and the source has compacted what it lacks, so tombstones and transaction markers may be "+
			"gone. Raise delete.retention.ms at the source if the copy needs more time", retentionMs)
	}
	// The first pass also reads what was compacted long ago, under any configuration.
	unexplained := c.cleaned && retentionMs == neverCompacted || c.expiredMs > caughtUp.UnixMilli()
	if unexplained && (k.wasComplete || m.WasComplete) {
		return at.stopForGood("the source has compacted what the copy lacks, with a cleanup.policy or " +
			"delete.retention.ms that it no longer has, so tombstones and transaction markers may be gone")
	}
	return trouble{}
}
