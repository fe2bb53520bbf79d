package codec

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/limits"
)

const (
	// answerUncountedBytes is what a connection's first unanswered request may take without being
	// counted. So heartbeats and other small requests never wait.
	answerUncountedBytes = 16 << 10
	// refusalMessages is how many entries of a refusal carry the message that names the limit.
	refusalMessages = 1_000
)

// Error codes for API.Refuse.
const (
	codeInvalidRequest          = 42
	codeThrottlingQuotaExceeded = 89
)

// answerAccount is what one request holds of the AnswerBudget.
type answerAccount struct {
	// mu orders the coordinator shards that add parts at the same time. The request's owner uses
	// the account without it, before they start and after they have finished.
	mu sync.Mutex

	held      claim
	partBytes int64
	// err is the first failure to reserve, and wantedBytes is what to wait for because of it.
	err         *AnswerError
	wantedBytes int64
	// refusal is set while API.Refuse answers the request.
	refusal *AnswerError
	// pipelined requests are counted however small they are.
	pipelined bool
	// waited lets the request grow ahead of the queue, where it has had its turn.
	waited bool
}

// CountPipelined makes the request count even if it is small. Dispatch calls it for requests behind
// others, of which a connection can have a thousand.
func (r *Request) CountPipelined() { r.answer.pipelined = true }

// Need reserves at least so much memory for handling and answering the request. After false the
// handler no longer owns the request: it waits for the memory, and is then handled again from the
// start. So a handler calls Need before it changes anything.
func (r *Request) Need(bytes int64) bool {
	return r.uncounted(bytes) || r.need(bytes)
}

func (r *Request) need(bytes int64) bool {
	bytes = min(bytes, r.Answers.largestBytes())
	if r.TryReserve(bytes) {
		return true
	}
	r.answer.wantedBytes = bytes
	r.refuseAnswer(&AnswerError{LimitBytes: r.Answers.LimitBytes})
	return false
}

func (r *Request) uncounted(bytes int64) bool {
	return bytes <= answerUncountedBytes && !r.answer.pipelined || r.Answers == nil
}

// TryReserve is Need for memory that the handler can do without. It keeps the request after false.
func (r *Request) TryReserve(bytes int64) bool {
	a := &r.answer
	if r.uncounted(bytes) || bytes <= a.held.bytes {
		return true
	}
	wanted := r.claimOf(bytes)
	if bytes <= answerUncountedBytes && wanted.lane != laneBehind {
		r.Answers.set(&a.held, wanted)
		return true
	}
	return bytes <= r.Answers.largestBytes() && r.Answers.grow(&a.held, wanted, a.waited)
}

func (r *Request) claimOf(bytes int64) claim {
	if !r.slot.IsFirst() {
		return claim{bytes, laneBehind}
	}
	return claim{bytes, laneOf(bytes)}
}

// ReserveAnswer reserves memory for a part of the answer: a kmsg struct, a pointer to one or a slice
// of them. A handler calls it for each part whose size depends on the broker's state, before it keeps
// the part and before it changes anything. After false the handler should stop building the answer
// and call Respond. The request then waits as after Need, or gets API.Refuse's answer if it can
// never fit. Any goroutine may call it.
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
	switch largest := r.Answers.largestBytes(); {
	case a.err != nil:
	case needed > largest:
		a.err = &AnswerError{TooLarge: true, LimitBytes: largest}
	case !r.TryReserve(needed):
		a.err = &AnswerError{LimitBytes: r.Answers.LimitBytes}
		// More parts may follow. Doubling bounds how often the request starts again.
		a.wantedBytes = min(max(leastBytes, 2*a.partBytes), largest)
	}
	return a.err
}

// ReleaseAnswer gives back what the request has reserved, as before a long wait.
func (r *Request) ReleaseAnswer() {
	a := &r.answer
	a.partBytes, a.err = 0, nil
	if a.held.bytes > 0 {
		r.Answers.set(&a.held, claim{lane: a.held.lane}) // see takeClaim
	}
}

// reserveEncoded reserves the buffer of a complete response. After false the request has ended or
// waits.
func (r *Request) reserveEncoded(bytes int64) bool {
	err := r.reserve(bytes, 0)
	switch {
	case err == nil:
		return true
	case err.TooLarge:
	case r.Answers.Postpone != nil && (onlyReads(r.Key) || r.answer.refusal != nil):
		r.postpone()
		return false
	case bytes <= answerUncountedBytes ||
		r.Answers.UsedBytes()+bytes <= r.Answers.LimitBytes/2*5+r.Answers.loanBytes():
		// The request has taken effect and cannot start again. Others wait the longer.
		return true
	}
	r.failAnswer(err)
	return false
}

// onlyReads reports whether a request may be handled again after its response was built.
func onlyReads(key int16) bool {
	switch kmsg.Key(key) {
	case kmsg.Metadata, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch, kmsg.FindCoordinator,
		kmsg.OffsetFetch, kmsg.ListGroups, kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe,
		kmsg.ShareGroupDescribe, kmsg.StreamsGroupDescribe, kmsg.DescribeShareGroupOffsets,
		kmsg.DescribeProducers, kmsg.DescribeTransactions, kmsg.ListTransactions,
		kmsg.DescribeACLs, kmsg.DescribeConfigs, kmsg.DescribeLogDirs, kmsg.DescribeClientQuotas,
		kmsg.DescribeUserSCRAMCredentials, kmsg.DescribeCluster, kmsg.DescribeQuorum,
		kmsg.DescribeTopicPartitions, kmsg.ListConfigResources, kmsg.ListPartitionReassignments:
		return true
	}
	return false
}

// postpone returns the request to dispatch as it was before its handler ran.
func (r *Request) postpone() {
	r.ReleaseAnswer()
	r.answer.refusal = nil
	r.Sink, r.recorder = r.slot, nil
	r.life.Add(lifeStep)
	r.Answers.Postpone(r)
}

// refuseAnswer takes over a request that has changed nothing and whose answer has no memory.
func (r *Request) refuseAnswer(err *AnswerError) {
	if !err.TooLarge && r.Answers.Postpone != nil {
		r.postpone()
		return
	}
	if r.API == nil || r.API.Refuse == nil {
		r.failAnswer(err)
		return
	}
	r.noteRefusal(err)
	r.answer.partBytes, r.answer.err = 0, nil // what it holds now serves the refusal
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
