package commit

import (
	"sync"
	"sync/atomic"
	"testing"
)

// Enqueue takes no lock while the group's goroutine is awake. Each appender waits for its commit, so
// that goroutine parks all the time, and a lost wake-up would hang the test.
func TestEveryEnqueueIsFollowedByACommit(t *testing.T) {
	t.Parallel()
	const logs, appendersPerLog, appends = 3, 2, 5_000
	type log struct {
		Task
		waiting chan chan struct{}
		running atomic.Bool
	}
	commit := func(l *log) {
		if l.running.Swap(true) {
			t.Error("two commits of one log run at once")
		}
		l.SinceMs.Store(0)
		for range len(l.waiting) {
			close(<-l.waiting)
		}
		l.running.Store(false)
	}
	c := NewCommitter(2, func() int64 { return 1 }, &Counters{})
	defer c.Close()
	var all [logs]log
	logOf := map[*Task]*log{}
	for i := range all {
		logOf[&all[i].Task] = &all[i]
	}
	rounds := 0
	group := c.newGroup(func(tasks []*Task) {
		rounds++
		for i, task := range tasks {
			if (rounds+i)%5 == 0 {
				c.direct(tasks, i)
			} else {
				commit(logOf[task])
			}
		}
	})
	var appenders sync.WaitGroup
	for i := range all {
		l := &all[i]
		l.waiting = make(chan chan struct{}, appendersPerLog)
		l.Commit = func() { commit(l) }
		c.setGroup(&l.Task, group)
		for range appendersPerLog {
			appenders.Go(func() {
				for range appends {
					committed := make(chan struct{})
					l.waiting <- committed
					c.Enqueue(&l.Task)
					<-committed
				}
			})
		}
	}
	appenders.Wait()
	c.Wait()
	for i := range all {
		if all[i].SinceMs.Load() != 0 {
			t.Error("an idle log counts as waiting for the volume")
		}
	}
}

func TestEnqueueDuringARoundTakesNoLock(t *testing.T) {
	t.Parallel()
	c := NewCommitter(1, func() int64 { return 1 }, &Counters{})
	defer c.Close()
	began, proceed := make(chan int, 2), make(chan struct{})
	group := c.newGroup(func(tasks []*Task) {
		began <- len(tasks)
		<-proceed
	})
	var inRound, other Task
	c.setGroup(&inRound, group)
	c.setGroup(&other, group)
	c.Enqueue(&inRound)
	<-began
	c.mu.Lock() // an Enqueue that wants it hangs
	for range 2 {
		c.Enqueue(&inRound)
		c.Enqueue(&other)
	}
	c.mu.Unlock()
	close(proceed)
	if tasks := <-began; tasks != 2 {
		t.Errorf("the next round has %d logs, want 2", tasks)
	}
}
