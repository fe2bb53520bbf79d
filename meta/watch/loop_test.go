package watch

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// fixture is a store and a component in one. It records what the loop does with both.
type fixture struct {
	meta.ResourceStore
	t     *testing.T
	began time.Time

	mu       sync.Mutex
	trace    []string
	objects  map[meta.Kind][]meta.Object
	listErr  map[meta.Kind]error
	watchErr []error // one for each of the next calls of Watch
	watches  map[meta.Kind]chan meta.Event
	open     int // watches whose context has not ended
	lists    int
}

// inBubble runs a test with a fake clock. The loop is not started yet.
func inBubble(t *testing.T, change func(*Options), test func(*testing.T, *fixture, *Loop)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, began: time.Now(), listErr: map[meta.Kind]error{}, watches: map[meta.Kind]chan meta.Event{},
			objects: map[meta.Kind][]meta.Object{meta.KindTopic: {meta.NewKafkaTopic("a")}}}
		o := Options{Store: f, Kinds: []meta.Kind{meta.KindTopic}, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
			Sync: f.sync, Apply: f.apply, MinBackoff: time.Second, MaxBackoff: 4 * time.Second}
		if change != nil {
			change(&o)
		}
		l := New(o)
		defer l.Stop()
		test(t, f, l)
		l.Stop()
		f.wantOpen(0)
	})
}

func (f *fixture) with(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *fixture) record(format string, arguments ...any) {
	f.with(func() {
		f.trace = append(f.trace, fmt.Sprintf("%v %s", time.Since(f.began), fmt.Sprintf(format, arguments...)))
	})
}

// want waits until the loop is idle, and checks what was recorded since the last call.
func (f *fixture) want(trace string) {
	f.t.Helper()
	synctest.Wait()
	var got string
	f.with(func() { got, f.trace = strings.Join(f.trace, "; "), nil })
	if got != trace {
		f.t.Errorf("\n got: %s\nwant: %s", got, trace)
	}
}

func (f *fixture) wantOpen(watches int) {
	f.t.Helper()
	synctest.Wait()
	var got int
	f.with(func() { got = f.open })
	if got != watches {
		f.t.Errorf("%d watches are open, want %d", got, watches)
	}
}

func (f *fixture) List(_ context.Context, kind meta.Kind) ([]meta.Object, string, error) {
	f.mu.Lock()
	err, objects := f.listErr[kind], f.objects[kind]
	f.lists++
	revision := fmt.Sprint(f.lists)
	f.mu.Unlock()
	if err != nil {
		f.record("list fails")
		return nil, "", err
	}
	return objects, revision, nil
}

func (f *fixture) Watch(ctx context.Context, kind meta.Kind, revision string) (<-chan meta.Event, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if revision != fmt.Sprint(f.lists) {
		f.t.Errorf("watch from revision %q, but the list had %d", revision, f.lists)
	}
	if len(f.watchErr) > 0 {
		err := f.watchErr[0]
		f.watchErr = f.watchErr[1:]
		return nil, err
	}
	f.watches[kind] = make(chan meta.Event, 16)
	f.open++
	context.AfterFunc(ctx, func() { f.with(func() { f.open-- }) })
	return f.watches[kind], nil
}

func (f *fixture) send(kind meta.Kind, names ...string) {
	f.with(func() {
		for _, name := range names {
			f.watches[kind] <- meta.Event{Type: meta.Added, Object: meta.NewKafkaTopic(name)}
		}
	})
}

func (f *fixture) endWatch(kind meta.Kind) { f.with(func() { close(f.watches[kind]) }) }

func (f *fixture) failLists(kind meta.Kind, err error) { f.with(func() { f.listErr[kind] = err }) }

func (f *fixture) sync(_ context.Context, objects []meta.Object) {
	var names []string
	for _, object := range objects {
		names = append(names, object.Meta().Name)
	}
	f.record("sync %v", names)
}

func (f *fixture) apply(_ context.Context, events iter.Seq[meta.Event]) {
	var names []string
	for event := range events {
		names = append(names, event.Object.Meta().Name)
	}
	f.record("apply %v", names)
}

// onLoop runs work on the loop's goroutine, which receives no event meanwhile.
func (f *fixture) onLoop(l *Loop, work func()) {
	f.t.Helper()
	testutil.Must(f.t, l.Submit(f.t.Context(), func(context.Context) { work() }))
	synctest.Wait()
}

func TestStartContextBoundsOnlyTheFirstList(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, f *fixture, l *Loop) {
		ctx, cancel := context.WithCancel(t.Context())
		testutil.Must(t, l.Start(ctx))
		f.record("started")
		cancel()
		f.want("0s sync [a]; 0s started")
		f.send(meta.KindTopic, "b")
		time.Sleep(time.Hour)
		f.want("0s apply [b]")
	})
}

func TestStartFailsWithTheFirstList(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, f *fixture, l *Loop) {
		f.failLists(meta.KindTopic, meta.ErrUnavailable)
		if err := l.Start(t.Context()); !errors.Is(err, meta.ErrUnavailable) || !strings.Contains(err.Error(), "KafkaTopic") {
			t.Errorf("Start: %v", err)
		}
		time.Sleep(time.Hour)
		f.want("0s list fails")
		if err := l.Submit(t.Context(), nil); !errors.Is(err, ErrStopped) {
			t.Errorf("Submit: %v", err)
		}
	})
}

func TestStartEndsWithItsContext(t *testing.T) {
	hang := func(o *Options) { o.Sync = func(ctx context.Context, _ []meta.Object) { <-ctx.Done() } }
	inBubble(t, hang, func(t *testing.T, f *fixture, l *Loop) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := l.Start(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Start: %v", err)
		}
		f.wantOpen(0)
	})
}

func TestFailedListsBackOffAndReachNoCallback(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, f *fixture, l *Loop) {
		task := l.NewTask(func(context.Context) { f.record("task") })
		f.failLists(meta.KindTopic, meta.ErrUnavailable)
		l.StartInBackground()
		task.Trigger()
		ctx, cancel := context.WithTimeout(t.Context(), 12*time.Second)
		defer cancel()
		if err := l.Submit(ctx, nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Submit: %v", err)
		}
		f.want("0s list fails; 1s list fails; 3s list fails; 7s list fails; 11s list fails")
		f.failLists(meta.KindTopic, nil)
		time.Sleep(8 * time.Second)
		f.want("15s sync [a]; 15s task")

		// A success resets the backoff, and Stop does not wait for it.
		f.failLists(meta.KindTopic, meta.ErrUnavailable)
		f.endWatch(meta.KindTopic)
		time.Sleep(2 * time.Second)
		l.Stop()
		f.record("stopped")
		f.want("20s list fails; 21s list fails; 22s stopped")
	})
}

func TestListWithoutAWatchIsNotDelivered(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, f *fixture, l *Loop) {
		// An expired revision is retried at once, but not for ever.
		f.watchErr = []error{meta.ErrUnavailable, meta.ErrGone, meta.ErrGone, meta.ErrGone, meta.ErrGone}
		l.StartInBackground()
		time.Sleep(time.Minute)
		f.want("3s sync [a]")
	})
}

func TestEndedWatchIsFollowedByAList(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, f *fixture, l *Loop) {
		testutil.Must(t, l.Start(t.Context()))
		time.Sleep(time.Second)
		f.onLoop(l, func() {
			f.with(func() { clear(f.objects) })
			f.send(meta.KindTopic, "b", "c")
			f.endWatch(meta.KindTopic)
		})
		f.want("0s sync [a]; 1s apply [b c]; 1s sync []")

		// A watch that ends at once does not cause a busy loop.
		f.endWatch(meta.KindTopic)
		time.Sleep(time.Second)
		f.want("1.05s sync []")
		f.wantOpen(1)
	})
}

func TestBatchesAreBounded(t *testing.T) {
	inBubble(t, func(o *Options) { o.MaxBatch = 2 }, func(t *testing.T, f *fixture, l *Loop) {
		testutil.Must(t, l.Start(t.Context()))
		f.onLoop(l, func() { f.send(meta.KindTopic, "b", "c", "d", "e", "f") })
		f.want("0s sync [a]; 0s apply [b c]; 0s apply [d e]; 0s apply [f]")
	})
}

// Otherwise the watch's buffer would bound a batch, and a large change would be published often.
func TestEventsThatArriveDuringApplyJoinItsBatch(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, f *fixture, l *Loop) {
		l.options.Apply = func(_ context.Context, events iter.Seq[meta.Event]) {
			n := 0
			for range events {
				if n++; n < 1000 {
					f.send(meta.KindTopic, "b")
				}
			}
			f.record("apply %d", n)
		}
		testutil.Must(t, l.Start(t.Context()))
		f.send(meta.KindTopic, "b")
		f.want("0s sync [a]; 0s apply 1000")
	})
}

func TestSeveralKindsAreListedTogether(t *testing.T) {
	kinds := func(o *Options) { o.Kinds = []meta.Kind{meta.KindSecret, meta.KindTopic} }
	inBubble(t, kinds, func(t *testing.T, f *fixture, l *Loop) {
		f.objects[meta.KindSecret] = []meta.Object{&meta.Secret{Metadata: meta.ObjectMeta{Name: "s"}}}
		testutil.Must(t, l.Start(t.Context()))
		f.send(meta.KindSecret, "t")
		f.want("0s sync [s a]; 0s apply [t]")
		f.send(meta.KindTopic, "b")
		f.want("0s apply [b]")

		// The Secrets alone would look as if all topics had been deleted.
		time.Sleep(time.Second)
		f.failLists(meta.KindTopic, meta.ErrUnavailable)
		f.endWatch(meta.KindSecret)
		f.want("1s list fails")
		f.wantOpen(0)
		f.failLists(meta.KindTopic, nil)
		time.Sleep(time.Minute)
		f.want("2s sync [s a]")
		f.wantOpen(2)
	})
}

func TestEventsDoNotPostponeAScheduledTask(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, f *fixture, l *Loop) {
		left := 2
		task := l.NewTask(func(context.Context) { left--; f.record("task") })
		l.options.BeforeWait = func(context.Context) {
			if left > 0 {
				task.Schedule(3 * time.Second)
			}
		}
		testutil.Must(t, l.Start(t.Context()))
		time.Sleep(2 * time.Second)
		f.send(meta.KindTopic, "b")
		time.Sleep(time.Hour)
		f.want("0s sync [a]; 2s apply [b]; 3s task; 6s task")
	})
}

func TestTriggersCoalesceAndNoneIsLost(t *testing.T) {
	inBubble(t, func(o *Options) { o.Store, o.Kinds = nil, nil }, func(t *testing.T, f *fixture, l *Loop) {
		first := l.NewTask(func(context.Context) { f.record("first") })
		second := l.NewTask(func(context.Context) { f.record("second"); first.Trigger() })
		first.Trigger()
		first.Trigger()
		second.Trigger()
		l.StartInBackground()
		f.want("0s sync []; 0s first; 0s second; 0s first")
	})
}

func TestStopWaitsForRunningWork(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, f *fixture, l *Loop) {
		testutil.Must(t, l.Start(t.Context()))
		testutil.Must(t, l.Submit(t.Context(), func(ctx context.Context) {
			<-ctx.Done()
			f.send(meta.KindTopic, "late")
			time.Sleep(time.Second)
			f.record("work done")
		}))
		l.Stop()
		f.record("stopped")
		f.want("0s sync [a]; 1s work done; 1s stopped")
		if err := l.Submit(t.Context(), nil); !errors.Is(err, ErrStopped) {
			t.Errorf("Submit: %v", err)
		}
	})
}
