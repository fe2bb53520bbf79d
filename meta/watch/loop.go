package watch

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"reflect"
	"sync"
	"time"

	"kaas/internal/clock"
	"kaas/meta"
)

const (
	// minListInterval keeps a store whose watches end at once from being listed in a busy loop.
	minListInterval = 50 * time.Millisecond
	// listAttempts bounds the lists in a row whose revision expires before the watch starts.
	listAttempts = 3
)

// ErrStopped is returned by Submit after Stop.
var ErrStopped = errors.New("the watch loop is stopped")

// Options configure a Loop. The context that the callbacks get ends with Stop.
type Options struct {
	Store meta.ResourceStore
	// Kinds are listed in this order. Without kinds the loop never calls Store: it calls Sync once,
	// and then runs only tasks and submitted functions.
	Kinds  []meta.Kind
	Logger *slog.Logger

	// Sync gets all objects of all Kinds, at the start and after a watch has ended. An object that
	// was known before and is not among them was deleted in between.
	Sync func(ctx context.Context, objects []meta.Object)
	// Apply gets one event and those of the same kind that are ready behind it, so that it can
	// publish once for many changes. It must range over events once, to the end.
	Apply func(ctx context.Context, events iter.Seq[meta.Event])
	// MaxBatch bounds the events of one Apply. Zero means no bound.
	MaxBatch int
	// BeforeWait is optional. It is called after each piece of work, which makes it the place to
	// schedule tasks for what that work left undone.
	BeforeWait func(ctx context.Context)

	// The wait after a failed list starts at MinBackoff and doubles up to MaxBackoff.
	MinBackoff, MaxBackoff time.Duration
}

// Loop lists and watches resources for one component.
type Loop struct {
	options Options
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	submitted chan func(context.Context)
	tasks     []*Task
	taskDue   chan struct{} // capacity 1

	// listedAt is when the last list began.
	listedAt time.Time
}

// watches has one open watch for each kind.
type watches struct {
	events []<-chan meta.Event
	cancel context.CancelFunc
}

// New returns a loop that does nothing until either Start or StartInBackground is called, once.
func New(o Options) *Loop {
	o.MinBackoff = max(o.MinBackoff, minListInterval)
	o.MaxBackoff = max(o.MaxBackoff, o.MinBackoff)
	l := &Loop{options: o, submitted: make(chan func(context.Context)), taskDue: make(chan struct{}, 1)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Start returns after the first Sync. ctx bounds only that part. If the first list fails or ctx
// ends, Start returns the error and the loop is stopped.
func (l *Loop) Start(ctx context.Context) error {
	detach := context.AfterFunc(ctx, l.cancel)
	w, err := l.sync()
	if !detach() {
		err = ctx.Err()
	}
	if err != nil {
		l.cancel()
		return err
	}
	l.running.Go(func() { l.run(w) })
	return nil
}

// StartInBackground returns at once. The first list is retried like any other.
func (l *Loop) StartInBackground() {
	l.running.Go(func() { l.run(l.syncWithBackoff()) })
}

// Stop ends the watches and waits for the running callback. It may be called more than once, and on
// a loop that was never started, but not from a callback.
func (l *Loop) Stop() {
	l.cancel()
	l.running.Wait()
}

// Submit hands work to the loop's goroutine. It returns nil when the loop has taken it, and the
// work then runs to its end. The loop takes none while it is waiting for a list.
func (l *Loop) Submit(ctx context.Context, work func(ctx context.Context)) error {
	select {
	case l.submitted <- work:
		return nil
	case <-l.ctx.Done():
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l *Loop) run(w *watches) {
	defer l.stopTimers()
	for w != nil {
		l.serve(w)
		w.cancel()
		clock.Sleep(l.ctx, minListInterval-time.Since(l.listedAt))
		w = l.syncWithBackoff()
	}
}

// syncWithBackoff retries sync until it succeeds. It returns nil when the loop is stopped.
func (l *Loop) syncWithBackoff() *watches {
	backoff := clock.Backoff{First: l.options.MinBackoff, Max: l.options.MaxBackoff}
	for l.ctx.Err() == nil {
		w, err := l.sync()
		if err == nil {
			return w
		}
		if l.ctx.Err() == nil {
			wait := backoff.Next()
			l.options.Logger.Warn("cannot read resources; keeping the last known state and retrying", "retryIn", wait, "error", err)
			clock.Sleep(l.ctx, wait)
		}
	}
	return nil
}

// sync lists and watches every kind, and calls Sync only if all of that succeeded.
func (l *Loop) sync() (*watches, error) {
	l.listedAt = time.Now()
	ctx, cancel := context.WithCancel(l.ctx)
	w := &watches{cancel: cancel}
	var all []meta.Object
	for _, kind := range l.options.Kinds {
		objects, events, err := l.listAndWatch(ctx, kind)
		if err != nil {
			cancel()
			return nil, err
		}
		all, w.events = append(all, objects...), append(w.events, events)
	}
	l.options.Sync(l.ctx, all)
	return w, nil
}

func (l *Loop) listAndWatch(ctx context.Context, kind meta.Kind) ([]meta.Object, <-chan meta.Event, error) {
	for attempt := 1; ; attempt++ {
		objects, revision, err := l.options.Store.List(ctx, kind)
		if err != nil {
			return nil, nil, fmt.Errorf("list %s resources: %w", kind, err)
		}
		events, err := l.options.Store.Watch(ctx, kind, revision)
		if err == nil {
			return objects, events, nil
		}
		if !errors.Is(err, meta.ErrGone) || attempt == listAttempts {
			return nil, nil, fmt.Errorf("watch %s resources: %w", kind, err)
		}
	}
}

// serve runs callbacks until one of the watches ends or the loop is stopped.
func (l *Loop) serve(w *watches) {
	// The number of watches varies, which a select statement cannot express.
	const stopped, submitted, taskDue, firstWatch = 0, 1, 2, 3
	cases := []reflect.SelectCase{stopped: receive(l.ctx.Done()), submitted: receive(l.submitted), taskDue: receive(l.taskDue)}
	for _, events := range w.events {
		cases = append(cases, receive(events))
	}
	for l.ctx.Err() == nil {
		if l.options.BeforeWait != nil {
			l.options.BeforeWait(l.ctx)
		}
		switch chosen, value, open := reflect.Select(cases); chosen {
		case stopped:
		case submitted:
			value.Interface().(func(context.Context))(l.ctx)
		case taskDue:
			l.runDueTasks()
		default:
			if !open || !l.apply(value.Interface().(meta.Event), w.events[chosen-firstWatch]) {
				return
			}
		}
	}
}

func receive[T any](channel <-chan T) reflect.SelectCase {
	return reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(channel)}
}

// apply calls Apply with one batch and reports whether the watch is still open. Events are received
// as Apply asks for them, so those that arrive while it works join the batch.
func (l *Loop) apply(event meta.Event, more <-chan meta.Event) (open bool) {
	open = true
	l.options.Apply(l.ctx, func(yield func(meta.Event) bool) {
		for n := 1; open && yield(event) && n != l.options.MaxBatch; n++ {
			select {
			case event, open = <-more:
			default:
				return
			}
		}
	})
	return open
}
