package segment

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// blockedFile is a log whose writes wait until release is closed.
type blockedFile struct {
	*testLog
	writing *atomic.Int32
	release chan struct{}
}

func (f blockedFile) WriteAt(p []byte, at int64) (int, error) {
	f.writing.Add(1)
	<-f.release
	return f.testLog.WriteAt(p, at)
}

func TestSeveralWorkersWriteWhenManyLogsAreDue(t *testing.T) {
	const workers = 4
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(workers))
	for name, bytes := range map[string]int{"full buffers": flushBytes, "old buffers": 100} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				w := newWriter(t, 1<<30, false)
				var writing atomic.Int32
				newBlockedLog := func(release chan struct{}) *testLog {
					l := &testLog{t: t}
					l.buffer = w.NewBuffer(blockedFile{l, &writing, release}, l)
					t.Cleanup(l.buffer.Close)
					return l
				}
				// The others become due while the writer is busy with the first.
				releaseFirst, release := make(chan struct{}), make(chan struct{})
				newBlockedLog(releaseFirst).add(flushBytes)
				synctest.Wait()
				var logs []*testLog
				for range 2 * workers * visitsPerWorker {
					l := newBlockedLog(release)
					l.add(bytes)
					logs = append(logs, l)
				}
				pass(MaxTailAge)
				writing.Store(0)
				close(releaseFirst)
				synctest.Wait()
				if got := writing.Load(); got != workers {
					t.Errorf("%d logs are written at a time, want %d", got, workers)
				}
				close(release)
				synctest.Wait()
				for _, l := range logs {
					if !l.complete() {
						t.Fatal("a log was not written")
					}
				}
			})
		})
	}
}
