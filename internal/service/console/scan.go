package console

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kaas/internal/base/limits"
	"kaas/internal/message/merge"
	"kaas/internal/message/record"
	"kaas/internal/message/search"
)

// scan reads one page of messages from the partitions of this broker, merged by time. It reads as a
// read_committed consumer does.
//
// A scan stops at its deadline or at limits.ConsoleScanBytes, but never before it has got past one
// record. A search is a series of scans that the browser asks for, so it ends when the page is closed.
type scan struct {
	ctx   context.Context
	topic string
	messageQuery
	page messagePage

	decoder record.Decoder
	// decoding ends before ctx, so that a registry that hangs leaves time to show the records raw.
	decoding context.Context
	matcher  *search.Matcher // nil without a search

	deadline, rested    time.Time
	overslept           time.Duration // timers are coarser than the slices
	records, spentBytes int
	buffer              []byte
}

func (c *Console) readMessages(ctx context.Context, topic string, q messageQuery) (_ *messagePage, err error) {
	if !c.Config.HTTPConsoleMessagesEnable {
		return nil, errMessagesOff
	}
	s := &scan{ctx: ctx, topic: topic, messageQuery: q, decoder: record.Decoder{Registry: c.Registry, MaxBytes: limits.ConsoleDecodeBytes}}
	turns, duration := c.reads, limits.ConsoleScanTime
	if !q.Search.IsEmpty() {
		if s.matcher, err = search.Compile(q.Search, limits.ConsoleDecodeBytes); err != nil {
			return nil, err
		}
		turns, duration = c.searches, limits.ConsoleSearchTime
	}
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
	case <-time.After(limits.ConsoleScanWait):
		return nil, errBusy
	}
	s.rested = time.Now()
	s.deadline = s.rested.Add(duration)
	var cancel context.CancelFunc
	s.decoding, cancel = context.WithTimeout(ctx, limits.ConsoleSchemaWait)
	defer cancel()
	s.page.Spans = append([]span{}, q.Spans...)
	readers := make([]*partitionReader, len(q.Spans))
	for i := range readers {
		readers[i] = s.open(c.Store.Get(topic, q.Spans[i].Partition), &s.page.Spans[i])
	}
	s.merge(readers)
	return &s.page, nil
}

func (s *scan) merge(readers []*partitionReader) {
	var merger merge.Merger[message]
	sources := make([]*merge.Source[message], len(readers))
	for i, r := range readers {
		if sources[i] = merger.Add(); r.done() {
			merger.Finish(sources[i])
		}
	}
	for progressed := false; len(s.page.Messages) < limits.ConsoleRows; progressed = true {
		if m, ok := merger.Next(); ok {
			s.page.Messages = append(s.page.Messages, m)
			continue
		}
		source := merger.Waiting()
		if source == nil {
			break
		}
		if progressed && s.spent() { // what has been found is shown, although an unread partition may have earlier messages
			s.page.Short = true
			merger.Finish(source)
			continue
		}
		r := readers[source.ID]
		found := r.read()
		for i := range found {
			merger.Push(source, s.order(found[i].TimestampMs), found[i])
		}
		if r.done() {
			merger.Finish(source)
		} else if r.hasTime {
			merger.Advance(source, s.order(r.timestampMs))
		}
		s.rest()
	}
	for i, source := range sources {
		if source.Len() > 0 {
			readers[i].putBack(source.At(0), s.Backward)
		}
	}
}

func (s *scan) spent() bool {
	return s.spentBytes >= limits.ConsoleScanBytes || time.Now().After(s.deadline)
}

// rest keeps a search to a part of one processor, in slices so short that a Produce request hardly waits for one.
func (s *scan) rest() {
	if s.matcher == nil {
		return
	}
	if worked := time.Since(s.rested); worked >= limits.ConsoleSearchSlice {
		began, due := time.Now(), limits.ConsoleSearchRests*worked-s.overslept
		select {
		case <-time.After(min(due, time.Until(s.deadline))):
		case <-s.ctx.Done():
		}
		s.rested = time.Now()
		s.overslept = min(max(s.rested.Sub(began)-due, 0), limits.ConsoleSearchRests*limits.ConsoleSearchSlice)
	}
}

// check decodes a record and reports whether it belongs on the page. A search cannot go on without the registry.
func (s *scan) check(r *record.Record) (found bool, _ error) {
	if unavailable := s.decoder.Decode(s.decoding, r); unavailable != nil {
		if s.page.RegistryProblem = unavailable.Error(); s.matcher != nil {
			return false, errors.New("its records cannot be searched without the schema registry")
		}
	}
	if s.records++; s.matcher == nil {
		return true, nil
	}
	found, err := s.matcher.Match(s.ctx, r)
	if err != nil {
		if s.page.Undecided++; s.page.UndecidedWhy == "" {
			s.page.UndecidedWhy = fmt.Sprintf("offset %d of partition %d: %v", r.Offset, r.Partition, err)
		}
	}
	if s.records%limits.ConsoleSearchRecords == 0 {
		s.rest()
	}
	return found, nil
}
