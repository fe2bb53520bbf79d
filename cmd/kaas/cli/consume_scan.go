package cli

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/codec/batch"
	"kaas/console/records"
	"kaas/internal/limits"
)

// message is a record to print.
type message struct {
	records.Record
	deliveryCount int32
	logAppendTime bool
}

// read reuses the message's list of headers.
func (m *message) read(r *kgo.Record) {
	m.Record = records.Record{
		Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, TimestampMs: r.Timestamp.UnixMilli(),
		Key: records.Field{Raw: r.Key}, Value: records.Field{Raw: r.Value}, Headers: m.Headers[:0],
	}
	m.logAppendTime = r.Attrs.TimestampType() == 1
	for _, h := range r.Headers {
		m.Headers = append(m.Headers, batch.Header{Key: []byte(h.Key), Value: h.Value})
	}
}

func (m *message) place() string { return place(m.Topic, m.Partition, m.Offset) }

// scanner decodes and searches records, and counts them.
type scanner struct {
	decoder records.Decoder
	current message
	// search is nil if nothing is decoded or marked.
	search *registrySearch
	// neededRegistry is set at the first record that seems to have a schema.
	neededRegistry bool
	marks          marks

	records                          int64
	undecoded, unanswered, unchecked tally
	// explained counts the notices about records that are shown raw, and invalid the marked records
	// in plain output.
	explained, invalid int64
}

// tally counts the records with one kind of problem.
type tally struct {
	count int64
	first string
}

func (t *tally) add(m *message, problem error) {
	if t.count++; t.count == 1 {
		t.first = fmt.Sprintf("%s: %v", m.place(), problem)
	}
}

func (c *consumer) prepareScan(ctx context.Context) error {
	c.shown, c.scan.decoder.MaxBytes = c.session.newProgress(c.session.Out), limits.ClientDecodeBytes
	if c.matcher != nil {
		c.shown = c.session.newProgress(nil) // a search may print nothing for long
	}
	if !c.wantsMarks() {
		return nil
	}
	c.scan.search = c.session.searchRegistry(ctx)
	if !c.session.namesRegistry() {
		return nil
	}
	c.scan.decoder.Registry = c.scan.search.registry
	return c.scan.search.err
}

// findRegistry waits for the brokers' registry at the first record that has or seems to have a schema.
func (c *consumer) findRegistry(ctx context.Context, m *message) (err error) {
	s := &c.scan
	if s.neededRegistry || s.decoder.Registry != nil || !m.HasValidPart() && s.decoder.Undecoded(&m.Record) == nil {
		return nil
	}
	s.neededRegistry = true
	if s.search.wait(ctx) == nil && s.search.registry == nil && time.Since(s.search.began) > marksRefresh {
		s.search = c.session.searchRegistry(ctx) // the brokers may have got one since
	}
	s.decoder.Registry, err = c.session.neededRegistry(ctx, s.search)
	return cmp.Or(ctx.Err(), err)
}

// examine returns the message if it is to be printed. That is valid until the next call.
func (c *consumer) examine(ctx context.Context, r *kgo.Record) (*message, error) {
	if r.Attrs.IsControl() {
		return nil, nil
	}
	s, m := &c.scan, &c.scan.current
	m.read(r)
	if err := c.mark(ctx, m); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	if c.Search.Invalid && m.Invalid() == nil {
		s.records++
		return nil, nil
	}
	// Only these conditions can miss a record that is not decoded.
	searchesText := c.matcher != nil && c.Search != records.Query{Invalid: true, IgnoreCase: c.Search.IgnoreCase}
	if !c.NoDecode {
		if err := c.findRegistry(ctx, m); err != nil {
			return nil, err
		}
		// A search without the schemas would miss records, and a group would pass them for good.
		if err := s.decoder.Decode(ctx, &m.Record); err != nil && (searchesText || ctx.Err() != nil) {
			return nil, cmp.Or(ctx.Err(), fmt.Errorf("%s: %w; --no-decode searches the raw bytes", m.place(), err))
		}
	}
	s.records++
	problem := m.Problem()
	if searchesText && !c.NoDecode {
		problem = s.decoder.Undecoded(&m.Record)
	}
	switch unchecked := m.Unchecked(); {
	case problem != nil && (searchesText || m.Invalid() == nil):
		s.undecoded.add(m, problem)
	case unchecked != nil:
		s.unchecked.add(m, unchecked)
	}
	if c.matcher == nil {
		return m, nil
	}
	found, err := c.matcher.Match(ctx, &m.Record)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		s.unanswered.add(m, err)
	case found:
		return m, nil
	}
	return nil, nil
}

func (c *consumer) scannedEnough() bool { return c.MaxScanned > 0 && c.scan.records >= c.MaxScanned }

func (c *consumer) showProgress(behind places) {
	if c.matcher == nil {
		c.shown.update("%d records", c.printed)
		return
	}
	var left, all int64
	for at, first := range c.first {
		all += c.ends[at] - first
	}
	for at, next := range behind {
		left += c.ends[at] - max(next, c.first[at])
	}
	if left == 0 || left > all {
		c.shown.update("found %d in %d records", c.printed, c.scan.records)
	} else {
		c.shown.update("found %d in %d records, %d %% searched", c.printed, c.scan.records, 100-(100*left+all-1)/all)
	}
}

// summarizeScan says what the output does not show.
func (c *consumer) summarizeScan() {
	s, notice := &c.scan, c.session.notice
	if s.undecoded.count > 0 && c.matcher != nil || s.undecoded.count > s.explained && !c.session.JSON && !c.Raw {
		notice("%d records could not be decoded; the first is in %s", s.undecoded.count, s.undecoded.first)
	}
	if s.invalid > explainedRecords {
		notice("%d of the printed records are invalid; --invalid -o json prints each with its reason", s.invalid)
	}
	if s.unchecked.count > 0 {
		notice("%d records could not be checked against their subject; the first is in %s", s.unchecked.count, s.unchecked.first)
	}
	if s.unanswered.count > 0 {
		notice("the filter failed on %d of %d records, which are left out; the first is in %s", s.unanswered.count, s.records, s.unanswered.first)
		if s.decoder.Registry == nil && s.unanswered.count == s.records {
			notice("if the records are Avro or Protobuf, set schema.registry.url")
		}
	}
	if _, done := c.unfinished(); c.scannedEnough() && !(done && c.Exit) {
		notice("stopped at --max-scanned, after %d records", s.records)
	} else if c.matcher != nil && isTerminal(c.session.Err) {
		notice("found %d in %d records", c.printed, s.records)
	}
}
