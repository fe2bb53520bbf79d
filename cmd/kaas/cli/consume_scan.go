package cli

import (
	"cmp"
	"context"
	"fmt"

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
	// askedBrokers is set once the brokers have been asked for a registry of their own.
	askedBrokers bool

	records               int64
	undecoded, unanswered tally
	// explained counts the notices about single records.
	explained int64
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

func (c *consumer) prepareScan() (err error) {
	c.shown, c.scan.decoder.MaxBytes = c.session.newProgress(c.session.Out), limits.ClientDecodeBytes
	if c.matcher != nil {
		c.shown = c.session.newProgress(nil) // a search may print nothing for long
	}
	if !c.NoDecode {
		c.scan.decoder.Registry, err = c.session.configuredRegistry()
	}
	return err
}

// findRegistry asks the brokers at the first record that seems to have a schema. So other records
// cost no request.
func (c *consumer) findRegistry(ctx context.Context, m *message) (err error) {
	s := &c.scan
	if s.askedBrokers || s.decoder.Registry != nil || s.decoder.Undecoded(&m.Record) == nil {
		return nil
	}
	s.askedBrokers = true
	s.decoder.Registry, err = c.session.anyRegistry(ctx)
	return cmp.Or(ctx.Err(), err)
}

// examine returns the message if it is to be printed. That is valid until the next call.
func (c *consumer) examine(ctx context.Context, r *kgo.Record) (*message, error) {
	if r.Attrs.IsControl() {
		return nil, nil
	}
	s, m := &c.scan, &c.scan.current
	if m.read(r); !c.NoDecode {
		if err := c.findRegistry(ctx, m); err != nil {
			return nil, err
		}
		// A search without the schemas would miss records, and a group would pass them for good.
		if err := s.decoder.Decode(ctx, &m.Record); err != nil && (c.matcher != nil || ctx.Err() != nil) {
			return nil, cmp.Or(ctx.Err(), fmt.Errorf("%s: %w; --no-decode searches the raw bytes", m.place(), err))
		}
	}
	s.records++
	problem := m.Problem()
	if c.matcher != nil && !c.NoDecode {
		problem = s.decoder.Undecoded(&m.Record)
	}
	if problem != nil {
		s.undecoded.add(m, problem)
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
