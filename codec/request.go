package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/bufpool"
	"kaas/internal/contain"
	"kaas/internal/limits"
)

// Sink is the place of one reply in its connection's order. netio's *Slot is one.
type Sink interface {
	// Bytes appends and takes ownership of the buffer. The first four bytes of the
	// first buffer are overwritten with the reply's length by Done.
	Bytes(*bufpool.Buf)
	Done()
	// Drop: this request has no reply.
	Drop()
	// CloseConn closes the connection once everything before this reply has left.
	CloseConn(error)
	// IsFirst reports whether the replies to all earlier requests of the connection have been sent.
	IsFirst() bool
}

// Observer is told once about each request that has ended. Dispatch implements
// it to give back what it reserved and to count.
type Observer interface {
	// RequestEnded runs on whichever goroutine ended the request, before that
	// goes back to its pool. replyBytes is -1 when there was no reply
	// through Respond or Replied.
	RequestEnded(request *Request, replyBytes int)
}

// Throttler says for how long the client of a request is throttled.
type Throttler interface {
	// ThrottleMs is asked once, by Respond, right before the reply is encoded; the
	// reply tells the client. It runs on whichever goroutine answers.
	// taken is for how long the handler has had a thread; 0 for a two-phase request,
	// whose time dispatch charges when the handler has returned.
	ThrottleMs(taken time.Duration) int32
}

// Request is one request on its way through the broker.
//
// Ownership: a handler owns the *Request that it is given, with Header, Body and
// everything decoded unsafely from it, until it calls exactly one of Respond,
// Finish and Fail; after that it must not touch any of them. Requests are
// pooled.
type Request struct {
	Header
	Session *Session
	API     *API
	Body    []byte
	// ReceivedAt is the same for all requests that came at once.
	ReceivedAt time.Time
	Sink       Sink
	// StartedAt is when the handler was called. Set by dispatch when Throttler is.
	StartedAt time.Time
	// Throttler nil: nothing is throttled.
	Throttler Throttler

	// ReservedBytes is the least that a counted response is charged. Owned by dispatch.
	ReservedBytes int64
	// Answers is set by dispatch. Nil: only the limit for one answer applies.
	Answers *AnswerBudget
	// Order holds back the connection's later requests. Dispatch sets it, and Finish ends it.
	Order OrderTicket
	// Loop is the number of the event loop that has read the request. Dispatch sets it.
	Loop int

	answer     answerAccount
	slot       Sink           // Sink before a handler wrapped it
	recorder   Recorder       // nil: the request is not audited
	life       *atomic.Uint64 // see Guard; it stays when the request is recycled
	observer   Observer
	frame      *bufpool.Buf // nil after ReleaseFrame
	frameBytes int
	open       bool // not finished
	replyBytes int
	errorCount int
}

var requestPool = sync.Pool{New: func() any { return &Request{life: new(atomic.Uint64)} }}

// NewRequest takes a request from the pool. It takes over the caller's
// reference of frame; header and body are views into it.
func NewRequest(api *API, header Header, body []byte, frame *bufpool.Buf, session *Session, sink Sink, receivedAt time.Time, observer Observer) *Request {
	r := requestPool.Get().(*Request)
	r.Header, r.Session, r.API, r.Body = header, session, api, body
	r.ReceivedAt, r.observer = receivedAt, observer
	r.Sink, r.slot = sink, sink
	r.frame, r.frameBytes = frame, len(frame.B)
	r.open, r.replyBytes = true, -1
	return r
}

// Replied says how large a reply was that the handler encoded by hand, for the
// Observer. Before Finish.
func (r *Request) Replied(bytes int) { r.replyBytes = bytes }

// FrameBytes is the size of the request as it came, without its length.
func (r *Request) FrameBytes() int { return r.frameBytes }

// ReleaseFrame gives the request's bytes back before it has ended, for one that
// waits and needs them no more. ClientID and Body are nil afterwards, and no view
// into them may be touched. It is idempotent.
func (r *Request) ReleaseFrame() {
	if r.frame != nil {
		r.frame.Release()
		r.frame, r.ClientID, r.Body = nil, nil, nil
	}
}

// Decode reads the body into the given message, whose version it sets. Strings
// in it are copies. A body that is cut off or that the decoder fails on is an
// ErrMalformed, which the handler passes to Fail. Bytes after the body are
// ignored, as Kafka 4.4 does. It reserves memory for the answer by the number of
// the request's entries; Fail lets the request wait when there is none.
func (r *Request) Decode(into kmsg.Request) error {
	if into.Key() != r.Key {
		panic(fmt.Sprintf("BUG: request of API key %d is decoded as %d", r.Key, into.Key()))
	}
	into.SetVersion(r.Version)
	return r.decode(into, r.Body)
}

func (r *Request) decode(into kmsg.Request, body []byte) error {
	entryBytes, err := scanBody(into, body)
	if err != nil {
		return malformed(into, err)
	}
	if r.answer.refusal == nil {
		if err := r.reserve(entryBytes, 0); err != nil {
			return err
		}
	}
	if err := readBody(into, body); err != nil {
		return err
	}
	if r.recorder != nil {
		r.recorder.Decoded(into)
	}
	return nil
}

func malformed(message kmsg.Request, err error) error {
	return fmt.Errorf("%w: %s v%d: %w", ErrMalformed, kmsg.NameForKey(message.Key()), message.GetVersion(), err)
}

// readBody decodes a body that scanBody has passed. kmsg refuses an array before it allocates when
// the rest of the body cannot hold that many of the smallest elements, so decodeFactor and the body
// bound what is allocated.
func readBody(into kmsg.Request, body []byte) (err error) {
	defer func() {
		// The bytes are the peer's. Whatever a decoder does with them is the fault of
		// this request, and must not take the process with it.
		if p := recover(); p != nil {
			err = malformed(into, contain.Request.Recovered(nil, p))
		}
	}()
	if err := into.ReadFrom(body); err != nil {
		return malformed(into, err)
	}
	return nil
}

// Reply layout: length i32 (netio fills it in) | correlationId i32 | tagged
// fields, always none, when the response header is v1 | body.
const (
	replyLengthBytes = 4
	maxReplyHeader   = replyLengthBytes + 4 + 1
)

// ReplyHeaderBytes is how many bytes NewReply writes for this request, the
// length included.
func (r *Request) ReplyHeaderBytes() int {
	if ResponseHeaderFlexible(r.Key, r.Version) {
		return maxReplyHeader
	}
	return maxReplyHeader - 1
}

func (r *Request) appendReplyHeader(b []byte) []byte {
	b = append(b, 0, 0, 0, 0)
	b = binary.BigEndian.AppendUint32(b, uint32(r.CorrelationID))
	if ResponseHeaderFlexible(r.Key, r.Version) {
		b = append(b, 0)
	}
	return b
}

// NewReply returns a buffer of one reference for a reply that is encoded by
// hand: length placeholder and response header are written, B ends after them,
// and size more bytes fit without growing. It takes the place of the request's
// reservation until it is released.
func (r *Request) NewReply(size int) *bufpool.Buf { return r.NewReplyWith(size, 0) }

// NewReplyWith is NewReply for a reply that keeps otherBytes alive beside its buffer.
func (r *Request) NewReplyWith(size, otherBytes int) *bufpool.Buf {
	b := r.newHeader(size)
	if bytes := int64(cap(b.B) + otherBytes); !r.uncounted(bytes) {
		r.countReply(b, bytes)
	}
	return b
}

func (r *Request) newHeader(size int) *bufpool.Buf {
	b := bufpool.GetOn(r.Loop, maxReplyHeader+size)
	b.B = r.appendReplyHeader(b.B[:0])
	return b
}

// Respond encodes the response in the request's version, sends it and ends the
// request. After a failed ReserveAnswer the response is discarded, see there. So is
// that of a request that only reads, if there is no memory to encode it.
func (r *Request) Respond(response kmsg.Response) {
	if response.Key() != r.Key {
		panic(fmt.Sprintf("BUG: request of API key %d is answered with %d", r.Key, response.Key()))
	}
	r.RespondVersion(response, r.Version)
}

// RespondVersion is Respond with a body of another version than the request's.
// Only ApiVersions needs it: it answers a version that it does not know in v0.
func (r *Request) RespondVersion(response kmsg.Response, version int16) {
	if err := r.reserve(0, 0); err != nil {
		r.refuseAnswer(err)
		return
	}
	response.SetVersion(version)
	size := answerSize{editMessage: cutMessage, countFor: r}
	if r.answer.refusal != nil {
		size.editMessage = explain(r.answer.refusal)
	}
	size.measure(response)
	if size.longest > limits.StringBytes {
		r.closeConn(fmt.Errorf("%s v%d: the response has a string of %d bytes; at most %d are allowed",
			kmsg.NameForKey(r.Key), version, size.longest, limits.StringBytes))
		return
	}
	replyBytes := maxReplyHeader + int(size.encoded)
	bufferBytes := int64(bufpool.Capacity(replyBytes))
	if !r.reserveEncoded(bufferBytes) {
		return
	}
	if r.Throttler != nil {
		r.throttle(response)
	}
	buf := bufpool.GetOn(r.Loop, replyBytes)
	// When tagged fields outgrow the pooled memory, B becomes a heap slice; the pool
	// takes back its own memory all the same (bufpool.Buf).
	buf.B = response.AppendTo(r.appendReplyHeader(buf.B[:0]))
	r.replyBytes = len(buf.B)
	if r.recorder != nil {
		r.recorder.Responding(response)
	}
	r.send(buf, bufferBytes)
	r.Finish()
}

// throttle puts the throttle time into a response that can tell it.
func (r *Request) throttle(response kmsg.Response) {
	taken := time.Duration(0)
	if r.API.Class != TwoPhase {
		taken = time.Since(r.StartedAt)
	}
	ms := r.Throttler.ThrottleMs(taken)
	set, ok := response.(kmsg.SetThrottleResponse)
	if !ok || ms == 0 {
		return
	}
	if told, ok := response.(kmsg.ThrottleResponse); ok {
		if already, _ := told.Throttle(); already >= ms {
			return
		}
	}
	set.SetThrottle(ms)
}

// Finish ends the request after the handler itself has called Done, Drop or
// CloseConn on the Sink: frame and request go back to their pools.
func (r *Request) Finish() {
	if !r.open {
		panic("BUG: request is finished twice")
	}
	r.open = false
	life := r.life
	abandoned := life.Add(lifeStep)&lifeAbandoned != 0
	if r.observer != nil {
		r.observer.RequestEnded(r, r.replyBytes)
	}
	r.ReleaseAnswer()
	r.ReleaseFrame()
	r.Order.End()
	*r = Request{}
	r.life = life
	if !abandoned {
		requestPool.Put(r)
	}
}

// FailedError is the reason that a connection closes with when one of its
// requests failed, as opposed to the peer's going away.
type FailedError struct{ Cause error }

func (e *FailedError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause.
func (e *FailedError) Unwrap() error { return e.Cause }

// Fail ends a request that cannot be answered: the connection is closed, after
// the replies before this one, with err in one log line. For an *AnswerError
// from Decode the request waits or is refused instead, see ReserveAnswer.
func (r *Request) Fail(err error) {
	if noMemory, ok := errors.AsType[*AnswerError](err); ok {
		r.refuseAnswer(noMemory)
		return
	}
	r.closeConn(err)
}

func (r *Request) closeConn(err error) {
	r.errorCount++
	r.Sink.CloseConn(&FailedError{err})
	r.Finish()
}
