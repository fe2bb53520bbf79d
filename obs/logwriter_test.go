package obs

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// gatedOutput takes nothing until open is closed.
type gatedOutput struct {
	open chan struct{}
	strings.Builder
}

func (o *gatedOutput) Write(p []byte) (int, error) {
	<-o.open
	return o.Builder.Write(p)
}

func TestBlockedLogOutput(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const lines = 2000
		out := &gatedOutput{open: make(chan struct{})}
		logger := newNonBlockingLogger(out, false, slog.LevelInfo, time.Second)
		began := time.Now()
		for range lines {
			logger.Info("line", "text", strings.Repeat("x", 1000))
		}
		if waited := time.Since(began); waited != time.Second {
			t.Errorf("the callers waited for %v, want only the first for a second", waited)
		}
		close(out.open)
		synctest.Wait()
		kept := strings.Count(out.String(), `"msg":"line"`)
		if kept == 0 || kept*1000 > logBufferBytes || !strings.Contains(out.String(), fmt.Sprintf(`"lines":%d}`, lines-kept)) {
			t.Errorf("%d of %d lines were kept, and the output ends with %s", kept, lines, out.String()[out.Len()-200:])
		}
		logger.Info("afterwards")
		if !strings.Contains(out.String(), "afterwards") {
			t.Error("a line was not written before its call returned")
		}
	})
}
