package codec

import (
	"container/list"
	"fmt"
	"sync"
	"time"

	"kaas/internal/base/limits"
)

const (
	// answerLargeBytes: larger answers may fill only answerLargePercent of limits.AnswerMemoryBytes, which
	// leaves the rest to ordinary clients.
	answerLargeBytes   = 1 << 20
	answerLargePercent = 75
	// answerUncountedBytes: an answer up to this size is never refused. The limits of a connection
	// bound the memory of such answers.
	answerUncountedBytes = 16 << 10
	// refusalMessages is how many entries of a refusal carry the message that names the limit.
	refusalMessages = 1_000
)

// Error codes for API.Refuse.
const (
	codeInvalidRequest          = 42
	codeThrottlingQuotaExceeded = 89
)

// AnswerError says why there is no memory for an answer.
type AnswerError struct {
	// TooLarge: the answer alone is above the limit, so a retry does not help. Otherwise other
	// answers hold the memory at the moment.
	TooLarge   bool
	LimitBytes int64
}

func (e *AnswerError) Error() string {
	if e.TooLarge {
		return fmt.Sprintf("the response would exceed the limit of %d bytes for one response; ask for less in one request", e.LimitBytes)
	}
	return fmt.Sprintf("the %d bytes of memory for responses are in use; try again", e.LimitBytes)
}

// AnswerBudget bounds the memory of all answers, from when they are built until they have been
// sent. Set the exported fields before the first use.
type AnswerBudget struct {
	// LimitBytes is the memory of all answers together.
	LimitBytes int64
	// Refused, if set, is told of each request that is refused, on any goroutine.
	Refused func(*Request, *AnswerError)
	// Evict, if set, closes a connection that does not read its answer while memory is short.
	Evict func(*Session, error)

	mu sync.Mutex
	// +checklocks:mu
	usedBytes int64
	// unsent has an *unsentAnswer for each counted answer that waits for its socket, oldest first.
	// +checklocks:mu
	unsent list.List
}

type unsentAnswer struct {
	session *Session
	bytes   int64
	since   time.Time
}

// UsedBytes returns the memory that answers hold.
func (b *AnswerBudget) UsedBytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.usedBytes
}

// resize changes what one answer holds. A nil budget applies only the limit for one answer.
func (b *AnswerBudget) resize(from, to int64) *AnswerError {
	largest := int64(limits.AnswerBytes)
	if b != nil {
		largest = min(largest, b.largeBytes())
	}
	if to > largest {
		return &AnswerError{TooLarge: true, LimitBytes: largest}
	}
	if b == nil || from == to {
		return nil
	}
	available := b.LimitBytes
	if to > answerLargeBytes {
		available = b.largeBytes()
	}
	b.mu.Lock()
	missing := b.usedBytes + to - from - available
	fits := to < from || missing <= 0
	if fits {
		b.usedBytes += to - from
	}
	b.mu.Unlock()
	if fits {
		return nil
	}
	b.evict(missing, time.Now())
	return &AnswerError{LimitBytes: b.LimitBytes}
}

func (b *AnswerBudget) largeBytes() int64 { return b.LimitBytes * answerLargePercent / 100 }

// evict closes connections with old unsent answers until these add up to the missing bytes, so that
// the retry of a refused request finds memory.
func (b *AnswerBudget) evict(missing int64, now time.Time) {
	if b.Evict == nil {
		return
	}
	var sessions []*Session
	b.mu.Lock()
	for missing > 0 && b.unsent.Len() > 0 {
		oldest := b.unsent.Front().Value.(*unsentAnswer)
		if now.Sub(oldest.since) < limits.AnswerUnreadMs*time.Millisecond {
			break
		}
		b.unsent.Remove(b.unsent.Front())
		sessions, missing = append(sessions, oldest.session), missing-oldest.bytes
	}
	b.mu.Unlock()
	for _, session := range sessions {
		b.Evict(session, &FailedError{fmt.Errorf("a response was not read within %d ms while memory for responses was short", limits.AnswerUnreadMs)})
	}
}

// awaitSend takes over bytes that a request holds. The returned function gives them back.
func (b *AnswerBudget) awaitSend(session *Session, bytes int64) (sent func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	element := b.unsent.PushBack(&unsentAnswer{session, bytes, time.Now()})
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.unsent.Remove(element) // does nothing after evict
		b.usedBytes -= bytes
	}
}

// answerAccount is what one request holds of the AnswerBudget. Several coordinator shards may add
// to it at a time.
type answerAccount struct {
	mu sync.Mutex
	// heldBytes is the larger of the estimate from the request's entries and partBytes, or 0 while
	// both are small.
	// +checklocks:mu
	heldBytes int64
	// +checklocks:mu
	partBytes int64
	// err is the first failure to reserve.
	// +checklocks:mu
	err *AnswerError

	// refusal is set while API.Refuse answers the request. Owner: the handler.
	refusal *AnswerError
}

// ReserveAnswer reserves memory for a part of the answer: a kmsg struct, a pointer to one or a slice
// of them. A handler calls it for each part whose size depends on the broker's state, before it keeps
// the part and before it changes anything. After false the handler should stop building the answer
// and call Respond, which sends API.Refuse's answer in its place. Any goroutine may call it.
func (r *Request) ReserveAnswer(part any) bool {
	var size answerSize
	size.measure(part)
	return r.ReserveAnswerBytes(size.encoded + size.memory)
}

// ReserveAnswerBytes is ReserveAnswer for a size that the handler knows.
func (r *Request) ReserveAnswerBytes(bytes int64) bool { return r.reserve(0, bytes) == nil }

// AnswerRefused reports whether a reservation has failed.
func (r *Request) AnswerRefused() bool { return r.reserve(0, 0) != nil }

// reserve adds to the parts of the answer and holds at least leastBytes.
func (r *Request) reserve(leastBytes, partBytes int64) *AnswerError {
	a := &r.answer
	a.mu.Lock()
	defer a.mu.Unlock()
	a.partBytes += partBytes
	needed := max(leastBytes, a.partBytes)
	if a.err == nil && needed > max(a.heldBytes, answerUncountedBytes) {
		if a.err = r.Answers.resize(a.heldBytes, needed); a.err == nil {
			a.heldBytes = needed
		}
	}
	return a.err
}

// takeAnswerBytes empties the account. The caller gives back what it held.
func (r *Request) takeAnswerBytes() int64 {
	a := &r.answer
	a.mu.Lock()
	defer a.mu.Unlock()
	held := a.heldBytes
	a.heldBytes, a.partBytes, a.err = 0, 0, nil
	return held
}

// ReleaseAnswer gives back what the request has reserved, as before a long wait.
func (r *Request) ReleaseAnswer() {
	if held := r.takeAnswerBytes(); held > 0 {
		_ = r.Answers.resize(held, 0) // shrinking always succeeds
	}
}

// refuseAnswer ends a request that has changed nothing and whose answer has no memory.
func (r *Request) refuseAnswer(err *AnswerError) {
	if r.API == nil || r.API.Refuse == nil {
		r.failAnswer(err)
		return
	}
	r.noteRefusal(err)
	r.ReleaseAnswer()
	if err.TooLarge {
		r.API.Refuse(r, codeInvalidRequest, 0)
	} else {
		r.API.Refuse(r, codeThrottlingQuotaExceeded, limits.RefusedThrottleMs)
	}
}

// failAnswer closes the connection. An error code would be wrong for a request that has taken effect.
func (r *Request) failAnswer(err *AnswerError) {
	r.noteRefusal(err)
	r.closeConn(err)
}

func (r *Request) noteRefusal(err *AnswerError) {
	if r.answer.refusal == nil && r.Answers != nil && r.Answers.Refused != nil {
		r.Answers.Refused(r, err)
	}
	r.answer.refusal = err
}

// explain returns an editMessage that puts the reason of a refusal into its first error messages.
func explain(refusal *AnswerError) func(*string) *string {
	reason, left := refusal.Error(), refusalMessages
	return func(message *string) *string {
		if left == 0 {
			return cutMessage(message)
		}
		left--
		return &reason
	}
}
