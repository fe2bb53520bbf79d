package obs

import (
	"io"
	"log/slog"
	"os"
	"time"
)

const (
	// logWriteWait is how long a goroutine waits for its log line to be written. After that, lines are buffered up to
	// logBufferBytes until the output takes them again, and further ones are dropped and counted.
	logWriteWait   = 250 * time.Millisecond
	logBufferBytes = 1 << 20
)

// NewLogger writes text lines to a terminal and JSON lines elsewhere. A file that blocks does not block the caller for long.
func NewLogger(w io.Writer, terminal bool, level slog.Leveler) *slog.Logger {
	if file, ok := w.(*os.File); ok {
		return newNonBlockingLogger(file, terminal, level, logWriteWait)
	}
	options := &slog.HandlerOptions{Level: level}
	if terminal {
		return slog.New(slog.NewTextHandler(w, options))
	}
	return slog.New(slog.NewJSONHandler(w, options))
}

func newNonBlockingLogger(out io.Writer, terminal bool, level slog.Leveler, wait time.Duration) *slog.Logger {
	w := &logWriter{out: out, wait: wait}
	logger := NewLogger(w, terminal, level)
	w.dropped = func(lines int) {
		logger.Error("log lines were dropped while the log output was blocked", "lines", lines)
	}
	return logger
}

// Discard is a logger for tests that do not look at the log.
func Discard() *slog.Logger { return slog.New(slog.DiscardHandler) }
