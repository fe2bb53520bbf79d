package codec

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/base/bufpool"
	"kaas/internal/base/limits"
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
	if refused := describe(t, budget, 6, groupOfBytes(7<<20), true).group(t); refused.ErrorCode != codeInvalidRequest || !strings.Contains(*refused.ErrorMessage, "6291456 bytes") {
		t.Errorf("too large: %d", refused.ErrorCode)
	}
	unread := describe(t, budget, 6, groupOfBytes(5<<20), true)
	if code := describe(t, budget, 6, groupOfBytes(2<<20), true).group(t).ErrorCode; code != codeThrottlingQuotaExceeded {
		t.Errorf("beside an unread answer: %d", code)
	}
	// Nothing says that this request has changed nothing, so it gets no error code.
	if _, ok := errors.AsType[*AnswerError](describe(t, budget, 6, groupOfBytes(2<<20), false).closed); !ok {
		t.Error("an answer without a reservation is not counted")
	}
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

func TestOldUnreadAnswersAreEvicted(t *testing.T) {
	t.Parallel()
	evicted := 0
	budget := &AnswerBudget{LimitBytes: 8 << 20, Evict: func(*Session, error) { evicted++ }}
	first, second := describe(t, budget, 6, groupOfBytes(2<<20), true), describe(t, budget, 6, groupOfBytes(2<<20), true)
	if budget.evict(1, time.Now().Add(-time.Minute)); evicted != 0 {
		t.Error("a new answer was evicted")
	}
	if budget.evict(1, time.Now().Add(limits.AnswerUnreadMs*time.Millisecond)); evicted != 1 {
		t.Errorf("%d were evicted where one is enough", evicted)
	}
	first.reply.Release()
	second.reply.Release()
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
