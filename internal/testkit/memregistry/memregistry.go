// Package memregistry has two schema registries for tests. Registry is the real state, service and
// REST API over a log in memory. StaticHandler serves a fixed list of schemas.
package memregistry

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"kaas/registry"
	"kaas/registry/rest"
	"kaas/registry/state"
)

// Registry is one broker's registry.
type Registry struct {
	Log     *Log
	Service *registry.Service
	// Handler trusts every caller.
	Handler http.Handler
}

// New returns an empty registry. It sets the Log of the options, and a Logger if they have none.
func New(o registry.Options) *Registry { return NewLog().Broker(o) }

// Entry is a record at its offset.
type Entry struct {
	Offset int64
	state.Record
}

// Log is the topic _schemas with its leader. It implements registry.Log.
type Log struct {
	image atomic.Pointer[state.Image]

	mu sync.Mutex
	// +checklocks:mu
	entries []Entry
	// +checklocks:mu
	end int64
	// +checklocks:mu
	failure error
}

// NewLog returns an empty log.
func NewLog() *Log {
	l := &Log{}
	l.image.Store(&state.Image{})
	return l
}

// Broker returns a registry that always has the log's newest image.
func (l *Log) Broker(o registry.Options) *Registry { return l.broker(o, l) }

// LaggingBroker returns a registry whose image moves only when it catches up or submits a change.
func (l *Log) LaggingBroker(o registry.Options) *Registry {
	f := &follower{log: l}
	f.image.Store(l.Image())
	return l.broker(o, f)
}

func (l *Log) broker(o registry.Options, view registry.Log) *Registry {
	o.Log = view
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	s := registry.New(o)
	handler := rest.New(rest.Options{Service: s, Logger: o.Logger, ClusterID: "test-cluster", Version: "test"})
	return &Registry{Log: l, Service: s, Handler: handler}
}

// Fail makes CatchUp and Submit return err, such as registry.ErrNoLeader, until it is called with nil.
func (l *Log) Fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failure = err
}

// Image implements registry.Log.
func (l *Log) Image() *state.Image { return l.image.Load() }

// CatchUp implements registry.Log.
func (l *Log) CatchUp(context.Context) (*state.Image, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure != nil {
		return nil, l.failure
	}
	return l.Image(), nil
}

// Submit implements registry.Log.
func (l *Log) Submit(_ context.Context, change []byte) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure != nil {
		return nil, l.failure
	}
	records, result := state.Decide(l.Image(), change)
	if skipped := l.appendLocked(records); skipped != nil {
		panic(fmt.Errorf("the leader's own records were skipped: %v", skipped))
	}
	return result, nil
}

// Append adds records as a mirror would, and returns the errors of those that are skipped.
func (l *Log) Append(records ...state.Record) (skipped []error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.appendLocked(records)
}

// +checklocks:l.mu
func (l *Log) appendLocked(records []state.Record) (skipped []error) {
	editor := l.Image().Edit()
	for _, record := range records {
		if err := editor.Apply(l.end, record); err != nil {
			skipped = append(skipped, err)
		}
		l.entries = append(l.entries, Entry{l.end, record})
		l.end++
	}
	l.image.Store(editor.Image())
	return skipped
}

// Entries returns the records that compaction has left.
func (l *Log) Entries() []Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.entries)
}

// Compact keeps the last record of each key, and no tombstones. The image stays as it is.
func (l *Log) Compact() {
	l.mu.Lock()
	end := l.end
	l.mu.Unlock()
	l.CompactBefore(end, end)
}

// CompactBefore compacts only the records before an offset, and keeps the tombstones from
// tombstonesFrom on.
func (l *Log) CompactBefore(end, tombstonesFrom int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := map[string]int64{}
	for _, entry := range l.entries {
		if entry.Offset < end {
			last[string(entry.Key)] = entry.Offset
		}
	}
	l.entries = slices.DeleteFunc(l.entries, func(entry Entry) bool {
		expired := entry.Value == nil && entry.Offset < tombstonesFrom
		return entry.Offset < end && (expired || last[string(entry.Key)] != entry.Offset)
	})
}

// Replay returns the image that a broker would load now.
func (l *Log) Replay() *state.Image {
	l.mu.Lock()
	defer l.mu.Unlock()
	return replay(l.entries)
}

// Restart replaces the image with that of a replay.
func (l *Log) Restart() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.image.Store(replay(l.entries))
}

func replay(entries []Entry) *state.Image {
	editor := new(state.Image).Edit()
	for _, entry := range entries {
		_ = editor.Apply(entry.Offset, entry.Record) // The image counts what is skipped.
	}
	return editor.Image()
}

type follower struct {
	log   *Log
	image atomic.Pointer[state.Image]
	// advancing keeps the image from going back.
	advancing sync.Mutex
}

func (f *follower) Image() *state.Image { return f.image.Load() }

func (f *follower) advance() {
	f.advancing.Lock()
	defer f.advancing.Unlock()
	f.image.Store(f.log.Image())
}

func (f *follower) CatchUp(ctx context.Context) (*state.Image, error) {
	if _, err := f.log.CatchUp(ctx); err != nil {
		return nil, err
	}
	f.advance()
	return f.Image(), nil
}

func (f *follower) Submit(ctx context.Context, change []byte) ([]byte, error) {
	result, err := f.log.Submit(ctx, change)
	if err == nil {
		f.advance()
	}
	return result, err
}
