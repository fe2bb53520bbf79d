package netio

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/loopback"
)

// Server serves all listeners.
type Server struct {
	config    Config
	listeners []*listener         // immutable; several may have one name
	addrs     map[string]net.Addr // immutable
	loops     []*loop             // immutable
	engine    *engine
	writable  *writePoller
	quota     *quota
	ipRate    atomic.Pointer[IPConnectionRate]
	ipRates   ipRates
	frames    *frameMemory
	sockets   socketMemory
	pressure  chan struct{} // see watchPressure
	enrolling chan struct{} // one element for each socket that is being enrolled
	moving    chan struct{} // one element for each connection that is being moved
	loads     loopLoads

	handshakes handshakes

	lastID    atomic.Uint64
	nowMs     atomic.Int64 // coarse clock of the janitor, for idleness only
	ending    atomic.Bool  // Close was called: connections end
	draining  atomic.Bool  // no further request is read
	drainOnce sync.Once
	// finishing counts the connections that Drain reads to their end, and the loops that have not
	// looked for theirs yet.
	finishing atomic.Int64

	accepted    atomic.Int64 // connections that were opened
	refusedByIP atomic.Int64 // closed at once: max.connections.per.ip
	moved       atomic.Int64 // to another loop
	awaitedRoom atomic.Int64 // had to wait for max.connections

	delayedByRate    atomic.Int64
	refusedByRate    atomic.Int64
	failedHandshakes atomic.Int64
	heldSockets      atomic.Int64 // refused for their rate and not closed yet

	malformed      logLimiter
	acceptFaults   logLimiter
	quotaFaults    logLimiter
	tlsFaults      logLimiter
	slowHandshakes logLimiter
	memoryFaults   logLimiter

	acceptors  sync.WaitGroup // also handshakes, enrollments and delayed closes
	stopAccept sync.Once
	stopping   chan struct{} // closed by StopAccepting

	closeOnce   sync.Once
	closed      chan struct{} // closed when everything has ended
	closeErr    error         // of the engine; read after closed
	stopJanitor chan struct{}
	janitorDone chan struct{}
}

const (
	defaultMaxRequestBytes = 100 << 20 // socket.request.max.bytes
	defaultMaxIdleMs       = 600_000   // connections.max.idle.ms
)

// SetConnectionLimits replaces all limits on connections. Connections above a lower limit stay. Any
// goroutine.
func (s *Server) SetConnectionLimits(limits ConnectionLimits) { s.quota.setLimits(limits) }

// IPConnectionRate returns how many connections per second an address may open, and false if it has
// no limit. It is called for each new connection, from several goroutines, and must not block.
type IPConnectionRate func(ip netip.Addr) (perSecond float64, limited bool)

// LimitIPConnectionRate sets the source of the connection_creation_rate quotas. Any goroutine.
func (s *Server) LimitIPConnectionRate(rate IPConnectionRate) { s.ipRate.Store(&rate) }

// Start listens on every listener, then serves. An error leaves nothing behind.
func Start(config Config) (*Server, error) {
	if err := config.complete(); err != nil {
		return nil, err
	}
	s := &Server{
		config:      config,
		addrs:       map[string]net.Addr{},
		quota:       newQuota(),
		frames:      newFrameMemory(config.Memory.Requests),
		sockets:     socketMemory{share: config.Memory.Sockets},
		pressure:    make(chan struct{}, 1),
		enrolling:   make(chan struct{}, netEnrollments),
		moving:      make(chan struct{}, netMovesAtOnce),
		loads:       newLoopLoads(config.NumNetworkThreads),
		stopping:    make(chan struct{}),
		closed:      make(chan struct{}),
		stopJanitor: make(chan struct{}),
		janitorDone: make(chan struct{}),
	}
	for _, limiter := range []*logLimiter{&s.malformed, &s.acceptFaults, &s.quotaFaults, &s.tlsFaults, &s.slowHandshakes, &s.memoryFaults} {
		limiter.logger = config.Logger
	}
	if config.QueuedMaxRequestBytes > 0 {
		s.frames.share.Cap(max(config.QueuedMaxRequestBytes, limits.BufLargestBytes))
	}
	s.sockets.distantSendBytes = distantSendBufferBytes(s.sockets.share)
	s.quota.useMemory(config.Memory.Connections, config.Listeners)
	s.quota.limitDescriptors(config.MaxDescriptors)
	s.handshakes.useMemory(config.Memory.Connections, cmp.Or(config.maxHandshakes, limits.NetHandshakes))
	s.handshakes.timeout = cmp.Or(config.handshakeTimeout, limits.NetHandshakeTimeout)
	s.handshakes.cpu = make(chan struct{}, config.NumNetworkThreads)
	if config.ConnectionLimits != nil {
		s.quota.setLimits(*config.ConnectionLimits)
	}
	s.nowMs.Store(clock.MonotonicMillis(time.Now()))
	if err := s.listenAll(); err != nil {
		return nil, errors.Join(err, s.closeListeners())
	}
	if err := s.startLoops(); err != nil {
		return nil, errors.Join(err, s.closeListeners())
	}
	go s.janitor()
	for _, l := range s.listeners {
		s.acceptors.Add(1)
		go s.accept(l.name, l)
	}
	return s, nil
}

// complete checks the configuration and fills in defaults.
func (c *Config) complete() error {
	if c.Handler == nil {
		return errors.New("netio: no handler")
	}
	if len(c.Listeners) == 0 {
		return errors.New("no listener is configured")
	}
	c.Listeners = append([]Listener(nil), c.Listeners...)
	for i := range c.Listeners {
		if c.Listeners[i].Network == "" {
			c.Listeners[i].Network = "tcp"
		}
	}
	if c.NumNetworkThreads <= 0 {
		c.NumNetworkThreads = runtime.GOMAXPROCS(0)
	}
	if c.MaxRequestBytes <= 0 {
		c.MaxRequestBytes = defaultMaxRequestBytes
	}
	if c.MaxInFlightPerConnection <= 0 {
		c.MaxInFlightPerConnection = limits.NetInFlightPerConnection
	}
	if c.ConnectionsMaxIdleMs == 0 {
		c.ConnectionsMaxIdleMs = defaultMaxIdleMs
	}
	if c.CloseLinger <= 0 {
		c.CloseLinger = netLingerMs * time.Millisecond
	}
	if c.Memory == nil {
		c.Memory = &budget.Budget{}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return nil
}

func (s *Server) listenAll() error {
	for _, l := range s.config.Listeners {
		if _, twice := s.addrs[l.Name]; twice {
			return fmt.Errorf("listener %s is configured twice", l.Name)
		}
		sockets, err := loopback.Listen(l.Address, func(address string) (*listener, error) {
			l.Address = address
			return listen(l, &s.config)
		})
		if err != nil {
			return err
		}
		s.listeners = append(s.listeners, sockets...)
		s.addrs[l.Name] = sockets[0].Addr()
	}
	return nil
}

func (s *Server) startLoops() (err error) {
	defer func() {
		if err != nil {
			for _, l := range s.loops {
				err = errors.Join(err, l.closeWake())
			}
		}
	}()
	for range s.config.NumNetworkThreads {
		l, err := newLoop(s)
		if err != nil {
			return fmt.Errorf("event loop: %w", err)
		}
		s.loops = append(s.loops, l)
	}
	writable, err := startWritePoller()
	if err != nil {
		return err
	}
	s.writable = writable
	s.engine, err = startEngine(&s.config, s.loops)
	if err != nil {
		writable.stop()
		return err
	}
	return nil
}

// Addrs returns the bound address of each listener by its name.
func (s *Server) Addrs() map[string]net.Addr {
	addrs := make(map[string]net.Addr, len(s.addrs))
	for name, a := range s.addrs {
		addrs[name] = a
	}
	return addrs
}

// StopAccepting closes the listeners and returns when no connection can come any more. Those that exist go on.
func (s *Server) StopAccepting() {
	s.stopAccept.Do(func() {
		close(s.stopping)
		s.quota.end()
		s.handshakes.stop()
		if err := s.closeListeners(); err != nil {
			s.config.Logger.Warn("close the listeners", "error", err)
		}
	})
	s.acceptors.Wait()
}

func (s *Server) closeListeners() error {
	var errs []error
	for _, l := range s.listeners {
		errs = append(errs, l.Close())
	}
	return errors.Join(errs...)
}

// Drain reads no further requests, on any connection, and waits until every reply that is owed has been handed to the
// system. Requests that are half read are forgotten. Only a connection whose peer has ended is read to its end.
func (s *Server) Drain(ctx context.Context) error {
	s.drainOnce.Do(func() {
		s.finishing.Add(int64(len(s.loops)))
		s.draining.Store(true)
		for _, l := range s.loops {
			l.tick.Store(true)
			l.wake()
		}
	})
	const pause = 2 * time.Millisecond
	ticker := time.NewTicker(pause)
	defer ticker.Stop()
	for {
		owed := s.finishing.Load()
		for _, l := range s.loops {
			owed += l.openSlots.Load()
		}
		if owed == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%d responses are still pending: %w", owed, ctx.Err())
		case <-ticker.C:
		}
	}
}

// Close closes every connection and stops everything that the server has started. It may be called again, to wait
// longer.
func (s *Server) Close(ctx context.Context) error {
	s.closeOnce.Do(func() {
		go func() {
			s.StopAccepting()
			s.endMoves()
			close(s.stopJanitor)
			<-s.janitorDone
			s.endConnections()
			s.closeErr = s.engine.stop()
			for _, l := range s.loops {
				l.closeDetached()
				s.closeErr = errors.Join(s.closeErr, l.rest.end(), l.closeWake())
			}
			s.writable.stop()
			close(s.closed)
		}()
	})
	select {
	case <-s.closed:
		return s.closeErr
	case <-ctx.Done():
		return fmt.Errorf("the event loops have not stopped: %w", ctx.Err())
	}
}

// endConnections ends every connection and waits, as long as one may linger, until replies on their way have arrived.
func (s *Server) endConnections() {
	s.ending.Store(true)
	for _, l := range s.loops {
		l.tick.Store(true)
		l.wake()
	}
	const pause = time.Millisecond
	ticker := time.NewTicker(pause)
	defer ticker.Stop()
	for deadline := time.Now().Add(s.config.CloseLinger); s.quota.count() > 0 && time.Now().Before(deadline); {
		<-ticker.C
	}
}

// janitor keeps the coarse clock and asks the loops to look for idle connections.
func (s *Server) janitor() {
	defer close(s.janitorDone)
	const shortest, longest = 10, 5_000 // milliseconds
	every := int64(longest)
	if idle := s.config.ConnectionsMaxIdleMs; idle > 0 {
		every = min(max(idle/10, shortest), longest)
	}
	ticker := time.NewTicker(clock.FromMillis(every))
	defer ticker.Stop()
	reviewInterval := cmp.Or(s.config.reviewInterval, netReviewInterval)
	var reviewDue <-chan time.Time
	pressure := s.pressure // nil while a review is due
	for {
		select {
		case <-s.stopJanitor:
			return
		case <-pressure:
			pressure, reviewDue = nil, time.After(reviewInterval)
		case <-reviewDue:
			pressure = s.pressure
			if s.review() {
				s.watchPressure()
			}
		case <-ticker.C:
			s.nowMs.Store(clock.MonotonicMillis(time.Now()))
			s.quota.recheck()
			for _, l := range s.listeners {
				s.sizeFirstWindows(l)
			}
			if s.config.alwaysRest || s.config.neverRest {
				continue
			}
			for _, l := range s.loops {
				l.tick.Store(true)
				l.wake()
			}
		}
	}
}

// Stats are counters since the start, and what is open now.
type Stats struct {
	Connections   int
	Accepted      int64 // connections that were opened
	RefusedByIP   int64 // connections closed at once for max.connections.per.ip
	AwaitedRoom   int64 // connections that had to wait for others to close, for max.connections
	OpenSlots     int64 // requests that were read and whose reply has not left
	ReceivedBytes int64
	SentBytes     int64
	OutboundBytes int64 // of replies that are ready and have not left
	Wakes         int64 // of event loops by other goroutines
	Moved         int64 // connections, from one event loop to another

	DelayedByRate    int64 // connections that waited for max.connection.creation.rate
	RefusedByRate    int64 // connections closed for the connection_creation_rate of their address
	FailedHandshakes int64 // TLS handshakes that failed, timed out or were replaced
}

// Stats sums up the loops. Any goroutine.
func (s *Server) Stats() Stats {
	stats := Stats{Connections: s.quota.count(), Accepted: s.accepted.Load(), RefusedByIP: s.refusedByIP.Load(), AwaitedRoom: s.awaitedRoom.Load()}
	stats.DelayedByRate, stats.RefusedByRate = s.delayedByRate.Load(), s.refusedByRate.Load()
	stats.Moved = s.moved.Load()
	stats.FailedHandshakes = s.failedHandshakes.Load()
	for _, l := range s.loops {
		stats.OpenSlots += l.openSlots.Load()
		stats.ReceivedBytes += l.receivedBytes.Load()
		stats.SentBytes += l.sentBytes.Load()
		stats.OutboundBytes += l.outboundBytes.Load()
		stats.Wakes += l.wakes.Load()
	}
	return stats
}
