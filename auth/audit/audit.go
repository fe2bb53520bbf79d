package audit

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"kaas/auth"
	"kaas/internal/limits"
)

// Log is the audit log. A nil *Log audits nothing.
type Log struct {
	handler slog.Handler
	// publicConfig reports whether the value of a configuration key may be logged.
	publicConfig func(key string) bool

	refusals chan slog.Record
	// allowance is how many more refusals are taken in this second. Below zero, it counts those
	// that were left out.
	allowance atomic.Int64
	overflow  atomic.Int64 // refusals that found the queue full

	queuedBytes atomic.Int64

	stop, stopped chan struct{}
}

// Start returns a log that writes to the logger at every log level. Close it after the last request.
func Start(logger *slog.Logger, publicConfig func(key string) bool) *Log {
	l := &Log{
		handler: logger.Handler(), publicConfig: publicConfig,
		refusals: make(chan slog.Record, limits.AuditRefusalsPerSecond), stop: make(chan struct{}), stopped: make(chan struct{}),
	}
	l.allowance.Store(limits.AuditRefusalsPerSecond)
	go l.run()
	return l
}

// Close writes what is queued.
func (l *Log) Close() {
	close(l.stop)
	<-l.stopped
}

func (l *Log) run() {
	defer close(l.stopped)
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case line := <-l.refusals:
			l.write(line)
			l.queuedBytes.Add(-lineBytes(line))
		case <-ticker.C:
			l.renewAllowance()
		case <-l.stop:
			for range len(l.refusals) {
				l.write(<-l.refusals)
			}
			l.renewAllowance()
			return
		}
	}
}

func (l *Log) renewAllowance() {
	if leftOut := max(0, -l.allowance.Swap(limits.AuditRefusalsPerSecond)) + l.overflow.Swap(0); leftOut > 0 {
		l.write(newLine("overflow", slog.Int64("leftOut", leftOut)))
	}
}

// admit takes one line from the allowance. It comes first, so that a flood builds no lines.
func (l *Log) admit() bool { return l.allowance.Add(-1) >= 0 }

// queueBytes bounds the refusals that wait for a slow log. It holds a second of usual lines, but a
// client without rights can cause lines of a megabyte.
const queueBytes = 2 << 20

func (l *Log) enqueue(line slog.Record) {
	bytes := lineBytes(line)
	if before := l.queuedBytes.Add(bytes) - bytes; before < queueBytes {
		select {
		case l.refusals <- line:
			return
		default:
		}
	}
	l.queuedBytes.Add(-bytes)
	l.overflow.Add(1)
}

func lineBytes(line slog.Record) (bytes int64) {
	for attribute := range line.Attrs {
		bytes += valueBytes(attribute.Value.Any())
	}
	return bytes
}

func valueBytes(value any) int64 {
	const headerBytes, mapBytes = 32, 336
	bytes := int64(headerBytes)
	switch v := value.(type) {
	case string:
		bytes += int64(len(v))
	case []any:
		for _, element := range v {
			bytes += valueBytes(element)
		}
	case map[string]any:
		bytes += mapBytes
		for _, field := range v {
			bytes += valueBytes(field)
		}
	}
	return bytes
}

func (l *Log) write(line slog.Record) {
	_ = l.handler.Handle(context.Background(), line) // there is nowhere to report an error of the log itself
}

func newLine(event string, attributes ...slog.Attr) slog.Record {
	line := slog.NewRecord(time.Now(), slog.LevelInfo, "audit", 0)
	line.AddAttrs(slog.String("event", event))
	line.AddAttrs(attributes...)
	return line
}

// Denied logs a denial. It never blocks.
func (l *Log) Denied(d auth.Denial) {
	if l == nil || !l.admit() {
		return
	}
	d.Name = clip(d.Name)
	l.enqueue(newLine("denial", slog.String("principal", clip(d.Principal)), slog.String("host", d.Host), slog.String("request", d.Request),
		slog.String("operation", d.Operation.String()), slog.String("resource", d.Pattern()), slog.String("result", "DENIED")))
}
