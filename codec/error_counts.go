package codec

import (
	"iter"
	"sync/atomic"
)

// errorCounts is indexed by the error code plus one, because UNKNOWN_SERVER_ERROR is -1. Kafka's codes end
// below 140.
type errorCounts [192]atomic.Int64

// CountError counts an error code in a response. Respond does so itself, so only handlers that encode by
// hand call it. It ignores NONE.
func (r *Request) CountError(code int16) {
	if r == nil || code == 0 {
		return
	}
	r.errorCount++
	if a := r.API; a != nil && a.errors != nil && code >= -1 && int(code)+1 < len(a.errors) {
		a.errors[code+1].Add(1)
	}
}

// ErrorCount is for the Observer: the error codes in the response, and one if the request has failed.
func (r *Request) ErrorCount() int { return r.errorCount }

// ErrorCounts yields the error codes that have been counted, in ascending order, with their counts.
func (a *API) ErrorCounts() iter.Seq2[int16, int64] {
	return func(yield func(int16, int64) bool) {
		if a.errors == nil {
			return
		}
		for i := range a.errors {
			if n := a.errors[i].Load(); n > 0 && !yield(int16(i-1), n) {
				return
			}
		}
	}
}
