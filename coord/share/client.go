package share

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/clock"
	"kaas/internal/limits"
)

const (
	// shareStateCalls bounds the calls that wait for share coordinators, at about 300 bytes each. Further
	// ones fail at once.
	shareStateCalls = 1 << 17
	// shareStateSummaryCalls leaves the rest to acknowledgements, however many offsets are being described.
	shareStateSummaryCalls = shareStateCalls / 2
	// shareStateRetryFirst doubles up to limits.ShareStateRetryMax.
	shareStateRetryFirst = 5 * time.Millisecond
)

// Transport connects a Client to the brokers. No method blocks.
type Transport interface {
	// Send brings a request to its coordinator, once. After COORDINATOR_NOT_AVAILABLE the request takes
	// effect before all later ones for its key, or never.
	Send(r *StateRequest, done func(State, *kerr.Error))
	// Exists reports whether the cluster has the partition.
	Exists(key Key) bool
	// TellLeader has the partition's leader call Client.Replaced, if that is another broker.
	TellLeader(key Key, done func())
	// ConfirmLeader finds out whether leaderEpoch is still the newest of the partition after the call.
	ConfirmLeader(key Key, leaderEpoch int32, done func(newest bool))
}

// Client is the Store of a broker. It retries, and keeps the order of the calls for one key meanwhile.
type Client struct {
	transport Transport
	timeout   time.Duration
	closed    atomic.Bool
	watcher   atomic.Pointer[func(Key)]

	mu sync.Mutex
	// +checklocks:mu
	lanes map[Key]lane
	// +checklocks:mu
	calls int
}

// lane has the calls for one key. Writes commute, so any number of them may run, and share a commit.
// A call that is not concurrent runs alone.
type lane struct {
	running int
	alone   bool
	waiting []*call
}

type call struct {
	StateRequest
	client   *Client
	deadline time.Time
	retries  int
	// One of these is set.
	done     func(*kerr.Error)
	answered func(State, *kerr.Error)
}

func (c *call) concurrent() bool { return c.Op == OpWrite || c.Op == OpSummary }

// NewClient returns a Client that retries each call for timeout.
func NewClient(transport Transport, timeout time.Duration) *Client {
	return &Client{transport: transport, timeout: timeout, lanes: map[Key]lane{}}
}

// Close ends the retries.
func (c *Client) Close() { c.closed.Store(true) }

// Initialize implements Store.
func (c *Client) Initialize(key Key, stateEpoch int32, startOffset int64, done func(*kerr.Error)) {
	if !c.transport.Exists(key) {
		done(kerr.UnknownTopicOrPartition)
		return
	}
	c.begin(&call{StateRequest: StateRequest{Op: OpInitialize, Key: key, State: State{StateEpoch: stateEpoch, StartOffset: startOffset}}, done: done})
}

// Read implements Store.
func (c *Client) Read(key Key, leaderEpoch int32, done func(State, *kerr.Error)) {
	c.begin(&call{StateRequest: StateRequest{Op: OpRead, Key: key, State: State{LeaderEpoch: leaderEpoch}}, answered: done})
}

// Write implements Store.
func (c *Client) Write(key Key, change State, done func(*kerr.Error)) {
	c.begin(&call{StateRequest: StateRequest{Op: OpWrite, Key: key, State: change}, done: done})
}

// Delete implements Store.
func (c *Client) Delete(key Key, done func(*kerr.Error)) {
	c.begin(&call{StateRequest: StateRequest{Op: OpDelete, Key: key}, done: done})
}

// Summary implements Store.
func (c *Client) Summary(key Key, done func(State, *kerr.Error)) {
	c.begin(&call{StateRequest: StateRequest{Op: OpSummary, Key: key}, answered: done})
}

// Restore stores the state from a backup. A repeated call keeps what the group has done since.
func (c *Client) Restore(key Key, state State, done func(*kerr.Error)) {
	c.begin(&call{StateRequest: StateRequest{Op: OpRestore, Key: key, State: state}, done: done})
}

// Watch implements Store.
func (c *Client) Watch(replaced func(Key)) { c.watcher.Store(&replaced) }

// Replaced tells this broker's watcher.
func (c *Client) Replaced(key Key) {
	if replaced := c.watcher.Load(); replaced != nil {
		(*replaced)(key)
	}
}

func (c *Client) begin(next *call) {
	next.client, next.deadline, next.retries = c, time.Now().Add(c.timeout), 0
	c.mu.Lock()
	if c.calls >= shareStateCalls || next.Op == OpSummary && c.calls >= shareStateSummaryCalls {
		c.mu.Unlock()
		next.tell(State{}, kerr.CoordinatorNotAvailable)
		return
	}
	l := c.lanes[next.Key]
	runs := len(l.waiting) == 0 && l.admit(next)
	if !runs {
		l.waiting = append(l.waiting, next)
	}
	c.lanes[next.Key] = l
	c.calls++
	c.mu.Unlock()
	if runs {
		next.send()
	}
}

func (l *lane) admit(c *call) bool {
	if l.running > 0 && (l.alone || !c.concurrent()) {
		return false
	}
	l.running, l.alone = l.running+1, !c.concurrent()
	return true
}

// leave returns the calls that may run once one for this key has ended.
func (c *Client) leave(key Key) []*call {
	c.mu.Lock()
	defer c.mu.Unlock()
	l, n := c.lanes[key], 0
	for l.running--; n < len(l.waiting) && l.admit(l.waiting[n]); {
		n++
	}
	admitted := l.waiting[:n]
	if l.waiting = l.waiting[n:]; l.running == 0 {
		delete(c.lanes, key)
	} else {
		c.lanes[key] = l
	}
	c.calls--
	return admitted
}

func (c *call) send() { c.client.transport.Send(&c.StateRequest, c.receive) }

func (c *call) receive(state State, err *kerr.Error) {
	client := c.client
	switch {
	case err == kerr.CoordinatorNotAvailable && !client.closed.Load() && time.Now().Before(c.deadline):
		backoff := clock.Backoff{First: shareStateRetryFirst, Max: limits.ShareStateRetryMax}
		pause := backoff.Delay(c.retries)
		c.retries++
		time.AfterFunc(pause, c.send)
	case err == kerr.FencedLeaderEpoch && c.Op == OpRead && c.StaleEpoch == 0:
		// A log that was imported, repaired or migrated can go on in a lower epoch than one that had no records.
		client.transport.ConfirmLeader(c.Key, c.State.LeaderEpoch, func(newest bool) {
			if c.StaleEpoch = state.LeaderEpoch; newest {
				c.send()
			} else {
				c.end(State{}, err)
			}
		})
	case c.replaces() && (err == nil || err == kerr.CoordinatorNotAvailable):
		client.Replaced(c.Key)
		client.transport.TellLeader(c.Key, func() { c.end(state, err) })
	default:
		c.end(state, err)
	}
}

func (c *call) replaces() bool {
	return c.Op == OpDelete || c.Op == OpRestore || c.Op == OpInitialize && !keepsState(c.State.StartOffset)
}

func (c *call) end(state State, err *kerr.Error) {
	admitted := c.client.leave(c.Key)
	c.tell(state, err)
	for _, next := range admitted {
		next.send()
	}
}

func (c *call) tell(state State, err *kerr.Error) {
	if c.done != nil {
		c.done(err)
	} else {
		c.answered(state, err)
	}
}
