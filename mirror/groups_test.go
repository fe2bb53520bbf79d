package mirror_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/mirror/report"
)

// commit sets a group's offset in partition 0, with the leader epoch 0.
func (b *broker) commit(group, topic string, offset int64) {
	b.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset, Metadata: fmt.Sprint("at ", offset)})
	must(b.t, b.admin.CommitAllOffsets(b.t.Context(), group, offsets))
}

// committed has the offset -1 if there is none.
func (b *broker) committed(group, topic string) kadm.Offset {
	b.t.Helper()
	offsets, err := b.admin.FetchOffsets(b.t.Context(), group)
	if err != kerr.GroupIDNotFound {
		must(b.t, err)
	}
	if found, ok := offsets.Lookup(topic, 0); ok {
		return found.Offset
	}
	return kadm.Offset{At: -1}
}

func (p *pair) expectCommitted(group string, offset int64, epoch int32) *report.Report {
	p.t.Helper()
	r := p.copy.awaitSync()
	if got := p.copy.committed(group, "t"); got.At != offset || offset >= 0 && got.LeaderEpoch != epoch {
		p.t.Fatalf("group %s has %+v, want offset %d in epoch %d", group, got, offset, epoch)
	}
	return r
}

func pairWithRecords(t *testing.T, settings ...string) *pair {
	p := newPair(t)
	p.source.create("t", 1)
	p.source.produce("t", 0, "a", "b", "c", "d", "e", "f")
	p.startCopy(settings...)
	p.awaitEqual("t", 0)
	p.copy.awaitState("t", 0, report.Following, "")
	return p
}

func TestGroupOffsetsAreCopied(t *testing.T) {
	p := pairWithRecords(t, "mirror.groups=g.*")
	p.source.commit("other", "t", 3)
	p.copy.awaitProblem("mirror.groups matches none of the source's 1 groups")
	p.source.commit("g", "t", 3)
	if r := p.expectCommitted("g", 3, 0); r.Sync.Groups != 1 || p.copy.committed("g", "t").Metadata != "at 3" {
		t.Errorf("report: %+v; offset: %+v", r.Sync, p.copy.committed("g", "t"))
	}
	p.expectCommitted("other", -1, -1)

	p.source.commit("g", "t", 8) // beyond the copy
	p.expectCommitted("g", 6, -1)
	p.source.produce("t", 0, "g", "h", "i")
	p.awaitEqual("t", 0)
	p.expectCommitted("g", 8, 0)

	p.source.commit("g", "t", 1) // a reset at the source
	p.expectCommitted("g", 1, 0)

	p.copy.promote("t")
	p.source.commit("g", "t", 2)
	p.expectCommitted("g", 1, 0)
}

func TestGroupThatHasMovedIsNotSetBack(t *testing.T) {
	testutil.SkipIfShort(t)
	p := pairWithRecords(t)
	p.source.commit("g", "t", 2)
	p.expectCommitted("g", 2, 0)

	moved := p.copy.newClient(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	records := poll(t, moved, 2)
	if records[0].Offset != 2 {
		t.Fatalf("the group goes on at %d", records[0].Offset)
	}
	must(t, moved.CommitRecords(t.Context(), records...))
	p.source.commit("g", "t", 5) // a consumer that was left behind
	if r := p.expectCommitted("g", 4, 0); !strings.Contains(fmt.Sprint(r.Sync.Warnings), `group "g" has members here`) {
		t.Errorf("report: %+v", r.Sync)
	}

	must(t, moved.CommitRecords(t.Context(), poll(t, moved, 2)...))
	moved.Close()
	p.expectCommitted("g", 6, 0)
	p.source.commit("g", "t", 1) // a reset of what it has left behind
	p.expectCommitted("g", 6, 0)
	must(t, p.copy.Restart(t.Context()))
	p.expectCommitted("g", 6, 0)
}

func (b *broker) heartbeat(group string, epoch int32) *kmsg.ConsumerGroupHeartbeatResponse {
	request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	request.Group, request.MemberID, request.MemberEpoch = group, "running", epoch
	if epoch == 0 {
		request.RebalanceTimeoutMillis, request.SubscribedTopicNames = 60_000, []string{"t"}
		request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	var response *kmsg.ConsumerGroupHeartbeatResponse
	// After a start, and at the first use of any group, a member retries until its coordinator is loaded.
	testutil.Await(b.t, "a loaded coordinator", func() bool {
		var err error
		response, err = request.RequestWith(b.t.Context(), b.client)
		must(b.t, err)
		return response.ErrorCode != kerr.CoordinatorLoadInProgress.Code
	})
	return response
}

// A client rejoins after UNKNOWN_MEMBER_ID, and stops after GROUP_ID_NOT_FOUND.
func TestRunningMemberOfTheConsumerProtocolCanRejoin(t *testing.T) {
	p := pairWithRecords(t)
	p.source.commit("g", "t", 2)
	p.expectCommitted("g", 2, 0) // it is a classic group at first
	joined := p.source.heartbeat("g", 0)
	must(t, kerr.ErrorForCode(joined.ErrorCode))
	p.expectCommitted("g", 2, 0)
	if code := p.copy.heartbeat("g", joined.MemberEpoch).ErrorCode; code != kerr.UnknownMemberID.Code {
		t.Errorf("the member gets %v", kerr.ErrorForCode(code))
	}
}

// A promotion waits for a whole copy of the offsets, so a failed one must not count.
func TestFailedCopyOfOffsetsDoesNotCount(t *testing.T) {
	p := pairWithRecords(t)
	p.source.commit("bad", "t", 1)
	p.expectCommitted("bad", 1, 0)
	p.link.changeResponses(func(response kmsg.Response) {
		if fetched, ok := response.(*kmsg.OffsetFetchResponse); ok {
			for i := range fetched.Groups {
				if fetched.Groups[i].Group == "bad" {
					fetched.Groups[i].ErrorCode = kerr.GroupAuthorizationFailed.Code
				}
			}
		}
	})
	p.copy.awaitProblem(`group "bad": the source denies access`)
	p.source.commit("bad", "t", 0)
	p.source.commit("good", "t", 4)
	testutil.Await(t, "the other group", func() bool { return p.copy.committed("good", "t").At == 4 })
	p.copy.awaitReport("an old copy", func(r *report.Report) bool { return r.Sync.GroupsAgeMs > 500 })
	p.link.changeResponses(nil)
	p.expectCommitted("bad", 0, 0)
}
