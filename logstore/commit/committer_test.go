package commit

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"kaas/obs"
)

// TestRounds: everything that is enqueued is committed after it was enqueued, by a round or by a worker to which a round handed
// it, one commit of a task at a time; Wait and Close return when nothing is left.
func TestRounds(t *testing.T) {
	t.Parallel()
	counters := &Counters{}
	registry := obs.NewRegistry()
	counters.RoundSeconds.Store(registry.Histogram("kaas_commit_round_seconds"))
	counters.TaskSeconds.Store(registry.Histogram("kaas_commit_files_seconds"))
	c := NewCommitter(4, func() int64 { return 1 }, counters)
	const tasks, enqueues = 20, 300
	type log struct {
		task                Task
		appended, committed atomic.Int64
		running             atomic.Bool
	}
	logs := make([]log, tasks)
	logOf := map[*Task]*log{}
	var byRounds, alone atomic.Int64
	commit := func(l *log) {
		if l.running.Swap(true) {
			t.Error("two commits of one task at a time")
		}
		l.committed.Store(l.appended.Load())
		l.running.Store(false)
	}
	var groups []*taskGroup
	for range 2 {
		groups = append(groups, c.newGroup(func(round []*Task) {
			for i, task := range round {
				l := logOf[task]
				if n := l.appended.Load(); n%3 == 0 {
					c.direct(round, i)
					continue
				}
				byRounds.Add(1)
				commit(l)
			}
		}))
	}
	for i := range logs {
		l := &logs[i]
		logOf[&l.task], l.task.Commit = l, func() { alone.Add(1); commit(l) }
		if i%5 > 0 { // the others have no group
			c.setGroup(&l.task, groups[i%2])
		}
	}
	var work sync.WaitGroup
	for i := range logs {
		work.Go(func() {
			for range enqueues {
				logs[i].appended.Add(1)
				c.Enqueue(&logs[i].task)
				if i%7 == 0 {
					c.setGroup(&logs[i].task, groups[(i+1)%2])
				}
			}
			c.Settle(&logs[i].task)
			if logs[i].committed.Load() != enqueues {
				t.Errorf("task %d: %d of %d", i, logs[i].committed.Load(), enqueues)
			}
		})
	}
	work.Wait()
	c.Wait()
	for i := range logs {
		logs[i].appended.Add(1)
		c.Enqueue(&logs[i].task)
	}
	c.Close()
	for i := range logs {
		if logs[i].committed.Load() != enqueues+1 {
			t.Errorf("task %d, queued before Close: %d", i, logs[i].committed.Load())
		}
	}
	var text strings.Builder
	registry.Write(&text)
	if n := counters.RoundTasks.Load(); n != byRounds.Load() || n == 0 || !strings.Contains(text.String(), fmt.Sprintf("kaas_commit_files_seconds_count %d\n", alone.Load())) {
		t.Errorf("%d committed by rounds were counted as %d, %d alone as in\n%s", byRounds.Load(), n, alone.Load(), text.String())
	}
}

// TestOneRoundForAll: what is enqueued while a round runs shares the next one.
func TestOneRoundForAll(t *testing.T) {
	t.Parallel()
	c := NewCommitter(1, func() int64 { return 1 }, &Counters{})
	began, proceed := make(chan int, 10), make(chan struct{})
	g := c.newGroup(func(round []*Task) {
		began <- len(round)
		<-proceed
	})
	tasks := make([]Task, 50)
	for i := range tasks {
		c.setGroup(&tasks[i], g)
	}
	c.Enqueue(&tasks[0])
	if n := <-began; n != 1 {
		t.Fatalf("a round of %d", n)
	}
	for range 3 {
		for i := range tasks {
			c.Enqueue(&tasks[i])
		}
	}
	proceed <- struct{}{}
	if n := <-began; n != len(tasks) {
		t.Errorf("a round of %d", n)
	}
	close(proceed)
	c.Wait()
	c.Close()
	if len(began) != 0 {
		t.Errorf("%d more rounds", len(began))
	}
}

func TestWaitIsTimedWhileTheRestOfARoundHangs(t *testing.T) {
	t.Parallel()
	c := NewCommitter(1, func() int64 { return 7 }, &Counters{})
	defer c.Close()
	answered, proceed := make(chan struct{}, 2), make(chan struct{})
	var task Task
	c.setGroup(&task, c.newGroup(func([]*Task) {
		task.SinceMs.Store(0)
		answered <- struct{}{}
		<-proceed
	}))
	c.Enqueue(&task)
	<-answered
	c.Enqueue(&task)
	if since := task.SinceMs.Load(); since != 7 {
		t.Errorf("it waits since %d, want 7", since)
	}
	close(proceed)
	c.Wait()
	if since := task.SinceMs.Load(); since != 0 {
		t.Errorf("after its commit it waits since %d", since)
	}
}

// On one processor, a worker that was woken can wait long while another one takes its task.
func TestWorkersDoNotOutnumberTheTasks(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	c := NewCommitter(64, func() int64 { return 1 }, &Counters{})
	defer c.Close()
	tasks := []*Task{{Commit: func() {}}, {Commit: func() {}}}
	for range 1000 {
		for _, task := range tasks {
			c.Enqueue(task)
		}
		for _, task := range tasks {
			c.Settle(task)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.workers > len(tasks) {
		t.Errorf("%d workers for %d tasks", c.workers, len(tasks))
	}
}
