package registry

import (
	"kaas/internal/transfer"
)

// Response is the memory that a response keeps until its client has read it.
type Response struct {
	service *Service
	// removedBytes is that of memory when the request began.
	removedBytes int64
	// These are nil while the response has only what the image has.
	own       *transfer.Hold
	rendering *rendering
}

// NewResponse comes before the request reads the image. The caller calls Close.
func (s *Service) NewResponse() Response {
	return Response{service: s, removedBytes: s.memory.removedBytes.Load()}
}

func (r *Response) hold() *transfer.Hold {
	if r.own == nil {
		r.own = r.service.memory.responses.Hold()
	}
	return r.own
}

// Count adds bytes that were made for this response alone, and that a limit keeps moderate.
func (r *Response) Count(bytes int) {
	if bytes > transfer.SmallBytes {
		r.hold().Add(int64(bytes))
	}
}

// IsNeeded reports whether a slow client should lose the response. That is so if others wait for
// its memory, or if it may keep too much alive that has been deleted since.
func (r *Response) IsNeeded() bool {
	m := r.service.memory
	if m.removedBytes.Load()-r.removedBytes > m.share.PlannedBytes()/2 {
		return true
	}
	return (r.own != nil || r.rendering != nil && r.rendering.held != nil) && m.responses.IsShort()
}

// Close gives the memory back.
func (r *Response) Close() {
	r.own.Release()
	if r.rendering != nil {
		r.service.renderings.release(r.rendering)
	}
}
