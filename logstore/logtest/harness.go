package logtest

import (
	"bytes"
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"kaas/internal/clock"
	"kaas/internal/vfs"
	"kaas/logstore"
)

// TopicID is the id of every topic that a Harness opens.
var TopicID = [16]byte{1, 2, 3}

// Harness is a store that can be stopped, killed and opened again. Retention and compaction run
// only when a test calls them.
type Harness struct {
	Options logstore.Options // of the next Open
	Store   *logstore.Store  // nil while it is stopped
	Volume  *vfs.Mem         // has the log directory /data, unless the options name another one
	Logs    *Logs            // of all runs

	t testing.TB
}

// Start opens a store on a volume in memory. It is stopped at the end of the test.
func Start(t testing.TB, change ...func(*logstore.Options)) *Harness {
	t.Helper()
	h := &Harness{t: t, Logs: new(Logs)}
	h.Options = logstore.Options{
		Dirs:            []string{"/data"},
		Logger:          slog.New(slog.NewTextHandler(h.Logs, nil)),
		JournalBytes:    -1,
		ProbeIntervalMs: -1,
		InitialDelayMs:  clock.NeverMs,
		Cleaner:         logstore.CleanerOptions{Disabled: true},
	}
	h.Volume = vfs.NewRecording()
	h.Options.FS = h.Volume
	t.Cleanup(func() { must(t, h.Volume.Close()) })
	must(t, h.Volume.MkdirAll("/data"))
	must(t, h.Volume.SyncDir("/"))
	for _, c := range change {
		c(&h.Options)
	}
	h.Open()
	t.Cleanup(func() {
		if h.Store != nil {
			h.Stop()
		}
	})
	return h
}

// OnDisk puts the log directory into a temporary directory of the operating system.
func OnDisk(t testing.TB) func(*logstore.Options) {
	dir := t.TempDir()
	return func(o *logstore.Options) { o.Dirs, o.FS = []string{dir}, vfs.OS }
}

// WithFaults calls before ahead of each operation on the volume.
func WithFaults(before func(vfs.Op) error) func(*logstore.Options) {
	return func(o *logstore.Options) { o.FS = &vfs.Faulty{FS: o.FS, Before: before} }
}

// Mount frees the volume of a stopped store, and takes another one without any faults.
func (h *Harness) Mount(volume *vfs.Mem) {
	h.t.Helper()
	must(h.t, h.Volume.Close())
	h.Volume, h.Options.FS = volume, volume
}

// Open starts a stopped store.
func (h *Harness) Open() {
	h.t.Helper()
	store, err := logstore.Open(context.Background(), h.Options)
	must(h.t, err)
	h.Store = store
}

// Stop is a clean stop.
func (h *Harness) Stop() {
	h.t.Helper()
	ctx := context.Background()
	if h.t.Failed() { // it may have left the disk blocked, and a hang would hide its message
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
	}
	if err := h.Store.Close(ctx); err != nil {
		h.t.Error(err)
	}
	h.Store = nil
}

// Kill stops the store without a checkpoint, a snapshot or a clean mark.
func (h *Harness) Kill() {
	h.t.Helper()
	if err := logstore.ForTests(h.Store).Kill(); err != nil {
		h.t.Error(err)
	}
	h.Store = nil
}

// Restart is Stop and Open.
func (h *Harness) Restart() {
	h.t.Helper()
	h.Stop()
	h.Open()
}

// Crash is Kill and Open.
func (h *Harness) Crash() {
	h.t.Helper()
	h.Kill()
	h.Open()
}

// Checkpoint advances the recovery point of each log to its end.
func (h *Harness) Checkpoint() { logstore.ForTests(h.Store).Checkpoint() }

// Partition returns partition 0 of a topic, with the default configuration and these changes.
func (h *Harness) Partition(topic string, change ...func(*logstore.Config)) *logstore.Partition {
	h.t.Helper()
	config := logstore.DefaultConfig()
	for _, c := range change {
		c(&config)
	}
	p, err := h.Store.Ensure(topic, TopicID, 0, config)
	must(h.t, err)
	return p
}

// Logs collects the lines that the goroutines of a store log.
type Logs struct {
	mu sync.Mutex
	// +checklocks:mu
	text bytes.Buffer
}

func (l *Logs) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *Logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
