package audit

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
)

func TestLongLinesForASlowLogAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		out := &blockedOutput{open: make(chan struct{})}
		log := Start(slog.New(slog.NewJSONHandler(out, nil)), nil)
		defer log.Close()
		change := map[string]any{"configs": []any{strings.Repeat("x", queueBytes/4)}}
		for range 20 {
			log.enqueue(newLine("change", slog.Any("change", change)))
		}
		close(out.open)
		synctest.Wait()
		if leftOut, queued := log.overflow.Load(), log.queuedBytes.Load(); leftOut != 16 || queued != 0 {
			t.Errorf("%d lines were left out, and %d bytes are still counted", leftOut, queued)
		}
	})
}
