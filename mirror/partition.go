package mirror

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/clock"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/mirror/report"
)

// retryBackoff spaces the fetches of a partition that fails.
var retryBackoff = clock.Backoff{First: 100 * time.Millisecond, Max: 5 * time.Second}

// trouble is why a partition copies nothing. The zero value is none.
type trouble struct {
	state  report.State
	reason string
}

func waiting(format string, values ...any) trouble {
	return trouble{report.Waiting, fmt.Sprintf(format, values...)}
}

func stopped(format string, values ...any) trouble {
	return trouble{report.Stopped, fmt.Sprintf(format, values...)}
}

// partition is what is known of a mirrored partition beside its log. The position of the copy is
// not here: it is the log's end.
type partition struct {
	log    *logstore.Partition
	logger *slog.Logger
	since  time.Time

	promote atomic.Bool             // the topic has mirror.state=promoted
	planned atomic.Bool             // and the copy was complete then
	gone    atomic.Bool             // this broker no longer leads it
	halted  atomic.Pointer[trouble] // see halt

	// work is held while the log is changed.
	work sync.Mutex

	mu sync.Mutex
	// +checklocks:mu
	known progress
}

// progress is the changing part of a partition.
type progress struct {
	// Each of these is set and cleared by one goroutine: the watcher of the source's metadata, a
	// fetcher, and the local one.
	routing, fetching, local trouble

	// unreachable says that fetching is about the source's broker, not about the partition.
	unreachable bool
	// throttled says that the source has responded, although its quota may have let no fetch through.
	throttled bool
	// topicWasGone says that the source's metadata has lacked a topic that has no id.
	topicWasGone bool
	// steady says that the partition has had a reachable leader ever since its last good response.
	steady bool

	failures int
	retryAt  time.Time
	// checkedOn is the connection on which the copy's last batch was compared with the source's.
	checkedOn connection

	// openTransactions is from the last pass of Copier.maintain.
	openTransactions int

	// The copy's log start follows deletedTo. That is below sourceStart if the source has lost the
	// records between them. kept describes a loss whose records the copy has.
	start     *knownStart
	deletedTo int64
	kept      string

	sourceStart int64
	sourceEnd   int64 // -1: not known
	contact     time.Time

	// caughtUp is a time at which the source had nothing that the copy lacks now. A copy that is
	// always a little behind never has the source's present end, so an earlier one is kept in
	// goalEnd, and its time goalAt counts once the copy has passed it.
	caughtUp time.Time
	goalEnd  int64
	goalAt   time.Time
	// wasComplete says that caughtUp has been set in one of these ways.
	wasComplete bool
	tombstones  tombstoneRetention
}

func newPartition(log *logstore.Partition, logger *slog.Logger) *partition {
	return &partition{
		log:    log,
		logger: logger.With("topic", log.Topic, "partition", log.ID),
		since:  time.Now(),
		known:  progress{sourceEnd: -1, checkedOn: -1, tombstones: newTombstoneRetention(log)},
	}
}

func (p *partition) progress() progress {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.known
}

func (p *partition) update(change func(*progress)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.known)
}

// copying reports whether batches may be appended.
func (p *partition) copying() bool {
	m := p.log.Mirror().File
	return m.Following() && m.Stopped == "" && !p.promote.Load() && !p.gone.Load() && p.halted.Load() == nil
}

// setRouting notes what the source's metadata says against a copy.
func (p *partition) setRouting(t trouble) {
	p.update(func(k *progress) {
		p.logChange(k.routing, t)
		k.routing, k.steady = t, k.steady && t.state != report.Waiting
		if t != (trouble{}) {
			k.checkedOn = -1
		}
	})
}

// fetchFailed notes an error and delays the next fetch.
func (p *partition) fetchFailed(t trouble) {
	p.update(func(k *progress) {
		p.logChange(k.fetching, t)
		k.fetching, k.unreachable = t, false
		k.checkedOn = -1 // a source that is a mirror may have begun its own copy again, with the same id
		k.retryAt = time.Now().Add(retryBackoff.Delay(k.failures))
		k.failures++
	})
}

func (p *partition) logChange(before, now trouble) {
	if now != before && now.state == report.Stopped {
		p.logger.Error("mirroring of a partition has stopped", "reason", now.reason)
	}
}

// stopForGood is for what cannot be seen again later, or could then be overlooked. Caller: work.
func (p *partition) stopForGood(format string, values ...any) trouble {
	t := stopped("%s; %s. Deleting it destroys the records that the source no longer has",
		fmt.Sprintf(format, values...), checkpoint.StoppedCopyAdvice)
	if err := p.log.Mirrored().StopFollowing(t.reason); err != nil {
		p.logger.Error("cannot record that mirroring has stopped; retrying", "error", err)
	}
	return t
}

// fetched notes a good response to a request that was sent at the given time.
func (p *partition) fetched(sent time.Time, sourceEnd int64) {
	p.log.NoteSourceEnd(sourceEnd)
	end := p.log.LogEndOffset()
	p.update(func(k *progress) {
		k.fetching, k.failures, k.steady = trouble{}, 0, true
		k.contact = time.Now()
		k.sourceEnd = sourceEnd
		if !k.goalAt.IsZero() && end >= k.goalEnd {
			k.caughtUp, k.goalAt, k.wasComplete = k.goalAt, time.Time{}, true
		}
		if end >= sourceEnd {
			k.caughtUp, k.goalAt, k.wasComplete = sent, time.Time{}, true
		} else if k.goalAt.IsZero() {
			k.goalEnd, k.goalAt = sourceEnd, sent
		}
	})
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func (p *partition) status(now time.Time, hasSource bool) report.Partition {
	m, k := p.log.Mirror().File, p.progress()
	t := p.state(m, &k, hasSource)
	s := report.Partition{
		Topic: p.log.Topic, Index: p.log.ID, State: t.state, Reason: t.reason,
		End: p.log.HighWatermark(), SourceEnd: k.sourceEnd, ContactAgeMs: ageMs(now, k.contact),
	}
	if t.state != report.Promoted {
		s.BehindMs = ageMs(now, later(k.caughtUp, p.since))
	}
	if m == nil {
		return s
	}
	s.SourceTopicID, s.SkippedOffsets, s.PromotedAt = m.SourceTopicID, m.SkippedOffsets, m.PromotedAt
	s.SourceCluster = m.SourceCluster
	for _, aborted := range m.Aborted {
		s.Aborted = append(s.Aborted, report.Transaction(aborted))
	}
	// The count needs the log's lock, which a blocked disk can hold, so it is one from before.
	if t.state != report.Promoted && p.log.LastStableOffset() < s.End {
		s.OpenTransactions = max(k.openTransactions, 1)
	}
	return s
}

func (p *partition) state(m *checkpoint.Mirror, k *progress, hasSource bool) trouble {
	switch {
	case !p.log.ReadOnly():
		return trouble{state: report.Promoted}
	case p.promote.Load() || m != nil && !m.Following():
		return trouble{report.Promoting, k.local.reason}
	case m != nil && m.Stopped != "":
		return stopped("%s", m.Stopped)
	case p.halted.Load() != nil:
		return *p.halted.Load()
	case m == nil && p.log.LogEndOffset() > 0:
		return stopped("it has records that were not copied from the source, or has lost its file %s; "+
			"if they are its own, remove mirror.state from the topic, and otherwise %s",
			checkpoint.MirrorName, checkpoint.StoppedCopyAdvice)
	case !hasSource:
		return stopped("mirror.source.config is not set; set it, or make the topic writable with " +
			"kaas mirror promote --force")
	}
	if err := p.log.Err(); err != nil {
		return waiting("%v", err)
	}
	for _, t := range []trouble{k.routing, k.fetching, k.local} {
		if t != (trouble{}) {
			return t
		}
	}
	if k.contact.IsZero() && !k.throttled {
		return waiting(notAsked)
	}
	return trouble{report.Following, k.kept}
}

// ageMs is -1 for the zero time.
func ageMs(now, then time.Time) int64 {
	if then.IsZero() {
		return -1
	}
	return max(now.Sub(then).Milliseconds(), 0)
}
