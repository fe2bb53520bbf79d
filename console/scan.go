package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"kaas/console/records"
	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/internal/contain"
)

// Browsing messages in the console. A page has at most consoleRows messages.
const (
	// consoleScanWait is how long a page of messages waits for its turn, and consoleScanTime how long it then
	// reads. A step of a search takes consoleSearchTime.
	consoleScanWait   = 700 * time.Millisecond
	consoleScanTime   = time.Second
	consoleSearchTime = 300 * time.Millisecond
	// consoleSchemaWait is how long a page waits for the schema registry. Downloads go on afterwards.
	consoleSchemaWait = 800 * time.Millisecond
	// consoleSearchSlice is how long a search works before it rests consoleSearchRests times as long. It
	// looks at the clock after each read of the log and after consoleSearchRecords records.
	consoleSearchSlice   = 250 * time.Microsecond
	consoleSearchRests   = 3
	consoleSearchRecords = 32
	// consoleDecodeBytes is the largest key or value that is decoded, or that a filter parses.
	consoleDecodeBytes = 1 << 20
	// consoleScanBytes bounds what is read for one page, and what one batch decompresses to.
	consoleScanBytes = 64 << 20
)

// scan reads one page of messages from the partitions of this broker, merged by time. It reads as a
// read_committed consumer does.
//
// A scan stops at its deadline or at consoleScanBytes, but never before it has got past one
// record. A search is a series of scans that the browser asks for, so it ends when the page is closed.
type scan struct {
	ctx   context.Context
	topic string
	messageQuery
	page messagePage

	decoder records.Decoder
	// decoding ends before ctx, so that a registry that hangs leaves time to show the records raw.
	decoding context.Context
	matcher  *records.Matcher // nil without a search
	// settings are the topic's, until the first record has made a marker of them. That may be nil.
	settings map[string]string
	marker   *records.Marker

	deadline, rested    time.Time
	overslept           time.Duration // timers are coarser than the slices
	records, spentBytes int
	buffer              []byte
	streaming           bool // see addBatch

	// batchBytes is that of memory. keptBytes is the size of the messages that were found.
	batchBytes, keptBytes int
	held                  budget.Holding
}

func (c *Console) readMessages(ctx context.Context, caller Caller, topic string, q messageQuery) (_ *messagePage, err error) {
	if !c.Config.HTTPConsoleMessagesEnable {
		return nil, errMessagesOff
	}
	s := &scan{ctx: ctx, topic: topic, messageQuery: q}
	if s.decoder, err = c.decoderFor(caller); err != nil {
		return nil, err
	}
	s.batchBytes, s.held = c.memory.batchBytes, c.memory.scans.Hold()
	turns, duration := c.reads, cmp.Or(c.ScanTime, consoleScanTime)
	if !q.Search.IsEmpty() {
		if s.matcher, err = records.CompileQuery(q.Search, c.memory.decodeBytes); err != nil {
			return nil, err
		}
		turns, duration = c.searches, consoleSearchTime
	}
	waiting, stopWaiting := context.WithTimeout(ctx, consoleScanWait)
	defer stopWaiting()
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
	case <-waiting.Done():
		return nil, errBusy
	}
	if err := c.memory.await(waiting, &s.held, scanHeapBytes); err != nil {
		return nil, err
	}
	defer s.held.Release()
	contain.Point("console.scan", topic)
	if s.decoder.Registry != nil {
		s.settings = c.topicSettings(topic)
	}
	s.rested = time.Now()
	s.deadline = s.rested.Add(duration)
	var cancel context.CancelFunc
	s.decoding, cancel = context.WithTimeout(ctx, consoleSchemaWait)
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
	var merger records.Merger[message]
	sources := make([]*records.MergeSource[message], len(readers))
	for i, r := range readers {
		if sources[i] = merger.Add(); r.done() {
			merger.Finish(sources[i])
		}
	}
	for progressed := false; len(s.page.Messages) < consoleRows; progressed = true {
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
			s.keptBytes += found[i].sizeBytes()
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

// countMemory follows each change of the buffer.
func (s *scan) countMemory() { s.held.Set(int64(max(cap(s.buffer)+s.keptBytes, scanHeapBytes))) }

func (s *scan) spent() bool {
	return s.spentBytes >= consoleScanBytes || s.keptBytes >= s.batchBytes || time.Now().After(s.deadline)
}

// rest keeps a search to a part of one processor, in slices so short that a Produce request hardly waits for one.
func (s *scan) rest() {
	if s.matcher == nil {
		return
	}
	if worked := time.Since(s.rested); worked >= consoleSearchSlice {
		began, due := time.Now(), consoleSearchRests*worked-s.overslept
		clock.Sleep(s.ctx, min(due, time.Until(s.deadline)))
		s.rested = time.Now()
		s.overslept = min(max(s.rested.Sub(began)-due, 0), consoleSearchRests*consoleSearchSlice)
	}
}

// check marks and decodes a record, and reports whether it belongs on the page. A search cannot go on without the registry.
func (s *scan) check(r *records.Record) (found bool, _ error) {
	s.mark(r)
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
	if s.records%consoleSearchRecords == 0 && !s.streaming {
		s.rest()
	}
	return found, nil
}
