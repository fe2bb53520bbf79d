package cli

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// failingOver has no coordinator for the key "g" in its first answers to FindCoordinator. The next
// answer is out of date for share groups.
func failingOver(unavailable int32) *tieredBroker {
	b := &tieredBroker{}
	var lookups atomic.Int32
	var otherDeleted atomic.Bool
	codeIf := func(condition bool, err *kerr.Error) int16 {
		if condition {
			return err.Code
		}
		return 0
	}
	b.answerFirst = func(request kmsg.Request) kmsg.Response {
		moved := codeIf(lookups.Load() <= unavailable+1, kerr.NotCoordinator)
		switch r := request.(type) {
		case *kmsg.ApiVersionsRequest:
			response := &kmsg.ApiVersionsResponse{}
			for key, version := range map[kmsg.Key]int16{
				kmsg.Metadata: 12, kmsg.ApiVersions: 3, kmsg.FindCoordinator: 4, kmsg.OffsetFetch: 8,
				kmsg.DeleteGroups: 2, kmsg.ShareGroupDescribe: 1, kmsg.AlterShareGroupOffsets: 0,
			} {
				response.ApiKeys = append(response.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(key), MaxVersion: version})
			}
			return response
		case *kmsg.FindCoordinatorRequest:
			response := &kmsg.FindCoordinatorResponse{}
			for _, key := range r.CoordinatorKeys {
				response.Coordinators = append(response.Coordinators, kmsg.FindCoordinatorResponseCoordinator{
					Key: key, Host: "127.0.0.1", Port: b.port,
					ErrorCode: codeIf(key == "g" && lookups.Add(1) <= unavailable, kerr.CoordinatorNotAvailable),
				})
			}
			return response
		case *kmsg.DeleteGroupsRequest:
			response := &kmsg.DeleteGroupsResponse{}
			for _, group := range r.Groups {
				code := codeIf(group == "other" && otherDeleted.Swap(true), kerr.GroupIDNotFound)
				response.Groups = append(response.Groups, kmsg.DeleteGroupsResponseGroup{Group: group, ErrorCode: code})
			}
			return response
		case *kmsg.OffsetFetchRequest:
			return &kmsg.OffsetFetchResponse{Groups: []kmsg.OffsetFetchResponseGroup{{Group: "g"}}}
		case *kmsg.ShareGroupDescribeRequest:
			return &kmsg.ShareGroupDescribeResponse{Groups: []kmsg.ShareGroupDescribeResponseGroup{{GroupID: "g", ErrorCode: moved}}}
		case *kmsg.AlterShareGroupOffsetsRequest:
			return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: moved}
		}
		return nil
	}
	return b
}

func TestGroupCommandsWaitForTheCoordinator(t *testing.T) {
	t.Parallel()
	for name, command := range map[string]func(context.Context, *Session) error{
		"delete": func(ctx context.Context, s *Session) error {
			return s.DeleteGroups(ctx, []string{"g", "other"})
		},
		"offsets": func(ctx context.Context, s *Session) error {
			_, err := s.committed(ctx, "g")
			return err
		},
		"reset of a share group": func(ctx context.Context, s *Session) error {
			return s.setPositions(ctx, groupSummary{Name: "g", Type: shareType}, kadm.Offsets{"t": {0: {Topic: "t"}}})
		},
	} {
		if _, err := failingOver(1).run(t, command); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWaitForTheCoordinatorEndsAtTheTimeout(t *testing.T) {
	t.Parallel()
	_, err := failingOver(1<<30).run(t, func(ctx context.Context, s *Session) error {
		_, err := s.group(ctx, "g")
		if ctx.Err() != nil {
			return errors.New("only the context has ended the wait")
		}
		return err
	})
	if err == nil || !strings.Contains(err.Error(), "COORDINATOR_NOT_AVAILABLE") {
		t.Error(err)
	}
}
