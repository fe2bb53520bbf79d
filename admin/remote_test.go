package admin

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func newRemoteHarness(t *testing.T, overrides ...string) (*harness, *awayStore) {
	away := &awayStore{}
	return newHarness(t, harnessOptions{remote: true, overrides: append(overrides, enforce),
		wrap: func(s meta.ResourceStore) meta.ResourceStore { away.ResourceStore = s; return away }}), away
}

func TestErrorsOfTheAPIServer(t *testing.T) {
	t.Parallel()
	h, away := newRemoteHarness(t)
	h.mustCreate("t", 1)
	h.mustCreateUser("alice", "")
	if got := h.createACLs(3, "User:alice TOPIC t LITERAL * READ ALLOW"); !equalCodes(got, 0) {
		t.Fatal(got)
	}
	for err, want := range map[error]*kerr.Error{
		fmt.Errorf("%w: the cause", meta.ErrUnavailable):                        kerr.RequestTimedOut,
		fmt.Errorf("%w: the cause", meta.ErrForbidden):                          kerr.ClusterAuthorizationFailed,
		fmt.Errorf("%w: %w: the cause", meta.ErrUnavailable, meta.ErrForbidden): kerr.ClusterAuthorizationFailed,
		&meta.DeniedError{Message: "the cause"}:                                 kerr.PolicyViolation,
	} {
		away.refuse.Store(&err)
		for request, answer := range h.writingRequests() {
			if !strings.HasPrefix(answer, fmt.Sprint(want.Code, " ")) || !strings.Contains(answer, "the cause") {
				t.Errorf("%s after %q: got %s, want %s with the cause", request, err, answer, want.Message)
			}
		}
	}
}

func TestManyConflictsAreRetried(t *testing.T) {
	t.Parallel()
	h, away := newRemoteHarness(t)
	h.mustCreate("t", 1)
	away.conflicts.Store(change.FileRetries + 1)
	if code, message := h.incremental(1, false, kmsg.ConfigResourceTypeTopic, "t", operation{"segment.ms", opSet, "700000"}); code != 0 || h.overrides("t")["segment.ms"] != "700000" {
		t.Errorf("got %d %s and %v", code, message, h.overrides("t"))
	}
}

// silentStore is an API server that accepts requests and does not respond.
type silentStore struct {
	meta.ResourceStore
	silent  atomic.Bool
	waiting atomic.Int32
}

func (s *silentStore) wait(ctx context.Context) error {
	if !s.silent.Load() {
		return nil
	}
	s.waiting.Add(1)
	<-ctx.Done()
	return ctx.Err()
}

func (s *silentStore) Get(ctx context.Context, kind meta.Kind, name string) (meta.Object, error) {
	if err := s.wait(ctx); err != nil {
		return nil, err
	}
	return s.ResourceStore.Get(ctx, kind, name)
}

func (s *silentStore) Create(ctx context.Context, object meta.Object) (meta.Object, error) {
	if err := s.wait(ctx); err != nil {
		return nil, err
	}
	return s.ResourceStore.Create(ctx, object)
}

func TestSilentAPIServer(t *testing.T) {
	t.Parallel()
	store := &silentStore{}
	h := newHarness(t, harnessOptions{remote: true, overrides: []string{"admin.workers=1"},
		wrap: func(s meta.ResourceStore) meta.ResourceStore { store.ResourceStore = s; return store }})
	h.mustCreate("t", 1)
	store.silent.Store(true)

	// This one waits until the test ends, and must not keep the only worker.
	slow := kmsg.NewPtrCreateTopicsRequest()
	slow.TimeoutMillis, slow.Topics = 100_000, []kmsg.CreateTopicsRequestTopic{newTopicRequest("slow", 1)}
	h.submit(slow, 7)
	testutil.Await(t, "the request has reached the store", func() bool { return store.waiting.Load() == 1 })

	creation, deletion, growth := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewPtrDeleteTopicsRequest(), kmsg.NewPtrCreatePartitionsRequest()
	creation.TimeoutMillis, creation.Topics = 1000, []kmsg.CreateTopicsRequestTopic{newTopicRequest("u", 1)}
	deletion.TimeoutMillis, deletion.TopicNames = 1000, []string{"t"}
	growth.TimeoutMillis, growth.Topics = 1000, []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}}
	created, deleted, grown := h.submit(creation, 7), h.submit(deletion, 5), h.submit(growth, 3)
	for request, code := range map[string]int16{
		"CreateTopics":     h.decode(created, creation, 7).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode,
		"DeleteTopics":     h.decode(deleted, deletion, 5).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode,
		"CreatePartitions": h.decode(grown, growth, 3).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode,
	} {
		if code != kerr.RequestTimedOut.Code {
			t.Errorf("%s: got %d, want REQUEST_TIMED_OUT", request, code)
		}
	}
}

func TestManyTopicsInOneRequest(t *testing.T) {
	t.Parallel()
	h, _ := newRemoteHarness(t)
	deletion := kmsg.NewPtrDeleteTopicsRequest()
	for i := range 20 {
		deletion.TopicNames = append(deletion.TopicNames, fmt.Sprint("T", i))
		h.mustCreate(deletion.TopicNames[i], 1)
	}
	h.mustCreate("stays", 1)
	for _, result := range h.call(deletion, 5).(*kmsg.DeleteTopicsResponse).Topics {
		if result.ErrorCode != 0 {
			t.Errorf("%s: %d %s", *result.Topic, result.ErrorCode, text(result.ErrorMessage))
		}
	}
	if left := h.images.Load().Topics(); len(left) != 1 || left[0].Name != "stays" {
		t.Errorf("%d topics are left, want only stays", len(left))
	}
}

func TestMissingUserNamesKubectlAndTheLabel(t *testing.T) {
	t.Parallel()
	h, _ := newRemoteHarness(t, "kubernetes.cluster.name=blue")
	if got := h.admin.withoutResource("bob"); !strings.Contains(got, "kubectl apply") || !strings.Contains(got, `labels: {kaas.io/cluster: "blue"}`) {
		t.Error(got)
	}
}
