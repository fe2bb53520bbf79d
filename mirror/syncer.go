package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/mirror/report"
)

// maxMessages bounds the problems, and the warnings, in a report.
const maxMessages = 100

// syncer copies topics, their configuration and group offsets, while this broker is in charge.
// Each round compares the two clusters afresh, so another broker can take over at any time.
type syncer struct {
	*Copier
	source  *source
	catalog *catalog
	// settings and offsets are what the last round saw at the source. Only a change between two
	// rounds removes a setting or lowers an offset whose author is not known.
	settings map[string]map[string]string
	offsets  map[string]map[topicPartition]committed
}

// syncResult is what the last round has left for the report. Its lists are immutable.
type syncResult struct {
	report.Sync
	groupsCopied time.Time // when the last round began that copied all group offsets
}

// round is what one round has found.
type round struct {
	source sourceMetadata
	// partitions has the mirrored ones of all brokers, and topics the same by topic.
	partitions map[topicPartition]*report.Partition
	topics     map[string][]*report.Partition
	refused    bool  // a broker must not begin to mirror
	reportErr  error // a broker's partitions are not known
	result     report.Sync
	held       budget.Holding // for the source's offsets
}

func newSyncer(c *Copier, s *source) *syncer {
	return &syncer{Copier: c, source: s, catalog: newCatalog(c, s)}
}

func (s *syncer) run(ctx context.Context) {
	defer s.catalog.dropList()
	s.upstream.Store(nil) // the client file may name another source now
	for {
		if s.o.InCharge() {
			s.sync(ctx)
		} else {
			s.settings, s.offsets = nil, nil
			s.publish(func(r *syncResult) { *r = syncResult{} })
			s.listed.Store(nil)
			s.catalog.dropList()
			s.traceLocalTopics(ctx)
		}
		if !clock.Sleep(ctx, s.syncInterval) {
			return
		}
	}
}

func (s *syncer) sync(ctx context.Context) {
	began := time.Now()
	metadata, err := s.noteResponse(s.catalog.beginRound(ctx))
	if errors.Is(err, errResponseTooLarge) { // the watcher asks for fewer topics, and does not notice
		s.publish(func(last *syncResult) {
			now := last.Sync
			now.GroupsProblem = "cannot list the source's topics: " + err.Error()
			s.logNew(&last.Sync, &now)
			last.Sync = now
		})
	}
	if err != nil { // the watcher reports it, and the age of the group offsets grows
		s.o.Logger.Debug("cannot list the source's topics", "error", err)
		s.markOffsetsWithoutSource(ctx)
		return
	}
	contain.Point("mirror.sync", s.source.address)
	r := &round{source: metadata, held: budget.NewAllowance(s.o.Memory.Mirroring, budget.MirrorGroups).Hold()}
	defer r.held.Release()
	s.collectReports(ctx, r)
	s.copyTopics(ctx, r)
	if err := s.copyGroups(ctx, r); err != nil {
		r.result.GroupsProblem = err.Error()
	}
	if ctx.Err() != nil {
		return
	}
	r.result.Problems, r.result.Warnings = bounded(r.result.Problems), bounded(r.result.Warnings)
	s.publish(func(last *syncResult) {
		s.logNew(&last.Sync, &r.result)
		if r.result.GroupsProblem == "" {
			last.groupsCopied = began
		} else {
			r.result.GroupsAhead = last.GroupsAhead // this round may have missed some
		}
		last.Sync = r.result
	})
}

// noteResponse passes the result of a request on, and notes whether the source responds.
func (s *syncer) noteResponse(metadata sourceMetadata, err error) (sourceMetadata, error) {
	if err != nil {
		s.responsive.Store(nil)
	} else {
		s.responsive.Store(s.source)
	}
	return metadata, err
}

func (c *Copier) publish(change func(*syncResult)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.synced)
}

func (s *syncer) logNew(before, now *report.Sync) {
	for _, problem := range now.Problems {
		if !slices.Contains(before.Problems, problem) {
			s.o.Logger.Warn("something of the source is not mirrored", "problem", problem)
		}
	}
	if now.GroupsProblem != "" && before.GroupsProblem == "" {
		s.o.Logger.Warn("not all group offsets of the source are copied; retrying", "problem", now.GroupsProblem)
	}
}

// syncReport is nil unless this broker copies topics and group offsets.
func (c *Copier) syncReport(now time.Time) *report.Sync {
	if c.first == nil || !c.o.InCharge() {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.synced.Sync
	r.GroupsAgeMs = ageMs(now, c.synced.groupsCopied)
	return &r
}

func bounded(messages []string) []string {
	slices.Sort(messages)
	if more := len(messages) - maxMessages; more > 0 {
		return append(messages[:maxMessages], fmt.Sprintf("and %d more", more))
	}
	return messages
}

// problem notes why topics are not copied as they should be.
func (r *round) problem(topics []string, format string, values ...any) {
	r.result.Incomplete = append(r.result.Incomplete, topics...)
	r.result.Problems = append(r.result.Problems, fmt.Sprintf(format, values...))
}

// topicProblem is problem for one topic, whose name comes before the text.
func (r *round) topicProblem(name, format string, values ...any) {
	r.problem([]string{name}, "topic %s%s", name, fmt.Sprintf(format, values...))
}

func (r *round) warn(format string, values ...any) {
	r.result.Warnings = append(r.result.Warnings, fmt.Sprintf(format, values...))
}

// collectReports asks all brokers. Nothing is copied for a partition that none has reported.
func (s *syncer) collectReports(ctx context.Context, r *round) {
	r.partitions, r.topics = map[topicPartition]*report.Partition{}, map[string][]*report.Partition{}
	for _, broker := range s.o.Images.Load().Brokers {
		found, err := s.reportOf(ctx, broker.ID)
		if err != nil {
			r.reportErr = fmt.Errorf("cannot ask about mirrored partitions: %w", err)
			continue
		}
		r.refused = r.refused || found.Refusal != ""
		for i := range found.Partitions {
			p := &found.Partitions[i]
			r.partitions[topicPartition{p.Topic, p.Index}] = p
			r.topics[p.Topic] = append(r.topics[p.Topic], p)
		}
	}
}

func (s *syncer) reportOf(ctx context.Context, node int32) (*report.Report, error) {
	if node == s.o.Config.NodeID {
		return s.Report(), nil
	}
	response, err := report.Request(node).RequestWith(ctx, s.o.Cluster.broker(node))
	if err != nil {
		return nil, err
	}
	return report.Parse(response)
}
