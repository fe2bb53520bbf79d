// Package schemalog is the topic _schemas as one broker sees it.
//
// Every broker keeps an immutable image of the committed records. One goroutine (follow.go) brings
// it up to date in rounds, from the partition itself on the leader (local.go) and over the peer
// connection elsewhere (remote.go). The leader also runs a coord shard (shard.go), which is the only
// writer. The shard starts from the leader's image, so the two share their memory, and a broker that
// takes the partition over reads only the records that it lacks.
//
// These rules keep an id from meaning two schemas:
//
//   - The shard decides nothing before its image has reached the end of the log.
//   - A result waits for the commit, and a round for a read of the fence. A replaced leader
//     therefore hands out nothing, and cannot set an image back.
//   - An image grows only by batches that continue it without a gap. Otherwise it is built again.
//   - An id is marked on the volume before it is written (marks.go), and no topic goes below the marks.
package schemalog

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"kaas/coord"
	"kaas/internal/clock"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/meta/lineage"
	"kaas/netio/peer"
	"kaas/registry"
	"kaas/registry/schemaids"
	"kaas/registry/state"
)

const (
	// leaderWait is how long a request waits for a leader. It covers a start and a planned move.
	// After it the client gets an error, and its own retries cover a takeover.
	leaderWait = 3 * time.Second
	// leaderPoll is the pause between two attempts of such a request.
	leaderPoll = 20 * time.Millisecond
)

// Options configure a Log. The first four fields are required.
type Options struct {
	Logger *slog.Logger
	Images *meta.Images
	// Config has the defaults of the topic's settings.
	Config *config.Broker
	// Create makes the topic, or says why it must not be made now.
	Create func(context.Context) error
	// CheckEmpty is asked while the topic has never had a record. It returns an error if the
	// schemas may be in an earlier topic of this name.
	CheckEmpty func() error
	// IDs has the highest ids outside the topic. It is nil if nothing outlives the broker.
	IDs *schemaids.Dir
	// Restored is the last restore of the volume, or nil.
	Restored *lineage.RestoreNote
	// TopicRestores is lineage.ReadTopicRestoreNotes. A topic can be restored while the broker runs.
	TopicRestores func(meta.UUID) ([]lineage.RestoreNote, error)
	// Cluster is nil outside cluster mode.
	Cluster *Cluster
}

// Cluster is the way to a leader on another broker.
type Cluster struct {
	Peers *peer.Node
	// Leader returns the peer address of the other broker that holds the partition, or "".
	Leader func(topic meta.UUID) string
	// ConfirmFence is logstore.Store.ConfirmFence.
	ConfirmFence func(done func(error))
}

// Log implements registry.Log.
type Log struct {
	o      Options
	shards *coord.Runtime[*machine]
	// leaderWait is a time.Duration. Tests shorten it.
	leaderWait atomic.Int64

	ctx    context.Context
	cancel context.CancelFunc
	// stopped is closed when the goroutine of the rounds has ended, if Start was called.
	started bool
	stopped chan struct{}
	// wake has a token when a round should begin.
	wake chan struct{}

	// local is set while the partition is served here.
	local atomic.Pointer[local]
	// current is never nil. Only the goroutine of the rounds replaces it.
	current atomic.Pointer[snapshot]

	// creation belongs to the goroutine of the rounds.
	creation creation

	mu sync.Mutex
	// next is the round that has not begun yet.
	// +checklocks:mu
	next *round
	// err is that of the last round.
	// +checklocks:mu
	err error
}

// New returns a log that does nothing until Start.
func New(o Options) *Log {
	l := &Log{o: o, wake: make(chan struct{}, 1), next: newRound(), err: errLoading}
	l.leaderWait.Store(int64(leaderWait))
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.current.Store(&snapshot{image: &state.Image{}})
	l.shards = coord.NewRuntime(coord.Options[*machine]{
		NewMachine: func(int32) *machine { return &machine{owner: l} },
		Logger:     o.Logger.With("coordinator", "schemas"),
	})
	return l
}

// Start begins to follow the topic, and creates it if necessary. It does not wait. Call it when
// Options.Images has the topics that exist.
func (l *Log) Start() {
	if c := l.o.Cluster; c != nil {
		c.Peers.Handle(peer.Schemas, l.serve)
	}
	l.started, l.stopped = true, make(chan struct{})
	go func() {
		defer close(l.stopped)
		l.follow()
	}()
}

// Close answers the changes that the shard has taken, and stops. Image keeps its last value.
func (l *Log) Close(ctx context.Context) error {
	err := l.shards.Close(ctx)
	l.local.Store(nil)
	l.cancel()
	if !l.started {
		return err
	}
	select {
	case <-l.stopped:
		return err
	case <-ctx.Done(): // a read of the volume hangs
		return ctx.Err()
	}
}

// PartitionAdded is called when this broker begins to serve partition 0, also before Start.
func (l *Log) PartitionAdded(log *logstore.Partition) {
	p := newLocal(l, log)
	l.local.Store(p)
	l.shards.Load(0, p.shardLog())
	l.trigger()
}

// PartitionRemoved is called before the partition's log is closed or handed to another broker.
// When it returns, nothing more is appended.
func (l *Log) PartitionRemoved() {
	l.shards.Unload(0)
	l.local.Store(nil)
	l.trigger()
}

// Image implements registry.Log. It is empty until Loaded.
func (l *Log) Image() *state.Image { return l.current.Load().image }

// Leads reports whether this broker decides the changes.
func (l *Log) Leads() bool {
	p := l.local.Load()
	return p != nil && p.writer.Load() != nil && !p.log.ReadOnly()
}

// Err says why the last attempt to bring Image up to date has failed.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// CatchUp implements registry.Log.
func (l *Log) CatchUp(ctx context.Context) (*state.Image, error) {
	// This also bounds the wait for a round that loads a long log, or whose leader hangs.
	bounded, cancel := context.WithTimeout(ctx, time.Duration(l.leaderWait.Load()))
	defer cancel()
	var last error = errSlow
	for {
		s, err := l.await(bounded, l.startRound())
		switch {
		case err == nil:
			return s.image, nil
		case bounded.Err() != nil:
			return nil, withCause(last, ctx.Err())
		case !mayRepeat(err):
			return nil, err
		}
		last = err
		if !clock.Sleep(bounded, leaderPoll) {
			return nil, withCause(last, ctx.Err())
		}
	}
}

// Submit implements registry.Log.
func (l *Log) Submit(ctx context.Context, change []byte) ([]byte, error) {
	for began := time.Now(); ; {
		result, err := l.submitOnce(ctx, change)
		if err == nil {
			if _, err := l.CatchUp(ctx); err != nil {
				return nil, fmt.Errorf("the change is stored, but this broker has not read it yet: %w", err)
			}
			return result, nil
		}
		if !mayRepeat(err) || time.Since(began) >= time.Duration(l.leaderWait.Load()) {
			return nil, err
		}
		if !clock.Sleep(ctx, leaderPoll) {
			return nil, withCause(err, ctx.Err())
		}
	}
}

func (l *Log) submitOnce(ctx context.Context, change []byte) ([]byte, error) {
	topic := l.o.Images.Load().Topic(meta.SchemasTopic)
	if topic == nil {
		// A round creates the topic, or knows why it does not.
		if _, err := l.CatchUp(ctx); err != nil {
			return nil, err
		}
		return nil, errCreating
	}
	leader, err := l.leaderOf(topic)
	if err != nil {
		return nil, err
	}
	if err := l.checkShape(topic); err != nil {
		return nil, err
	}
	return leader.submit(ctx, change)
}

// leader is the broker that serves the partition: this one, or another.
type leader interface {
	// fetch returns the committed batches that follow a position.
	fetch(context.Context, position) (chunk, error)
	submit(ctx context.Context, change []byte) (result []byte, err error)
}

func (l *Log) leaderOf(topic *meta.Topic) (leader, error) {
	if p := l.local.Load(); p != nil {
		return p, nil
	}
	c := l.o.Cluster
	if c == nil {
		return nil, failed(registry.ErrStorage, "its partition is offline; see the broker's log, and run kaas doctor")
	}
	if address := c.Leader(topic.ID); address != "" {
		return remote{c.Peers, address}, nil
	}
	return nil, errMoving
}

// await returns the result of a round.
func (l *Log) await(ctx context.Context, r *round) (*snapshot, error) {
	select {
	case <-r.done:
		return r.snapshot, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-l.ctx.Done():
		return nil, errStopped
	}
}
