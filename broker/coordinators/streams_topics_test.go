package coordinators

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/meta"
	"kaas/obs"
)

// creations is a coordinator whose CreateTopics requests end only when the test says so.
type creations struct {
	*Coordinators
	now     time.Time
	pending []func(*kmsg.CreateTopicsResponse, error)
}

func newCreations() *creations {
	c := &creations{now: time.Unix(1, 0)}
	c.Coordinators = &Coordinators{
		authorizer: auth.AllowAll{}, images: &meta.Images{}, logger: obs.Discard(), clock: func() time.Time { return c.now },
		createTopicsAs: func(_ *codec.Request, _ *kmsg.CreateTopicsRequest, done func(*kmsg.CreateTopicsResponse, error)) {
			c.pending = append(c.pending, done)
		},
	}
	c.images.Store(&meta.Image{})
	return c
}

// heartbeat returns what is added to the status.
func (c *creations) heartbeat(group, principal, topic string) string {
	response := &kmsg.StreamsGroupHeartbeatResponse{HeartbeatIntervalMillis: 5000, Status: []kmsg.StreamsGroupHeartbeatResponseStatus{{StatusCode: missingInternalTopics}}}
	c.createInternalTopics(&codec.Request{Session: &codec.Session{Principal: principal}}, group, []kmsg.TopicInfo{{Topic: topic, NumPartitions: 1}}, response)
	return response.Status[0].StatusDetail
}

func TestRefusedInternalTopicsBackOff(t *testing.T) {
	c := newCreations()
	expect := func(detail, want string, attempts int) {
		t.Helper()
		if detail != want || len(c.pending) != attempts {
			t.Fatalf("status %q after %d attempts, want %q after %d", detail, len(c.pending), want, attempts)
		}
	}
	expect(c.heartbeat("g", "alice", "a"), "", 1)
	expect(c.heartbeat("g", "alice", "a"), "", 1)
	c.pending[0](&kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{
		{Topic: "a", ErrorCode: kerr.PolicyViolation.Code, ErrorMessage: new(strings.Repeat("x", 2*streamsRefusalBytes))},
	}}, nil)
	refusal := "; Creation failed: a (POLICY_VIOLATION: " + strings.Repeat("x", streamsRefusalBytes) + ")."
	c.now = c.now.Add(9999 * time.Millisecond)
	expect(c.heartbeat("g", "alice", "a"), refusal, 1)
	expect(c.heartbeat("g", "bob", "a"), "", 2)
	c.now = c.now.Add(time.Millisecond)
	expect(c.heartbeat("g", "alice", "a"), refusal, 3)
	c.pending[2](nil, errors.New("busy"))
	expect(c.heartbeat("g", "alice", "a"), "; Creation failed: busy.", 3)
	expect(c.heartbeat("g", "alice", "of-another-topology"), "", 4)
	c.pending[3](&kmsg.CreateTopicsResponse{}, nil)
	expect(c.heartbeat("g", "alice", "of-another-topology"), "", 5) // it was deleted again
}

func TestAttemptsAtInternalTopicsAreBounded(t *testing.T) {
	c := newCreations()
	for i := range 100 {
		c.heartbeat(fmt.Sprint("stuck", i), "alice", "a")
	}
	if len(c.pending) != streamsTopicCreations {
		t.Fatalf("%d attempts run at once", len(c.pending))
	}
	for i := range 2 * streamsTopicAttempts {
		c.pending[i](nil, errors.New("refused"))
		c.heartbeat(fmt.Sprint(i), "alice", "a")
	}
	c.topicAttempts.mu.Lock()
	defer c.topicAttempts.mu.Unlock()
	if n := len(c.topicAttempts.latest); n != streamsTopicAttempts {
		t.Errorf("%d attempts are remembered", n)
	}
}
