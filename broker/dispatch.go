package broker

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/auth/quota"
	"kaas/auth/sasl"
	"kaas/broker/fetchreply"
	"kaas/broker/meter"
	"kaas/broker/observer"
	"kaas/broker/purgatory"
	"kaas/broker/sharefetch"
	"kaas/codec"
	"kaas/internal/bufpool"
	"kaas/internal/contain"
	"kaas/internal/limits"
	"kaas/internal/perloop"
	"kaas/meta"
	"kaas/netio"
	"kaas/obs"
)

// errNotServed is wrapped by the errors of keys and versions that are not
// served: the connection closes, as Kafka's does (SocketServer.processException).
var errNotServed = errors.New("not served")

// connection is the broker's state of one client connection, netio.Conn.Context.
// Owner: the connection's event loop.
type connection struct {
	// What each request touches comes first: among thousands of connections none of it is in the CPU cache.

	// sasl is nil on a listener without authentication.
	sasl *sasl.Session
	// receivedAt is when the frames came that OnFrame is called with now; zero: not asked yet.
	receivedAt time.Time
	// meterMs is clock.MonotonicMillis of the first frame in the Unix second meterSecond.
	meterMs, meterSecond int64
	// wakes may be deferred from OnFrame to OnFramesEnd.
	wakes        deferredWakes
	inFrame      bool
	deepProduces uint8 // see producesCounted
	pipelining   pipelining
	gate         codec.OrderGate
	// produces has the Produce requests that wait to be appended; see produce_queue.go.
	produces codec.AppendQueue
	// earlyAckAt is when its last Produce came that may end before its records are visible.
	// Writer: the goroutine that appends for the connection.
	earlyAckAt time.Time
	quota      quota.Connection // of its user, from the login on
	codec.Session

	conn     *netio.Conn
	meter    meter.Connection
	observer *observer.Observer
	// fetches are those that are parked; they end with the connection.
	fetches purgatory.ConnectionList
	unread  unreadPartition
	// transactionalID of its last transactional produce.
	transactionalID string
	shareState      sharefetch.ConnState
	closed          atomic.Bool
	// copies is used on a network volume; see fetch_copy.go.
	copies  fetchreply.CopyMemory
	reading readingState
	// autoCreator is set only by createTopicsAs.
	autoCreator meta.TopicCreator
}

// connectionOf is the connection that a request came by.
func connectionOf(r *codec.Request) *connection { return r.Session.Context.(*connection) }

// Mute stops reading the connection for a while. It does nothing for a session without a socket.
func (c *connection) Mute(pause time.Duration) {
	if c.conn != nil {
		c.conn.Mute(pause)
	}
}

// dispatcher holds what dispatch reserves for requests under way.
type dispatcher struct {
	inFlight perloop.Of[atomic.Int64]
	// answers bounds the memory of decoded requests and their responses. netio counts the frames.
	answers *codec.AnswerBudget
	readers stalledReaders
	// refusedAnswers limits the lines about requests that it refuses.
	refusedAnswers obs.Limited

	// failures limits the lines about connections closed for what they sent: a peer
	// that is broken comes back at once, for ever.
	failures obs.Limited
	// rejected does so about clients that could not authenticate.
	rejected obs.Limited
}

// OnOpen is called on the connection's event loop.
func (b *Broker) OnOpen(c *netio.Conn) {
	local, remote := c.LocalAddr(), c.RemoteAddr()
	state := &connection{conn: c, observer: b.observer, Session: codec.Session{
		ID: c.ID(), Listener: c.Listener(),
		LocalHost: local.Addr().Unmap().String(), LocalPort: int32(local.Port()),
		RemoteHost: remote.Addr().Unmap().String(), RemotePort: int32(remote.Port()), Principal: codec.AnonymousPrincipal,
	}}
	state.Session.Context = state
	c.Context = state
	now := time.Now()
	b.meters.Open(&state.meter, state.Listener, state.RemoteHost, now)
	b.beginLogin(state)
	if !state.sasl.Pending() {
		state.meter.LogIn(state.Principal, now)
		b.admitPrincipal(state)
		b.enterQuotas(state)
	}
}

// OnClose is called on the connection's event loop, once. Requests under way go
// on; their replies are dropped by netio. Parked fetches end here: nobody waits
// for them any more. What OnFrame refused netio has logged; what a handler failed
// is logged here. Frames that had arrived may still follow; see givenUp.
func (b *Broker) OnClose(c *netio.Conn, err error) {
	state, opened := c.Context.(*connection)
	if !opened {
		return
	}
	state.fetches.Close()
	state.meter.Close(time.Now())
	state.closed.Store(true)
	b.dispatch.readers.forget(state)
	b.shares.Disconnect(state.ID, &state.shareState)
	state.sasl.Close()
	if b.users != nil {
		b.users.Leave(c)
	}
	if failed, ok := errors.AsType[*codec.FailedError](err); ok {
		b.dispatch.failures.Warn(b.Logger, "connection closed because a request failed", "remote", state.RemoteHost, "listener", state.Listener,
			"software", state.ClientSoftwareName, "error", failed.Cause)
	}
}

// OnFrame is called on the connection's event loop with the reference of frame.
// An error closes the connection. It allocates nothing for inline and two-phase
// requests.
func (b *Broker) OnFrame(c *netio.Conn, frame *bufpool.Buf) error {
	state := c.Context.(*connection)
	if state.receivedAt.IsZero() {
		state.receivedAt = time.Now() // once for all that came at once
	}
	receivedAt := state.receivedAt
	state.countRequest(len(frame.B))
	state.inFrame = true
	defer func() {
		state.inFrame = false
		if cause := recover(); cause != nil { // before there was a request, as in a login
			c.Close(&codec.FailedError{Cause: contain.Request.Recovered(b.Logger, cause)})
		}
	}()
	if state.sasl.Settle() {
		b.authenticated(state)
	}
	switch {
	case state.sasl.Failed(), state.sasl.Raw() && state.closed.Load():
		frame.Release()
		return nil
	case state.sasl.Raw():
		b.saslToken(state, frame, receivedAt)
		return nil
	}
	header, body, err := codec.ParseHeader(frame.B)
	if err != nil {
		frame.Release()
		b.refused("malformed")
		return err
	}
	state.meter.Identify(header.ClientID)
	if state.givenUp(header.Key) {
		frame.Release()
		return nil
	}
	if err := state.sasl.Check(header.Key, receivedAt); err != nil {
		frame.Release()
		b.refused("not authenticated")
		return err
	}
	api := b.registry.Load().Lookup(header.Key)
	if api == nil || !api.Serves(header.Version) {
		if header.Key != apiVersionsKey || api == nil {
			frame.Release()
			b.refused("not served")
			return notServed(api, header)
		}
		// KIP-511: a version of ApiVersions that is not known is answered, see
		// apiVersionsAPI, which looks at the version itself.
	}
	request := codec.NewRequest(api, header, body, frame, &state.Session, c.Reserve(), receivedAt, b)
	request.Answers, request.Loop = b.dispatch.answers, c.Loop()
	b.dispatch.inFlight.Get(request.Loop).Add(1)
	b.startInOrder(state, request)
	return nil
}

// handle starts a request, for the first time or after a wait, on the connection's event loop.
func (b *Broker) handle(state *connection, request *codec.Request) {
	defer request.Guard().Recover(b.Logger)
	api, measured := request.API, state.quota.Measured()
	if measured {
		request.Throttler, request.StartedAt = &state.quota, time.Now()
	}
	switch {
	case api.Class == codec.Pool:
		if !b.submit(request, handlePooled) {
			b.awaitPool(request)
		}
	case api.Class == codec.TwoPhase && measured:
		startedAt := request.StartedAt
		api.Handle(request)
		state.quota.Charge(quota.Request, float64(time.Since(startedAt)))
	default:
		api.Handle(request)
	}
}

// OnFramesEnd is called on the connection's event loop.
func (b *Broker) OnFramesEnd(c *netio.Conn) {
	state, opened := c.Context.(*connection)
	if !opened {
		return
	}
	state.receivedAt = time.Time{}
	if len(state.wakes.partitions) > 0 {
		state.wakes.wake(b)
	}
}

func handlePooled(request *codec.Request) {
	if request.Throttler != nil {
		request.StartedAt = time.Now()
	}
	request.API.Handle(request)
}

// enterQuotas gives a connection the quotas of its user (KIP-13, KIP-124). A reply
// leaves at once and tells the throttle time; the connection is muted for as long
// (KIP-219), so what waits is with the client and in the socket, not here.
func (b *Broker) enterQuotas(c *connection) {
	c.quota.Enter(b.Quotas, strings.TrimPrefix(c.Principal, auth.UserPrefix), (*quotaMuter)(c), b.Throttled)
}

// offLoopWhenLarge runs a handler of requests that only read on the worker pool
// when the request is so large that it would hold up the other connections of the
// loop. When the pool is full it runs here all the same: what it costs is bounded
// by the memory for responses.
func (b *Broker) offLoopWhenLarge(handle func(*codec.Request)) func(*codec.Request) {
	return func(r *codec.Request) {
		if len(r.Body) > limits.InlineBodyBytes && b.submit(r, handle) {
			return
		}
		handle(r)
	}
}

// submit hands a request to the worker pool; false: it is full, the request stays.
func (b *Broker) submit(r *codec.Request, handle func(*codec.Request)) bool {
	pool := b.poolOf(r)
	return pool != nil && pool.Submit(codec.Guarded(r, b.Logger, handle))
}

func (b *Broker) poolOf(r *codec.Request) Pool {
	if r.API.DataPlane && b.DataPool != nil {
		return b.DataPool
	}
	return b.Pool
}

func notServed(api *codec.API, header codec.Header) error {
	if api == nil {
		return fmt.Errorf("API key %d version %d: the key is %w", header.Key, header.Version, errNotServed)
	}
	return fmt.Errorf("%s version %d is %w, %d to %d are", api.Name, header.Version, errNotServed, api.MinVersion, api.MaxVersion)
}

func (b *Broker) refused(reason string) {
	if b.Metrics != nil {
		b.Metrics.RequestRefused(reason)
	}
}

// refuse ends a request that would take the broker over one of its bounds.
func (b *Broker) refuse(request *codec.Request, bound string) {
	b.refused(bound)
	if request.API.Refuse != nil {
		request.API.Refuse(request, kerr.ThrottlingQuotaExceeded.Code, limits.RefusedThrottleMs)
		return
	}
	request.Fail(fmt.Errorf("%s: the broker is at its limit: %s", request.API.Name, bound))
}

// RequestEnded implements codec.Observer: it runs on whatever goroutine ended
// the request.
func (b *Broker) RequestEnded(request *codec.Request, replyBytes int) {
	if c, ok := request.Session.Context.(*connection); ok {
		c.meter.Response(c.coarseMillis(), max(replyBytes, 0), request.ErrorCount())
	}
	b.dispatch.inFlight.Get(request.Loop).Add(-1)
	if b.Metrics != nil {
		b.Metrics.RequestEnded(request.Loop, request.API, request.FrameBytes(), time.Since(request.ReceivedAt))
	}
}
