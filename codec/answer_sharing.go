package codec

import (
	"bytes"
	"hash/maphash"
	"sync"

	"kaas/internal/bufpool"
)

// sharedBodyBytes is the size from which unsent responses with equal bodies share one buffer.
// A crowd mostly asks for the same thing, such as all metadata. Its slow readers then hold the
// memory of one response, and nobody has to wait for them.
const sharedBodyBytes = 64 << 10

var sharedBodySeed = maphash.MakeSeed()

type sharedBodies struct {
	mu sync.Mutex
	// +checklocks:mu
	byHash map[uint64]*sharedBody
}

type sharedBody struct {
	hash    uint64
	body    []byte // in buf
	buf     *bufpool.Buf
	held    claim
	readers int // guarded by sharedBodies.mu
}

// send passes an encoded response to the sink, and counts it until the socket has taken it.
func (r *Request) send(buf *bufpool.Buf, bufferBytes int64) {
	switch {
	case r.uncounted(bufferBytes):
	case len(buf.B) >= sharedBodyBytes && r.Answers.Postpone != nil && r.slot.IsFirst():
		r.Sink.Bytes(r.newHeader(0))
		buf = r.shareBody(buf, bufferBytes)
	default:
		r.countReply(buf, bufferBytes)
	}
	r.Sink.Bytes(buf)
	r.Sink.Done()
}

// shareBody takes over a whole response, and returns a buffer that refers to an equal body.
func (r *Request) shareBody(buf *bufpool.Buf, bufferBytes int64) *bufpool.Buf {
	budget, session := r.Answers, r.Session
	own := &sharedBody{buf: buf, body: buf.B[r.ReplyHeaderBytes():], held: r.takeClaim(bufferBytes)}
	own.hash = maphash.Bytes(sharedBodySeed, own.body)
	shared := budget.bodies.join(own)
	if shared != own {
		own.free(budget)
	}
	budget.noteUnsent(session, bufferBytes)
	view := bufpool.Get(0)
	view.B = shared.body
	view.OnRelease(func() {
		budget.noteUnsent(session, -bufferBytes)
		if budget.bodies.leave(shared) {
			shared.free(budget)
		}
	})
	return view
}

func (s *sharedBody) free(budget *AnswerBudget) {
	s.buf.Release()
	budget.set(&s.held, claim{})
}

// join adds a reader to a body that equals own, or else to own.
func (s *sharedBodies) join(own *sharedBody) *sharedBody {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byHash == nil {
		s.byHash = map[uint64]*sharedBody{}
	}
	shared := s.byHash[own.hash]
	if shared == nil || !bytes.Equal(shared.body, own.body) {
		shared = own
		s.byHash[own.hash] = own
	}
	shared.readers++
	return shared
}

// leave reports whether the last reader has gone.
func (s *sharedBodies) leave(shared *sharedBody) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	shared.readers--
	if shared.readers == 0 && s.byHash[shared.hash] == shared {
		delete(s.byHash, shared.hash)
	}
	return shared.readers == 0
}
