package cli

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"kaas/console/records"
	"kaas/internal/limits"
)

// Whether a topic has a subject is asked in the background, so that a topic without one is read as
// fast as ever. A topic's first record waits for the answer. Later answers replace it without a wait.

const (
	// marksRefresh is the age of an answer at which the next record causes a new question.
	marksRefresh = 30 * time.Second
	// marksQuestions is the number of topics that are asked about at once.
	marksQuestions = 8
)

// topicMarks has what is known about the subjects of one topic.
type topicMarks struct {
	topic string
	// answered is closed after the first answer. failure is then why that is incomplete.
	answered chan struct{}
	failure  error
	// marker is nil for a topic without a subject.
	marker atomic.Pointer[records.Marker]
	stale  atomic.Bool
	// awaited belongs to the goroutine that reads records.
	awaited bool
}

// marks belongs to the goroutine that reads records.
type marks struct {
	byTopic map[string]*topicMarks
	current *topicMarks
	turns   chan struct{}
	// impatient is set once an answer was late, so that many topics do not add up their waits.
	impatient bool
}

func (c *consumer) wantsMarks() bool { return !c.NoDecode || c.Search.Invalid }

// prepareMarks asks about the topics that have records to read. For --invalid, it needs an answer for all.
func (c *consumer) prepareMarks(ctx context.Context) error {
	if c.Search.Invalid {
		return c.requireSubjects(ctx)
	}
	for at, first := range c.first {
		if c.wantsMarks() && first < c.ends[at] {
			c.marksOf(ctx, at.topic)
		}
	}
	return nil
}

// requireSubjects lets a pattern match topics without a subject, if any topic has one.
func (c *consumer) requireSubjects(ctx context.Context) error {
	search := c.scan.search
	if err := search.wait(ctx); err != nil {
		return fmt.Errorf("--invalid needs the schema registry: %w", err)
	}
	if search.registry == nil {
		return fmt.Errorf("--invalid needs the schema registry: %w", errNoRegistry)
	}
	for _, topic := range c.Topics {
		c.marksOf(ctx, topic)
	}
	var without []string
	for _, topic := range c.Topics {
		marker, err := c.markerOf(ctx, topic)
		if err != nil {
			return err
		}
		if marker != nil {
			continue
		}
		without = append(without, topic)
		if c.pattern == nil || !c.pattern.MatchString(topic) || len(without) == len(c.Topics) {
			return fmt.Errorf("--invalid has nothing to check in topic %s: the registry has no subject "+
				"%[1]s-key or %[1]s-value, and schema validation is off", topic)
		}
	}
	return nil
}

// marksOf does not wait.
func (c *consumer) marksOf(ctx context.Context, topic string) *topicMarks {
	m := &c.scan.marks
	if m.byTopic == nil {
		m.byTopic, m.turns = map[string]*topicMarks{}, make(chan struct{}, marksQuestions)
	}
	t := m.byTopic[topic]
	if t == nil {
		t = &topicMarks{topic: topic, answered: make(chan struct{})}
		m.byTopic[topic] = t
		search := c.scan.search
		go func() {
			defer close(t.answered)
			t.failure = c.askSubjects(ctx, search, t)
		}()
	}
	return t
}

// askSubjects runs in the background. After a failure, it keeps what was known.
func (c *consumer) askSubjects(ctx context.Context, search *registrySearch, t *topicMarks) error {
	defer time.AfterFunc(marksRefresh, func() { t.stale.Store(true) })
	if err := search.wait(ctx); err != nil || search.registry == nil {
		return err
	}
	select {
	case c.scan.marks.turns <- struct{}{}:
		defer func() { <-c.scan.marks.turns }()
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, c.session.Timeout)
	defer cancel()
	settings := c.session.topicSettings(ctx, t.topic)
	marker, err := records.Decoder{Registry: search.registry}.NewMarker(ctx, t.topic, settings)
	if err == nil || t.marker.Load() == nil {
		t.marker.Store(marker)
	}
	return err
}

// markerOf may return nil. Only --invalid makes an error of a missing answer.
func (c *consumer) markerOf(ctx context.Context, topic string) (*records.Marker, error) {
	m := &c.scan.marks
	if m.current == nil || m.current.topic != topic {
		m.current = c.marksOf(ctx, topic)
	}
	t := m.current
	if !t.awaited {
		t.awaited = true
		if err := c.awaitSubjects(ctx, t); err != nil {
			return nil, err
		}
	}
	if t.stale.Load() {
		t.stale.Store(false)
		search := c.scan.search
		go func() { _ = c.askSubjects(ctx, search, t) }() // the next record asks again later
	}
	return t.marker.Load(), nil
}

func (c *consumer) awaitSubjects(ctx context.Context, t *topicMarks) error {
	m := &c.scan.marks
	var late <-chan time.Time
	switch {
	case c.Search.Invalid:
	case m.impatient:
		return nil
	default:
		late = time.After(limits.ClientSubjectTimeout)
	}
	select {
	case <-t.answered:
		if c.Search.Invalid && t.failure != nil {
			return fmt.Errorf("--invalid cannot check topic %s: %w", t.topic, t.failure)
		}
	case <-late:
		m.impatient = true
	case <-ctx.Done():
	}
	return ctx.Err()
}

// mark sets the verdicts of a record. A search for invalid records would miss one without a verdict.
func (c *consumer) mark(ctx context.Context, m *message) error {
	if !c.wantsMarks() {
		return nil
	}
	marker, err := c.markerOf(ctx, m.Topic)
	if marker == nil {
		return err
	}
	marker.Mark(ctx, &m.Record)
	if err := m.Unchecked(); err != nil && c.Search.Invalid && m.Invalid() == nil {
		return fmt.Errorf("--invalid cannot check %s: %w", m.place(), err)
	}
	return nil
}
