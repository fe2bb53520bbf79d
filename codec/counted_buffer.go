package codec

import (
	"kaas/internal/base/bufpool"
	"kaas/internal/base/limits"
)

// CountedBuffer returns a buffer for a part of a response that the handler encodes itself. It counts against the memory for
// responses until its last release. The result is nil while that memory is in use.
func (r *Request) CountedBuffer(bytes int) *bufpool.Buf {
	counted := int64(bufpool.Capacity(bytes))
	if r.Answers == nil || counted <= answerUncountedBytes {
		return bufpool.Get(bytes)
	}
	// A record batch above the limit for one response must still be readable. It takes all the memory for large responses.
	counted = min(counted, limits.AnswerBytes, r.Answers.largeBytes())
	if r.Answers.resize(0, counted) != nil {
		return nil
	}
	buf := bufpool.Get(bytes)
	buf.OnRelease(r.Answers.awaitSend(r.Session, counted))
	return buf
}
