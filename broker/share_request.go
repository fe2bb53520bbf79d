package broker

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
	"kaas/broker/internal/fetchreply"
	"kaas/broker/internal/purgatory"
	"kaas/broker/internal/served"
	"kaas/codec"
	"kaas/internal/base/bufpool"
	"kaas/internal/base/delay"
	"kaas/internal/share/sharepartition"
	"kaas/internal/share/sharesession"
	"kaas/internal/share/sharestate"
	"kaas/logstore"
	"kaas/meta/config"
)

// shareSessionLimitWait bounds the delay of SHARE_SESSION_LIMIT_REACHED. Clients ask again at once, so
// the refusal waits for the request's max_wait_ms, but it must not hold memory for weeks.
const shareSessionLimitWait = 2 * time.Second

// shareOperation is one ShareFetch or ShareAcknowledge. Its steps run one after the other, each on the
// goroutine that ended the one before:
//
//  1. The session is checked and the acknowledgements are applied, in request order.
//  2. When they are committed, a closing session releases its locks. Any other ShareFetch acquires
//     records or waits for some. Acquiring earlier would hold locks idle during the sync.
//  3. With records, a broker of a cluster reads its fence. Then the response leaves.
type shareOperation struct {
	broker  *Broker
	request *codec.Request
	conn    *connection
	key     sharesession.Key
	epoch   int32
	renews  bool
	config  config.ShareDelivery
	session *sharesession.Session
	entries []sharesession.Entry

	// acks are the partitions that the request names, if it acknowledges anything.
	acks []shareItem
	// pending counts the writes that the current step waits for.
	pending atomic.Int32

	// What a ShareFetch asks for. The maximums go down as it acquires.
	fetches             []shareItem
	wants               sharepartition.Fetch
	minBytes, maxBytes  int
	maxWait             time.Duration
	recordBytes, ranges int // in the response
	urgent, readsAgain  bool
	linked, wasHeld     bool
	parked              purgatory.Request
	parkedBytes         int64 // taken from dataPart.parking
	reply               fetchreply.Writer
	deadline            delay.Deadline
	cold                delay.Job
}

// shareItem is one partition of a request with its result.
type shareItem struct {
	sharesession.Entry
	state *served.Partition
	code  *kerr.Error

	acks   []sharepartition.Ack
	ackErr *sharepartition.Error

	share  *sharePartition
	waiter *list.Element
	// looked is set if the partition had room for locks. Kafka leaves others out of the response.
	looked   bool
	offset   int64 // of the last read
	acquired []sharestate.Batch
	slice    logstore.Slice
	copied   *bufpool.Buf // holds the slice's bytes if they are from a network volume
}

func (p *shareItem) name() served.PartitionName {
	return served.PartitionName{ByID: true, TopicID: p.TopicID, Index: p.Index}
}

func compareShareItems(a, b *shareItem) int {
	return cmp.Or(bytes.Compare(a.TopicID[:], b.TopicID[:]), cmp.Compare(a.Index, b.Index))
}

// shareMemberIDLength is the length of a UUID as text, and Kafka's limit.
const shareMemberIDLength = 36

// beginShare checks the group and the member. It returns nil if it has answered the request.
func (b *Broker) beginShare(request *codec.Request, group, member *string, epoch int32) *shareOperation {
	switch {
	case group == nil:
		refuseShare(request, kerr.InvalidRequest, "The request has no group id.")
	case !b.allowed(request, auth.OperationRead, auth.ResourceGroup, *group):
		refuseShare(request, kerr.GroupAuthorizationFailed, "")
	case member == nil || *member == "" || utf8.RuneCountInString(*member) > shareMemberIDLength:
		refuseShare(request, kerr.InvalidRequest, "The member id must have 1 to 36 characters.")
	default:
		o := &shareOperation{broker: b, request: request, conn: connectionOf(request), epoch: epoch,
			key: sharesession.Key{Group: *group, Member: *member}, config: b.data.shares.config(*group)}
		o.parked.Own()
		return o
	}
	return nil
}

// refuseShare answers the whole request with an error. The message may be empty.
func refuseShare(request *codec.Request, code *kerr.Error, message string) {
	var text *string
	if message != "" {
		text = &message
	}
	request.Respond(shareRefusal(request.Key, code.Code, text, 0))
}

func refuseShareAtLimit(request *codec.Request, code int16, throttleMs int32) {
	request.Respond(shareRefusal(request.Key, code, nil, throttleMs))
}

func shareRefusal(key, code int16, message *string, throttleMs int32) kmsg.Response {
	if key == shareFetchKey {
		return &kmsg.ShareFetchResponse{ErrorCode: code, ErrorMessage: message, ThrottleMillis: throttleMs}
	}
	return &kmsg.ShareAcknowledgeResponse{ErrorCode: code, ErrorMessage: message, ThrottleMillis: throttleMs}
}

// applySession returns false if it has answered the request.
func (o *shareOperation) applySession(r *sharesession.Request) bool {
	shares, request := &o.broker.data.shares, o.request
	r.Key, r.Epoch, r.Connection = o.key, o.epoch, o.conn.ID
	var code *kerr.Error
	o.session, o.entries, code = shares.sessions.Apply(r)
	switch {
	case code == kerr.ShareSessionLimitReached:
		shares.counters.refusedSessions.Add(1)
		request.ReleaseFrame()
		request.ReleaseAnswer()
		time.AfterFunc(min(o.maxWait, shareSessionLimitWait), func() {
			refuseShare(request, code, "The broker has too many share sessions, or no memory for their partitions. See group.share.max.share.sessions and the memory limit.")
		})
	case code != nil:
		refuseShare(request, code, "")
	case o.epoch == sharesession.OpenEpoch:
		group := o.key.Group
		if o.conn.shareGroup.Store(&group); o.conn.closed.Load() { // a large request runs off the loop
			shares.disconnect(o.conn)
		}
	}
	return code == nil
}

// resolve finds the partitions and asks whether they may be read.
func (o *shareOperation) resolve(items []shareItem) {
	b := o.broker
	asked, may := "", true // of the topic before
	for i := range items {
		p := &items[i]
		l, code := b.catalog.Find(p.name())
		if p.state, p.code = l.Partition, code; code == kerr.UnknownTopicID {
			continue
		}
		if name := b.catalog.TopicName(p.TopicID); name != asked {
			asked, may = name, b.allowed(o.request, auth.OperationRead, auth.ResourceTopic, name)
		}
		if !may {
			p.state, p.code = nil, kerr.TopicAuthorizationFailed
		}
	}
}

// errNoLocks is Kafka's error for acknowledgements of a share partition that is not in memory.
var errNoLocks = &sharepartition.Error{Code: kerr.UnknownTopicOrPartition.Code,
	Message: "This broker has no locks of the group on the partition. The records will be delivered again."}

// acknowledge applies o.acks and calls next when they are all committed or refused.
func (o *shareOperation) acknowledge(next func()) {
	// Of a partition that is named twice, the last entry counts.
	slices.Reverse(o.acks)
	slices.SortStableFunc(o.acks, func(a, b shareItem) int { return compareShareItems(&a, &b) })
	o.acks = slices.CompactFunc(o.acks, func(a, b shareItem) bool { return a.Partition == b.Partition })
	o.resolve(o.acks)
	shares, applied := &o.broker.data.shares, false
	done := o.await(len(o.acks)+1, next)
	for i := range o.acks {
		p := &o.acks[i]
		if p.code != kerr.UnknownTopicID {
			p.ackErr = sharepartition.CheckAcks(p.acks, o.renews)
		}
		if p.ackErr == nil && p.code != nil {
			p.ackErr = &sharepartition.Error{Code: p.code.Code}
		}
		if p.code = nil; p.ackErr != nil || len(p.acks) == 0 {
			done()
			continue
		}
		applied = true
		s := shares.current(o.key.Group, p.state)
		if s == nil {
			p.ackErr = errNoLocks
			done()
			continue
		}
		s.acknowledge(o, p.acks, func(err *sharepartition.Error) {
			if p.ackErr = err; err == nil {
				shares.counters.countAcks(p.acks)
			}
			done()
		})
	}
	if !applied { // Kafka then reports only the errors
		o.acks = slices.DeleteFunc(o.acks, func(p shareItem) bool { return p.ackErr == nil })
	}
	done()
}

// await returns a function whose nth call runs next.
func (o *shareOperation) await(n int, next func()) func() {
	o.pending.Store(int32(n))
	return func() {
		if o.pending.Add(-1) == 0 {
			next()
		}
	}
}

// closeOrRespond ends a request that fetches nothing. The response to the last request of a session
// waits for the release, so that the records are available when the consumer has closed.
func (o *shareOperation) closeOrRespond() {
	if o.epoch != sharesession.CloseEpoch {
		o.respond()
		return
	}
	o.offLoopIf(len(o.entries) > fetchInlinePartitions, func() {
		done := o.await(len(o.entries)+1, o.respond)
		o.broker.data.shares.release(o.key, o.entries, done)
		done()
	})
}

func (o *shareOperation) offLoopIf(large bool, step func()) {
	if large {
		o.broker.onColdWorker(o.request, step)
	} else {
		step()
	}
}
