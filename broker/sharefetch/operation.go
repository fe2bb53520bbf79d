package sharefetch

import (
	"bytes"
	"cmp"
	"container/list"
	"slices"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/broker/fetchreply"
	"kaas/broker/purgatory"
	"kaas/broker/served"
	"kaas/codec"
	"kaas/coord/share"
	"kaas/internal/bufpool"
	"kaas/internal/delay"
	"kaas/logstore"
	"kaas/meta/config"
)

const (
	// sessionLimitWait bounds the delay of SHARE_SESSION_LIMIT_REACHED. Clients ask again at once, so the
	// refusal waits for the request's max_wait_ms, but it must not hold memory for weeks.
	sessionLimitWait = 2 * time.Second
	// maxMemberIDLength is the length of a UUID as text, and Kafka's limit.
	maxMemberIDLength = 36
	// inlinePartitions is the largest session that is served on an event loop, at some microseconds for
	// each partition. A larger one goes to the cold workers.
	inlinePartitions = 1_000
)

// operation is one ShareFetch or ShareAcknowledge. Its steps run one after the other, each on the
// goroutine that ended the one before:
//
//  1. The session is checked and the acknowledgements are applied, in request order.
//  2. When they are committed, a closing session releases its locks. Any other ShareFetch acquires
//     records or waits for some. Acquiring earlier would hold locks idle during the sync.
//  3. With records, a broker of a cluster reads its fence. Then the response leaves.
type operation struct {
	server  *Server
	request *codec.Request
	conn    Conn
	key     share.SessionKey
	epoch   int32
	renews  bool
	config  config.ShareDelivery
	session *share.Session
	entries []share.SessionEntry
	reply   fetchreply.Writer

	// acks are the partitions that the request names, if it acknowledges anything.
	acks []item
	// pending counts the writes that the current step waits for.
	pending atomic.Int32

	// The rest is for a ShareFetch.

	// fetches are the partitions of the session.
	fetches []item
	// wants.MaxRecords and maxBytes go down as records are acquired.
	wants              share.Fetch
	minBytes, maxBytes int
	maxWait            time.Duration
	// partitionBytes is each partition's part of maxBytes.
	partitionBytes int
	// recordBytes and ranges count the records and their acquired ranges in the response.
	recordBytes, ranges int
	// urgent is set if the response should leave even without records.
	urgent bool
	// readsAgain is set if the last collect has stopped early, to let other work run.
	readsAgain bool
	// awaitedMove is set once it has waited for a partition's move.
	awaitedMove bool

	parked purgatory.Request
	// linked is set while its share partitions and the deadline can signal it.
	linked bool
	// parkedBytes is what it has taken of the purgatory's memory.
	parkedBytes int64
	deadline    delay.Deadline
	// cold continues it on a cold worker.
	cold delay.Job
}

// item is one partition of a request with its result.
type item struct {
	share.SessionEntry
	// partition is nil if the lookup has failed. code is the error of the lookup or of the fetch.
	partition *served.Partition
	code      *kerr.Error

	acks   []share.Ack
	ackErr *share.PartitionError

	share *sharePartition
	// waiter is the place in share.waiters.
	waiter *list.Element
	// examined is set if the share partition could give out more locks. Kafka leaves others out of the response.
	examined bool
	// offset is that of the last read.
	offset   int64
	acquired []share.StateBatch
	slice    logstore.Slice
	// copied has the bytes of slice if they are from a network volume.
	copied *bufpool.Buf
}

func (p *item) name() served.PartitionName {
	return served.PartitionName{ByID: true, TopicID: p.TopicID, Index: p.Index}
}

func compareItems(a, b *item) int {
	return cmp.Or(bytes.Compare(a.TopicID[:], b.TopicID[:]), cmp.Compare(a.Index, b.Index))
}

// begin checks the group and the member. It returns nil if it has answered the request.
func (s *Server) begin(request *codec.Request, group, member *string, epoch int32) *operation {
	switch {
	case group == nil:
		refuse(request, kerr.InvalidRequest, "The request has no group id.")
		return nil
	case !s.Host.MayRead(request, auth.ResourceGroup, *group):
		refuse(request, kerr.GroupAuthorizationFailed, "")
		return nil
	case member == nil || *member == "" || utf8.RuneCountInString(*member) > maxMemberIDLength:
		refuse(request, kerr.InvalidRequest, "The member id must have 1 to 36 characters.")
		return nil
	}
	o := &operation{
		server:  s,
		request: request,
		conn:    request.Session.Context.(Conn),
		key:     share.SessionKey{Group: *group, Member: *member},
		epoch:   epoch,
		config:  s.groupConfig(*group),
	}
	o.parked.Own()
	return o
}

// refuse answers the whole request with an error. The message may be empty.
func refuse(request *codec.Request, code *kerr.Error, message string) {
	var text *string
	if message != "" {
		text = &message
	}
	request.Respond(refusal(request.Key, code.Code, text, 0))
}

// refuseAtLimit is the codec.API.Refuse of both requests.
func refuseAtLimit(request *codec.Request, code int16, throttleMs int32) {
	request.Respond(refusal(request.Key, code, nil, throttleMs))
}

func refusal(key, code int16, message *string, throttleMs int32) kmsg.Response {
	if key == fetchKey {
		return &kmsg.ShareFetchResponse{ErrorCode: code, ErrorMessage: message, ThrottleMillis: throttleMs}
	}
	return &kmsg.ShareAcknowledgeResponse{ErrorCode: code, ErrorMessage: message, ThrottleMillis: throttleMs}
}

// applySession opens, continues or closes the share session. It returns false if it has refused the request.
func (o *operation) applySession(change *share.SessionRequest) bool {
	s, request := o.server, o.request
	change.SessionKey, change.Epoch, change.Connection = o.key, o.epoch, request.Session.ID
	var code *kerr.Error
	o.session, o.entries, code = s.sessions.Apply(change)
	switch {
	case code == kerr.ShareSessionLimitReached:
		s.counters.refusedSessions.Add(1)
		request.ReleaseFrame()
		request.ReleaseAnswer()
		time.AfterFunc(min(o.maxWait, sessionLimitWait), func() {
			refuse(request, code, "The broker has too many share sessions, or no memory for their partitions. "+
				"See group.share.max.share.sessions and the memory limit.")
		})
	case code != nil:
		refuse(request, code, "")
	case o.epoch == share.OpenSessionEpoch:
		state := o.conn.ShareState()
		state.lastGroup.Store(new(codec.KeptText(o.key.Group)))
		if o.conn.Closed() { // a large request runs off the event loop, and may have missed the close
			s.Disconnect(request.Session.ID, state)
		}
	}
	return code == nil
}

// resolve finds the partitions and asks whether they may be read.
func (o *operation) resolve(items []item) {
	s := o.server
	lastTopic, allowed := "", true
	for i := range items {
		p := &items[i]
		l, code := s.Catalog.Find(p.name())
		p.partition, p.code = l.Partition, code
		if code == kerr.UnknownTopicID {
			continue
		}
		if name := s.Catalog.TopicName(p.TopicID); name != lastTopic {
			lastTopic = name
			allowed = s.Host.MayRead(o.request, auth.ResourceTopic, name)
		}
		if !allowed {
			p.partition, p.code = nil, kerr.TopicAuthorizationFailed
		}
	}
}

// acknowledge applies o.acks and calls next when they are all committed or refused.
func (o *operation) acknowledge(next func()) {
	// Of a partition that is named twice, the last entry counts.
	slices.Reverse(o.acks)
	slices.SortStableFunc(o.acks, func(a, b item) int { return compareItems(&a, &b) })
	o.acks = slices.CompactFunc(o.acks, func(a, b item) bool { return a.TopicPartition == b.TopicPartition })
	o.resolve(o.acks)
	s, applied := o.server, false
	done := o.countDown(len(o.acks)+1, next)
	for i := range o.acks {
		p := &o.acks[i]
		if p.code != kerr.UnknownTopicID {
			p.ackErr = share.CheckAcks(p.acks, o.renews)
		}
		if p.ackErr == nil && p.code != nil {
			p.ackErr = &share.PartitionError{Code: p.code.Code}
		}
		p.code = nil
		if p.ackErr != nil || len(p.acks) == 0 {
			done()
			continue
		}
		applied = true
		sp := s.current(o.key.Group, p.partition)
		if sp == nil {
			p.ackErr = errNoLocks
			done()
			continue
		}
		sp.acknowledge(o.key.Member, &o.config, p.acks, func(err *share.PartitionError) {
			p.ackErr = err
			if err == nil {
				s.counters.countAcks(p.acks)
			}
			done()
		})
	}
	if !applied { // Kafka then reports only the errors
		o.acks = slices.DeleteFunc(o.acks, func(p item) bool { return p.ackErr == nil })
	}
	done()
}

// countDown returns a function whose nth call runs next.
func (o *operation) countDown(n int, next func()) func() {
	o.pending.Store(int32(n))
	return func() {
		if o.pending.Add(-1) == 0 {
			next()
		}
	}
}

// closeOrRespond ends a request that fetches nothing. The response to the last request of a session
// waits for the release of its locks, so that the records are available when the consumer has closed.
func (o *operation) closeOrRespond() {
	if o.epoch != share.CloseSessionEpoch {
		o.respond()
		return
	}
	o.offLoopIfWide(func() {
		done := o.countDown(len(o.entries)+1, o.respond)
		o.server.releaseLocks(o.key, o.entries, done)
		done()
	})
}

func (o *operation) isWide() bool { return len(o.entries) > inlinePartitions }

// offLoopIfWide runs a step that visits every partition of the session.
func (o *operation) offLoopIfWide(step func()) {
	if !o.isWide() {
		step()
		return
	}
	o.server.ColdWorkers.Push(&delay.Job{Run: func() {
		defer o.request.Guard().Recover(o.server.Logger)
		step()
	}})
}

// recoverPanic is deferred by every goroutine that continues the operation. It frees what the operation
// holds and fails the request. The record locks end with the connection's session.
func (o *operation) recoverPanic(request *codec.Request, guard codec.Guard) {
	cause := recover()
	if cause == nil {
		return
	}
	err := guard.Recovered(o.server.Logger, cause)
	if guard.Ended() {
		return
	}
	o.unlink()
	o.unreserveAll()
	for i := range o.fetches {
		o.fetches[i].releaseRecords()
	}
	o.reply.Discard()
	o.server.Purgatory.Memory.Release(o.parkedBytes)
	request.Fail(err)
}
