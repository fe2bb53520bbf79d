package schemalog

import (
	"errors"
	"time"

	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/internal/parallel"
	"kaas/registry"
	"kaas/registry/state"
)

const (
	// idlePoll is the time between two rounds that nobody has asked for.
	idlePoll = 2 * time.Second
	// copyPoll replaces it on the leader of a mirrored copy, whose appends wake nobody here.
	copyPoll = 100 * time.Millisecond
	// retryFirst is the wait after the first round that fails. It doubles up to retryMax.
	retryFirst = 50 * time.Millisecond
	retryMax   = 500 * time.Millisecond
	// quietFailure is how long rounds may find no leader before that is logged.
	quietFailure = 30 * time.Second
)

// snapshot is an image, and the place in the log that it has reached. It is immutable.
type snapshot struct {
	image    *state.Image
	position position
	loaded   bool
	// from is the leader that has confirmed it last.
	from leader
}

// round is one attempt to reach the leader's end. All who ask before it begins share it.
type round struct {
	// done is closed when the other fields are set.
	done     chan struct{}
	snapshot *snapshot
	err      error
}

func newRound() *round { return &round{done: make(chan struct{})} }

// nextRound returns a round that begins after the call, whenever that is.
func (l *Log) nextRound() *round {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next
}

// startRound returns a round that begins after the call, as soon as possible.
func (l *Log) startRound() *round {
	r := l.nextRound()
	l.trigger()
	return r
}

func (l *Log) trigger() {
	parallel.Signal(l.wake)
}

// follow runs the rounds until Close.
func (l *Log) follow() {
	backoff := clock.Backoff{First: retryFirst, Max: retryMax}
	timer := time.NewTimer(idlePoll)
	defer timer.Stop()
	var watching watch
	var trouble troubleLog
	for {
		r := l.runRound()
		if l.ctx.Err() != nil {
			return
		}
		trouble.note(l, r.err)
		wait := idlePoll
		if r.err != nil {
			wait = backoff.Next()
		} else {
			backoff.Reset()
			switch from := r.snapshot.from.(type) {
			case remote:
				watching.renew(from, r.snapshot.position.end, l.trigger)
			case *local:
				if from.log.ReadOnly() {
					wait = copyPoll
				}
			}
		}
		timer.Reset(wait)
		select {
		case <-l.wake:
		case <-timer.C:
		case <-l.ctx.Done():
			return
		}
	}
}

func (l *Log) runRound() *round {
	l.mu.Lock()
	r := l.next
	l.next = newRound()
	l.mu.Unlock()
	r.err = contain.Coordinator.Run(l.o.Logger, func() (err error) {
		r.snapshot, err = l.advance()
		return err
	})
	if errors.Is(r.err, contain.ErrPanic) {
		r.err = failed(registry.ErrStorage, "%v", r.err)
	}
	if l.ctx.Err() != nil {
		r.err = errStopped
	}
	l.mu.Lock()
	l.err = r.err
	l.mu.Unlock()
	close(r.done)
	return r
}

// advance reads up to the leader's end, and publishes the image. After an error the old one stays.
func (l *Log) advance() (*snapshot, error) {
	topic, err := l.findTopic()
	if err != nil {
		return nil, err
	}
	from, err := l.leaderOf(topic)
	if err != nil {
		return nil, err
	}
	before := l.current.Load()
	r := reader{image: before.image, position: before.position}
	for done := false; !done; {
		c, err := from.fetch(l.ctx, r.position)
		if err != nil {
			return nil, err
		}
		if c.end == 0 && before.position.end > 0 {
			return nil, errReplaced
		}
		if done, err = r.read(&c); err != nil {
			return nil, err
		}
	}
	s := &snapshot{image: r.result(), position: r.position, loaded: true, from: from}
	if p, ok := from.(*local); ok {
		p.markImage(s)
	}
	l.current.Store(s)
	r.report(l.o.Logger, before)
	// The image is published first, so that known schemas are served from a topic that is refused.
	return s, l.checkShape(topic)
}

// troubleLog logs each cause once, and not the short absence of a leader.
type troubleLog struct {
	since  time.Time
	logged string
}

func (t *troubleLog) note(l *Log, err error) {
	if err == nil {
		if t.logged != "" {
			l.o.Logger.Info("the schema registry works again")
		}
		*t = troubleLog{}
		return
	}
	if t.since.IsZero() {
		t.since = time.Now()
	}
	if errors.Is(err, registry.ErrNoLeader) && (t.logged != "" || time.Since(t.since) < quietFailure) {
		return
	}
	if text := err.Error(); text != t.logged {
		t.logged = text
		l.o.Logger.Warn("the schema registry serves only the schemas that it knows by id", "error", err)
	}
}
