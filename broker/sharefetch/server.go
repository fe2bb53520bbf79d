// Package sharefetch serves the consumers of share groups (KIP-932) on a partition's leader: the
// requests ShareFetch and ShareAcknowledge. docs/dev/share-groups.md has the design.
//
// The rules are in the state machines of coord/share, which do no I/O. This package runs them:
//
//   - A sharePartition is the state of one group in one partition: which records are locked, and by
//     which member. It is loaded from the share coordinator at its first use, and writes every
//     acknowledgement there. The table has those that are in memory.
//   - An operation is one request. It applies its acknowledgements, and a ShareFetch then reads the
//     log and acquires records, or parks until there are some.
//
// Nothing here blocks an event loop. A read that may wait for the disk runs on a cold worker of the
// broker, and dead letters are written by goroutines of their own.
package sharefetch

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/auth/quota"
	"kaas/broker/fetchreply"
	"kaas/broker/purgatory"
	"kaas/broker/served"
	"kaas/codec"
	"kaas/coord/share"
	"kaas/internal/budget"
	"kaas/internal/delay"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

// defaultIdleTime is how long a share partition without fetches and locks stays in memory.
const defaultIdleTime = 5 * time.Minute

// Options are what a Server works with.
type Options struct {
	Host    Host
	Catalog *served.Catalog
	Images  *meta.Images
	Config  *config.Broker
	Logs    *logstore.Store
	Clock   func() time.Time
	Logger  *slog.Logger
	// Faults limits the warnings that every request could repeat.
	Faults *obs.Limited

	// Purgatory has the deadlines and the memory of parked fetches.
	Purgatory *purgatory.Purgatory
	// ColdWorkers run what may wait for a disk or take long.
	ColdWorkers *delay.Queue
	// GroupMemory is charged for share partitions, and SessionMemory for share sessions.
	GroupMemory, SessionMemory *budget.Share

	// TopicCreator creates dead-letter topics.
	TopicCreator meta.TopicCreator
	// Cluster is nil unless other brokers may lead a dead-letter topic.
	Cluster *Cluster
}

// Host is what ShareFetch has in common with the broker's Fetch and ListOffsets. No method blocks.
type Host interface {
	// MayRead asks the authorizer whether the client of a request may read a group or a topic.
	MayRead(r *codec.Request, resource auth.ResourceType, name string) bool
	// NodeEndpoints returns the encoded array of the brokers that have the client's listener.
	NodeEndpoints(*codec.Session) []byte
	// Resident reports whether records are in the page cache.
	Resident(*logstore.Slice) bool
	// ReadError returns the error code for a failed read, and logs what needs an operator.
	ReadError(p *served.Partition, offset int64, err error) *kerr.Error
	// WakeAfterDownload wakes the fetches of a partition when done is closed.
	WakeAfterDownload(p *served.Partition, done <-chan struct{})
	// WhenVisible calls then, on any goroutine, when all that the partitions have now is visible to
	// readers. Elements may be nil. If it is visible already, WhenVisible only returns false.
	WhenVisible(partitions []*served.Partition, then func()) (waits bool)
	// OffsetForTime looks up the first record at or after a time, or else the end of the log, and calls
	// done on another goroutine. If too many lookups are in progress, it only returns false.
	OffsetForTime(log *logstore.Partition, timestampMs int64, done func(int64, error)) (started bool)
}

// Conn is a client's connection. The Session.Context of every request must implement it.
type Conn interface {
	quota.Holder
	quota.Muter
	// Closed is true from before Server.Disconnect is called for the connection.
	Closed() bool
	// FollowsEarlyAck reports whether records that the connection has produced before a request may
	// not be visible yet.
	FollowsEarlyAck(*codec.Request) bool
	// Continue runs the next step of a request on the event loop. A lone one may run at once instead.
	Continue(step *delay.Job, lone bool)
	// CountRead counts the bytes of a partition's batches in a response.
	CountRead(p *served.Partition, bytes int)
	// CopyMemory is for records from a network volume.
	CopyMemory() *fetchreply.CopyMemory
	// ShareState returns the same ConnState at every call.
	ShareState() *ConnState
}

// ConnState is what this package keeps in a connection.
type ConnState struct {
	// lastGroup is the group of the last share session that it has opened, or nil. It is cut by
	// codec.KeptText.
	lastGroup atomic.Pointer[string]
}

// Server has the share sessions and the share partitions of a broker.
type Server struct {
	Options
	// states is the share coordinator, or the way to it.
	states   share.Store
	sessions share.SessionCache
	table    table
	usage    usage
	counters counters

	// started is the zero of nowMs.
	started time.Time
	// idleTime is defaultIdleTime, except in tests.
	idleTime time.Duration
	// ctx ends with Stop.
	ctx    context.Context
	cancel context.CancelFunc
	// deadLetterSlots has an element for each running writer of dead letters.
	deadLetterSlots chan struct{}
}

// New returns a server. Call UseStateStore before the first request.
func New(o Options) *Server {
	s := &Server{
		Options:         o,
		started:         time.Now(),
		idleTime:        defaultIdleTime,
		deadLetterSlots: make(chan struct{}, deadLetterWriters),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.sessions.MaxSessions = int(o.Config.GroupShareMaxShareSessions)
	s.sessions.MaxSessionPartitions = limits.FetchPartitions
	s.sessions.Memory = o.SessionMemory
	return s
}

// UseStateStore sets where share partitions are stored. One whose state is changed there by somebody
// else, such as an administrator, is dropped and loaded again.
func (s *Server) UseStateStore(store share.Store) {
	s.states = store
	store.Watch(func(key share.Key) {
		if sp := s.table.find(key.Group, partitionOf(key)); sp != nil {
			sp.drop(nil)
		}
	})
}

// Stop drops all share partitions and loads no more. Their fetches get NOT_LEADER_OR_FOLLOWER.
func (s *Server) Stop() {
	s.cancel()
	for _, sp := range s.table.all() {
		sp.drop(kerr.NotLeaderForPartition)
	}
}

// Disconnect ends the sessions of a closed connection. It does not block.
//
// The share partitions of a group without sessions leave the memory, as in Kafka. The group's offsets
// may be altered now, and the state store's notice of that can get lost.
func (s *Server) Disconnect(connectionID uint64, state *ConnState) {
	last := state.lastGroup.Load()
	if last == nil {
		return
	}
	go func() { // the sessions may have very many partitions
		groups := s.table.groupsKeptAs(*last)
		s.sessions.Disconnect(connectionID, func(key share.SessionKey, entries []share.SessionEntry) {
			groups[key.Group] = true
			s.releaseLocks(key, entries, func() {})
		})
		for group := range groups {
			if s.sessions.HasGroup(group) {
				continue
			}
			for _, sp := range s.table.ofGroup(group) {
				sp.retire()
			}
		}
	}()
}

// releaseLocks gives up the locks of a session that has ended. It calls done once for each entry.
func (s *Server) releaseLocks(key share.SessionKey, entries []share.SessionEntry, done func()) {
	for _, e := range entries {
		if sp := s.table.find(key.Group, e.TopicPartition); sp != nil {
			sp.release(key.Member, done)
		} else {
			done()
		}
	}
}

// nowMs is the monotonic clock of the record locks.
func (s *Server) nowMs() int64 { return time.Since(s.started).Milliseconds() }

func (s *Server) groupConfig(group string) config.ShareDelivery {
	return s.Config.ShareDelivery(s.Images.Load().GroupConfig(group))
}
