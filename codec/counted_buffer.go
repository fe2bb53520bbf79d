package codec

import (
	"sync"

	"kaas/internal/bufpool"
)

// CountedBuffer returns a buffer for a part of a response that the handler encodes itself. It counts against the memory for
// responses until its last release. The result is nil while that memory is in use, unless the request has reserved enough.
func (r *Request) CountedBuffer(bytes int) *bufpool.Buf {
	if r.Answers == nil {
		return bufpool.Get(bytes)
	}
	// A record batch above the limit for one response must still be readable.
	counted := min(int64(bufpool.Capacity(bytes)), r.Answers.largestBytes())
	held := &r.answer.held
	if counted > held.bytes && !r.Answers.grow(held, r.claimOf(counted), r.answer.waited) {
		return nil
	}
	held.bytes -= counted
	buf := bufpool.Get(bytes)
	r.keepUntilSent(buf, claim{counted, held.lane})
	return buf
}

// countReply replaces the request's reservation by the size of its encoded response.
func (r *Request) countReply(buf *bufpool.Buf, bytes int64) {
	r.keepUntilSent(buf, r.takeClaim(max(bytes, r.ReservedBytes)))
}

// takeClaim resizes the request's reservation, even above the limit, and passes it to the caller.
// It stays in the lane that admitted the request. That lane would otherwise look empty, and admit
// one request after another while their responses pile up elsewhere.
func (r *Request) takeClaim(bytes int64) claim {
	taken := r.answer.held
	r.answer.held = claim{}
	resized := claim{bytes, taken.lane}
	if !r.slot.IsFirst() {
		resized.lane = laneBehind
	}
	r.Answers.set(&taken, resized)
	return taken
}

// unsentBuffer holds the claim of a buffer. It is pooled, so that a Fetch allocates nothing.
type unsentBuffer struct {
	budget   *AnswerBudget
	session  *Session
	held     claim
	released func()
}

var unsentBuffers sync.Pool

func (r *Request) keepUntilSent(buf *bufpool.Buf, held claim) {
	u, pooled := unsentBuffers.Get().(*unsentBuffer)
	if !pooled {
		u = new(unsentBuffer)
		u.released = u.release
	}
	u.budget, u.session, u.held = r.Answers, r.Session, held
	r.Answers.noteUnsent(r.Session, held.bytes)
	buf.OnRelease(u.released)
}

func (u *unsentBuffer) release() {
	u.budget.noteUnsent(u.session, -u.held.bytes)
	u.budget.set(&u.held, claim{})
	u.budget, u.session = nil, nil
	unsentBuffers.Put(u)
}

func (b *AnswerBudget) noteUnsent(session *Session, bytes int64) {
	if b.Unsent != nil {
		b.Unsent(session, bytes)
	}
}
