package assignment

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/internal/vfs"
	"kaas/obs"
)

const (
	// assignmentSnapshotInterval is the number of entries between snapshots, which a start reads at
	// most. The directory holds up to twice as many. Brokers of one cluster must agree on it.
	assignmentSnapshotInterval = 128
	// assignmentBatch is the most updates that share one entry.
	assignmentBatch = 256
	// assignmentCloseWait is how long a stop waits for a call on a volume that hangs.
	assignmentCloseWait = 2 * time.Second
)

// ErrClosed is returned by a FileLog after Close.
var ErrClosed = errors.New("the assignment log is closed")

// Options configure Open.
type Options struct {
	Volume vfs.Volume
	Dir    string
	Logger *slog.Logger

	// Tests set these.
	link     func(from, to string) error
	interval int64
	noPoll   bool
}

// FileLog is the Log on a shared volume. One goroutine does all I/O, so a caller's context ends its
// wait even if the volume hangs. Updates that wait at the same time go into one entry.
type FileLog struct {
	current
	files    files
	warnings obs.Limited
	hurried  atomic.Int32

	connection // zero before Connect
	client     proxyClient
	server     proxyServer
	// polled and listed are the times of the last poll, and of the last one with a listing.
	polled, listed time.Time
	// pruneDue is since when old entries wait for their removal, or zero.
	pruneDue time.Time

	connections    chan connection
	calls, retries chan *proxyCall
	bypass         chan struct{}

	requests chan *request
	wake     chan struct{}
	close    func()
	closed   <-chan struct{}
	stopped  chan struct{}
}

// request is a call of Update, or of Refresh if change is nil.
type request struct {
	ctx    context.Context
	change func(*Change) error
	done   chan struct{} // closed when state and err are set
	state  *State
	err    error

	mu sync.Mutex
	// +checklocks:mu
	abandoned bool // the caller has returned
}

// Open reads the log that Create has made, and polls it until Close.
func Open(o Options) (*FileLog, error) {
	if o.link == nil {
		o.link = os.Link
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &FileLog{
		files: files{
			volume: o.Volume, dir: o.Dir, logger: cmp.Or(o.Logger, obs.Discard()), link: o.link,
			interval: cmp.Or(o.interval, assignmentSnapshotInterval), block: vfs.AlignedBytes(vfs.BlockBytes),
			reopens: !vfs.UncachedIsTested(o.Dir), onCephFS: vfs.OnCephFS(o.Dir),
		},
		warnings: obs.Limited{Every: limits.AssignmentWarningInterval},
		requests: make(chan *request), wake: make(chan struct{}, 1), close: cancel, closed: ctx.Done(), stopped: make(chan struct{}),

		polled:      time.Now(),
		listed:      time.Now(),
		connections: make(chan connection),
		calls:       make(chan *proxyCall),
		retries:     make(chan *proxyCall),
		bypass:      make(chan struct{}, 1),
	}
	if err := l.files.catchUp(true); err != nil {
		cancel()
		return nil, errors.Join(err, l.files.closeHead())
	}
	l.publish(l.files.state)
	go l.run(!o.noPoll)
	return l, nil
}

// Close stops polling. Current keeps its last value.
func (l *FileLog) Close() error {
	l.close()
	select {
	case <-l.stopped:
		return l.files.closeHead()
	case <-time.After(assignmentCloseWait):
		return fmt.Errorf("the volume of %s does not answer", l.files.dir)
	}
}

// Refresh implements Log.
func (l *FileLog) Refresh(ctx context.Context) (*State, error) { return l.Update(ctx, nil) }

// Update implements Log.
func (l *FileLog) Update(ctx context.Context, change func(*Change) error) (*State, error) {
	r := &request{ctx: ctx, change: change, done: make(chan struct{})}
	select {
	case l.requests <- r:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-l.closed:
		return nil, ErrClosed
	}
	var err error
	select {
	case <-r.done:
		return r.state, r.err
	case <-ctx.Done():
		err = ctx.Err()
	case <-l.closed:
		err = ErrClosed
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.abandoned = true
	return nil, err
}

// Hurry implements Log.
func (l *FileLog) Hurry() (stop func()) {
	l.hurried.Add(1)
	parallel.Signal(l.wake)
	return sync.OnceFunc(func() { l.hurried.Add(-1) })
}

func (l *FileLog) run(poll bool) {
	defer close(l.stopped)
	timer := time.NewTimer(assignmentPoll)
	defer timer.Stop()
	for {
		var pollDue <-chan time.Time
		if poll && !l.client.active {
			timer.Reset(time.Until(l.polled.Add(l.pollInterval())))
			pollDue = timer.C
		}
		select {
		case <-l.closed:
			return
		case r := <-l.requests:
			l.serve(l.gather(r))
		case call := <-l.calls:
			l.serveCall(call)
		case result := <-l.client.watch:
			l.watched(result)
		case l.connection = <-l.connections:
			l.server = proxyServer{heard: map[IncarnationID]time.Time{}}
			l.announce()
		case <-l.bypass:
			l.client.leave()
			l.files.cachedHead = cachedHead{} // there is news, whatever the times of head say
			l.poll(false)
		case <-pollDue:
			l.poll(l.listingIsDue())
		case <-l.wake:
		}
		l.publishState()
		l.watchProxy()
		l.pruneIfDue()
	}
}

// publishState passes the state to this process's readers and to the brokers that watch it.
func (l *FileLog) publishState() {
	l.publish(l.files.state)
	l.recordStep()
}

func (l *FileLog) gather(first *request) []*request {
	batch := []*request{first}
	for len(batch) < assignmentBatch {
		select {
		case r := <-l.requests:
			batch = append(batch, r)
		default:
			return batch
		}
	}
	return batch
}

func (l *FileLog) serve(batch []*request) {
	f := &l.files
	err := l.apply(batch)
	l.publishState()
	for _, r := range batch {
		if err != nil {
			r.err = fmt.Errorf("assignment log: %w", err)
		} else if r.err == nil {
			r.state = f.state
		}
		close(r.done)
	}
}

// apply leaves the error of each change in its request.
func (l *FileLog) apply(batch []*request) (err error) {
	f := &l.files
	if !l.client.active {
		if err := f.catchUp(false); err != nil {
			return err
		}
	}
	// listed says that the state has been the newest at some time since the requests were made.
	// A link shows that by itself, but an outcome without one needs a listing.
	for listed := false; ; {
		base := f.state
		l.publishState()
		next := base
		for _, r := range batch {
			next = r.edit(next)
		}
		if next == base && f.last.number < l.client.unsettled {
			// The callers would conclude that a failed append has not happened. An empty entry
			// makes sure that it never will.
			next = NewChange(base).State
		}
		switch {
		case next != base:
			if err := l.appendNext(next); !errors.Is(err, errConflict) {
				return err
			}
		case listed:
			return nil
		default:
			listed = true
			if err = l.readToEnd(); err != nil || f.state == base {
				return err
			}
		}
	}
}

// appendOnVolume links an entry with an id. After errConflict the state has the one that was first.
func (l *FileLog) appendOnVolume(next *State, id uint64) error {
	f := &l.files
	l.client.leave()
	asProxy := l.isProxy(f.state)
	f.unshared = l.hearsFromAll()
	err := f.append(next, id)
	if errors.Is(err, errConflict) {
		return cmp.Or(f.catchUpTo(f.last.number+1, false), err)
	}
	if err != nil {
		return err
	}
	if !asProxy {
		l.announce()
		f.reserveIsShort = f.reserveIsShort || l.isProxy(f.state)
	}
	if f.last.snapshot == f.last.number && l.pruneDue.IsZero() {
		l.pruneDue = time.Now()
	}
	return nil
}

func (r *request) edit(base *State) *State {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err = r.ctx.Err(); r.err != nil || r.abandoned || r.change == nil {
		return base
	}
	next, err := edit(base, r.change)
	if r.err = err; err != nil {
		return base
	}
	return next
}
