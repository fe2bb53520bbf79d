package codec

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/internal/limits"
)

// unreadSink keeps a reply as a connection does whose peer is not reading.
type unreadSink struct {
	reply  *bufpool.Buf
	closed error
}

func (s *unreadSink) Bytes(b *bufpool.Buf) { s.reply = b }
func (s *unreadSink) Done()                {}
func (s *unreadSink) Drop()                {}
func (s *unreadSink) CloseConn(err error)  { s.closed = err }

func (*unreadSink) IsFirst() bool { return true }

// describe answers a DescribeGroups of the given version with one group. With reserve it does so as
// a handler that reads state does.
func describe(t *testing.T, budget *AnswerBudget, version int16, group kmsg.DescribeGroupsResponseGroup, reserve bool) *unreadSink {
	sink := &unreadSink{}
	r := newTestRequest(t, &kmsg.DescribeGroupsRequest{Version: version}, sink, nil)
	r.Answers, r.API = budget, &API{Refuse: func(r *Request, code int16, _ int32) {
		r.Respond(&kmsg.DescribeGroupsResponse{Groups: []kmsg.DescribeGroupsResponseGroup{{ErrorCode: code}}})
	}}
	if reserve {
		r.ReserveAnswer(&group)
	}
	r.Respond(&kmsg.DescribeGroupsResponse{Groups: []kmsg.DescribeGroupsResponseGroup{group}})
	return sink
}

func groupOfBytes(n int) kmsg.DescribeGroupsResponseGroup {
	return kmsg.DescribeGroupsResponseGroup{Members: []kmsg.DescribeGroupsResponseGroupMember{{ProtocolMetadata: make([]byte, n)}}}
}

func (s *unreadSink) group(t *testing.T) kmsg.DescribeGroupsResponseGroup {
	t.Helper()
	if s.reply == nil {
		t.Fatalf("closed: %v", s.closed)
	}
	response := kmsg.DescribeGroupsResponse{Version: 6}
	if err := response.ReadFrom(s.reply.B[maxReplyHeader:]); err != nil {
		t.Fatal(err)
	}
	return response.Groups[0]
}

func TestAnswersShareOneBudgetUntilTheyAreSent(t *testing.T) {
	t.Parallel()
	budget := &AnswerBudget{LimitBytes: 8 << 20}
	if refused := describe(t, budget, 6, groupOfBytes(9<<20), true).group(t); refused.ErrorCode != codeInvalidRequest || !strings.Contains(*refused.ErrorMessage, "8388608 bytes") {
		t.Errorf("too large: %d", refused.ErrorCode)
	}
	unread := describe(t, budget, 6, groupOfBytes(5<<20), true)
	if code := describe(t, budget, 6, groupOfBytes(2<<20), true).group(t).ErrorCode; code != codeThrottlingQuotaExceeded {
		t.Errorf("beside an unread answer: %d", code)
	}
	// Nothing says that these requests have changed nothing, so they get no error code.
	overdrawn := describe(t, budget, 6, groupOfBytes(8_000_000), false)
	if _, ok := errors.AsType[*AnswerError](describe(t, budget, 6, groupOfBytes(8_000_000), false).closed); !ok {
		t.Error("an answer without a reservation is not counted")
	}
	overdrawn.reply.Release()
	ordinary := describe(t, budget, 6, groupOfBytes(1_000_000), true)
	if code := ordinary.group(t).ErrorCode; code != 0 {
		t.Errorf("large answers left no memory for an ordinary one: %d", code)
	}
	unread.reply.Release()
	ordinary.reply.Release()
	if used := budget.UsedBytes(); used != 0 {
		t.Errorf("%d bytes are held after everything was sent", used)
	}
}

func TestRequestsGetMemoryInTurn(t *testing.T) {
	t.Parallel()
	var granted []*Request
	budget := &AnswerBudget{LimitBytes: 8 << 20}
	budget.Postpone = func(r *Request) { r.AwaitMemory(func() { granted = append(granted, r) }) }
	ask := func(bytes int64, want bool) *Request {
		t.Helper()
		r := newTestRequest(t, &kmsg.DescribeGroupsRequest{}, &unreadSink{}, nil)
		r.Answers = budget
		if got := r.Need(bytes); got != want {
			t.Fatalf("%d bytes beside %d: %v", bytes, budget.UsedBytes(), got)
		}
		return r
	}
	holder := ask(3<<20, true)
	oversized := ask(1<<30, false)
	fitting := ask(2<<20, false)
	newest := ask(5<<20, false)
	small := ask(100<<10, true)
	budget.PreferNewest()
	for i, next := range []*Request{newest, oversized, fitting} {
		holder.Finish()
		if len(granted) != i+1 || granted[i] != next {
			t.Fatalf("turn %d went to another request; %d were granted", i, len(granted))
		}
		holder = next
		ask(100<<10, true).Finish()
	}
	holder.Finish()
	small.Finish()
	if used := budget.UsedBytes(); used != 0 {
		t.Errorf("%d bytes are held", used)
	}
}

func TestLongStringsInAnswers(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("é", 20_000)
	message := *describe(t, nil, 6, kmsg.DescribeGroupsResponseGroup{ErrorMessage: kmsg.StringPtr("Group " + long + " not found.")}, false).group(t).ErrorMessage
	if len(message) > limits.StringBytes || !strings.HasPrefix(message, "Group é") || !strings.HasSuffix(message, "é not found.") {
		t.Errorf("a message of %d bytes: %.20s", len(message), message)
	}
	if sink := describe(t, nil, 4, kmsg.DescribeGroupsResponseGroup{Protocol: long}, false); sink.closed == nil {
		t.Error("a string was sent with a 16-bit length that overflows")
	}
}

func TestAnswersBorrowFromThePool(t *testing.T) {
	fitting := func(memory budget.Budget) (count int) {
		answers := &AnswerBudget{LimitBytes: memory.Responses.PlannedBytes(), Share: memory.Responses}
		for (&Request{Answers: answers, slot: staticSink{}}).TryReserve(1 << 20) {
			count++
		}
		return count
	}
	full := budget.New(256 << 20)
	full.Groups.Take(full.LimitBytes)
	if alone, beside := fitting(budget.New(256<<20)), fitting(full); alone < 50 || beside != 15 {
		t.Errorf("%d answers of 1 MiB fit a free pool, and %d a full one", alone, beside)
	}
}
