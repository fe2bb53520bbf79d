//go:build linux

package filestore

import (
	"log/slog"
	"time"

	"kaas/internal/vfs"
	"kaas/meta"
)

// Options says where and how resources are kept as files.
type Options struct {
	Dir    string // made when it is missing
	FS     vfs.FS // nil: the operating system
	Logger *slog.Logger
	Clock  func() time.Time // nil: time.Now
	// Debounce is how long a file must rest before an edit is read, so that a
	// half-written one is not. Zero: limits.ResourceDebounce.
	Debounce time.Duration
	// DeleteGrace is how long a file must be gone before its resources are
	// deleted: git and editors remove and write anew. Zero: limits.ResourceDeleteGrace.
	DeleteGrace time.Duration
	// RescanInterval is how often all files are looked at, for volumes without
	// notifications. Zero: limits.ResourceRescanInterval.
	RescanInterval time.Duration
	// VetRemoval refuses to delete a topic whose file was removed; the topic then stays without a file.
	// nil refuses nothing.
	VetRemoval func(*meta.KafkaTopic) error
	// Restorable reports whether the records of a topic whose file was removed still exist. Only then a
	// manifest with its status gets the id back. nil means never.
	Restorable func(topic string, id meta.UUID) bool
	// Records lets a manifest without that status find the records by name. It may be nil.
	Records Records
	// Memory makes new manifests wait while there is no memory for them. nil loads all.
	Memory *Memory
	// NoNotify leaves file notifications out (tests and odd volumes).
	NoNotify bool
}
