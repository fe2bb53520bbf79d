package watch

import (
	"context"
	"sync/atomic"
	"time"

	"kaas/internal/parallel"
)

// Task is recurring work that runs on the loop's goroutine, such as a retry of failed writes. A task
// that becomes due while the loop waits for a list runs after the next Sync.
type Task struct {
	loop *Loop
	work func(ctx context.Context)
	due  atomic.Bool
	// timer is set from Schedule until the task runs. It belongs to the loop's goroutine.
	timer *time.Timer
}

// NewTask registers a task. It must be called before the loop is started.
func (l *Loop) NewTask(work func(ctx context.Context)) *Task {
	t := &Task{loop: l, work: work}
	l.tasks = append(l.tasks, t)
	return t
}

// Trigger makes the task due. Any goroutine may call it, and it does not block. Several calls
// before the task starts lead to one run.
func (t *Task) Trigger() {
	t.due.Store(true)
	parallel.Signal(t.loop.taskDue)
}

// Schedule makes the task due after the delay. A task that is already scheduled keeps its time, so
// a steady flow of events cannot postpone it. Only the loop's goroutine may call it.
func (t *Task) Schedule(delay time.Duration) {
	if t.timer == nil {
		t.timer = time.AfterFunc(delay, t.Trigger)
	}
}

func (t *Task) stopTimer() {
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
}

func (l *Loop) runDueTasks() {
	for _, t := range l.tasks {
		if l.ctx.Err() == nil && t.due.Swap(false) {
			t.stopTimer()
			t.work(l.ctx)
		}
	}
}

func (l *Loop) stopTimers() {
	for _, t := range l.tasks {
		t.stopTimer()
	}
}
