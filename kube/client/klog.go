package client

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"k8s.io/klog/v2"
)

// klog's logger must not change while client-go runs, and tests connect many times in one process.
// So klog gets one handler, which forwards to the logger of the latest Connect.
var (
	klogTarget  atomic.Pointer[slog.Logger]
	installKlog = sync.OnceFunc(func() { klog.SetSlogLogger(slog.New(klogHandler{})) })
)

func routeKlog(logger *slog.Logger) {
	klogTarget.Store(logger.With("component", "client-go"))
	installKlog()
}

type klogHandler struct{ attrs []slog.Attr }

// Enabled leaves out klog's verbose levels at any log level, since they print bodies of Secrets.
func (h klogHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo && klogTarget.Load().Enabled(ctx, level)
}

func (h klogHandler) Handle(ctx context.Context, record slog.Record) error {
	return klogTarget.Load().Handler().WithAttrs(h.attrs).Handle(ctx, record)
}

func (h klogHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return klogHandler{append(h.attrs[:len(h.attrs):len(h.attrs)], attrs...)}
}

func (h klogHandler) WithGroup(string) slog.Handler { return h }
