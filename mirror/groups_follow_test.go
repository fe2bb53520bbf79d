package mirror_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/mirror/report"
)

// whileCopyIsDown starts the copy again at another address.
func (p *pair) whileCopyIsDown(change func(), settings ...string) {
	must(p.t, p.copy.Close())
	change()
	p.copy = startBrokerIn(p.t, p.copy.dir, p.mirrorSettings(settings...)...)
	p.copy.awaitState("t", 0, report.Following, "")
}

func (b *broker) dropGroup(group string) {
	b.t.Helper()
	_, err := b.admin.DeleteGroup(b.t.Context(), group)
	must(b.t, err)
}

func (p *pair) addSecondTopic() {
	p.source.create("u", 1)
	p.source.produce("u", 0, "a", "b")
	p.awaitEqual("u", 0)
}

func (p *pair) expectGroupWarning(text string) {
	p.t.Helper()
	if got := fmt.Sprint(p.copy.awaitSync().Sync.Warnings); !strings.Contains(got, text) {
		p.t.Errorf("the warnings %s lack %q", got, text)
	}
}

func TestGroupFollowsTheSourceBothWays(t *testing.T) {
	testutil.SkipIfShort(t)
	p := pairWithRecords(t)
	p.addSecondTopic()
	want := map[string]int64{"reset": 1, "deleted": -1, "again": 2, "single": -1, "moved": 5, "excluded": 5}
	for group := range want {
		p.source.commit(group, "t", 5)
		p.source.commit(group, "u", 1)
	}
	p.expectCommitted("moved", 5, 0)
	p.copy.commit("moved", "u", 1)
	p.whileCopyIsDown(func() {
		p.source.commit("reset", "t", 1)
		for _, group := range []string{"deleted", "again", "moved", "excluded"} {
			p.source.dropGroup(group)
		}
		p.source.commit("again", "t", 2)
		_, err := p.source.admin.DeleteOffsets(t.Context(), "single", kadm.TopicsSet{"t": {0: {}}})
		must(t, err)
	}, "mirror.groups.exclude=excluded")
	for group, offset := range want {
		p.expectCommitted(group, offset, 0)
	}
	for group, offset := range map[string]int64{"again": -1, "single": 1} {
		if got := p.copy.committed(group, "u").At; got != offset {
			t.Errorf("group %s is at %d in the other topic, want %d", group, got, offset)
		}
	}
}

func TestGroupThatWasRaisedOutlivesTheSources(t *testing.T) {
	p := pairWithRecords(t)
	p.copy.commit("g", "t", 2)
	p.source.commit("g", "t", 4)
	p.expectCommitted("g", 4, 0)
	p.source.dropGroup("g")
	p.expectCommitted("g", 4, 0)
}

func TestHiddenGroupKeepsItsOffsets(t *testing.T) {
	p := pairWithRecords(t)
	p.source.commit("g", "t", 4)
	p.expectCommitted("g", 4, 0)
	p.link.changeResponses(func(response kmsg.Response) {
		switch r := response.(type) {
		case *kmsg.ListGroupsResponse:
			r.Groups = nil
		case *kmsg.OffsetFetchResponse:
			r.Groups[0].Topics, r.Groups[0].ErrorCode = nil, kerr.GroupAuthorizationFailed.Code
		}
	})
	p.expectGroupWarning(`group "g" keeps the offsets`)
	p.expectCommitted("g", 4, 0)
}

// The topic goes in the middle of a round, and takes the source's offsets with it.
func TestOffsetsOutliveTheSourcesTopic(t *testing.T) {
	p := pairWithRecords(t)
	p.source.commit("g", "t", 4)
	p.expectCommitted("g", 4, 0)
	p.link.changeResponses(func(response kmsg.Response) {
		if _, lists := response.(*kmsg.ListGroupsResponse); lists {
			if _, err := p.source.admin.DeleteTopics(t.Context(), "t"); err != nil {
				t.Error(err)
			}
		}
	})
	p.copy.awaitState("t", 0, report.Stopped, "")
	p.expectCommitted("g", 4, 0)
}

func TestOffsetsThatTheSourceHasLostAreKept(t *testing.T) {
	testutil.SkipIfShort(t)
	p := pairWithRecords(t)
	p.source.commit("g", "t", 4)
	p.expectCommitted("g", 4, 0)
	p.cut()
	must(t, p.source.Close())
	for shard := range 2 {
		must(t, os.RemoveAll(filepath.Join(p.source.dir, fmt.Sprint("__consumer_offsets-", shard))))
	}
	p.source = startBrokerIn(t, p.source.dir)
	p.mend()
	p.copy.awaitState("t", 0, report.Following, "")
	p.expectGroupWarning(`group "g" keeps offsets that the source lacks`)
	p.expectCommitted("g", 4, 0)
}

// A broker without a source stores offsets as v0.4.0 did.
func TestOffsetsWithoutAnAuthor(t *testing.T) {
	testutil.SkipIfShort(t)
	p := pairWithRecords(t)
	p.whileCopyIsDown(func() {
		earlier := startBrokerIn(t, p.copy.dir)
		for group, offset := range map[string]int64{"behind": 2, "equal": 3, "ahead": 5} {
			earlier.commit(group, "t", offset)
			p.source.commit(group, "t", 3)
		}
		earlier.commit("only here", "t", 4)
		must(t, earlier.Close())
	})
	p.expectGroupWarning(`group "ahead" is ahead of the source`)
	p.expectAhead("map[t:[ahead only here]]")
	p.whileCopyIsDown(func() {
		p.source.dropGroup("behind")
		p.source.commit("equal", "t", 1)
		p.source.commit("ahead", "t", 1)
	})
	for group, offset := range map[string]int64{"behind": -1, "equal": 1, "ahead": 5, "only here": 4} {
		p.expectCommitted(group, offset, 0)
	}
	p.copyAgain(func() {})
	p.expectCommitted("ahead", 5, -1)
	p.expectAhead("map[t:[ahead only here]]")

	p.copy.dropGroup("ahead")
	p.copy.commit("only here", "t", 4)
	p.expectCommitted("ahead", 1, 0)
	p.expectAhead("map[]")
}

func (p *pair) expectAhead(want string) {
	p.t.Helper()
	if got := fmt.Sprint(p.copy.awaitSync().Sync.GroupsAhead); got != want {
		p.t.Errorf("the groups that hold up a promotion are %s, want %s", got, want)
	}
}

func TestGroupWithMembersThatIsAheadHoldsUpItsTopic(t *testing.T) {
	p := pairWithRecords(t)
	p.addSecondTopic()
	groups := []string{"deleted", "moved", "reset", "same"}
	for _, group := range groups {
		p.source.commit(group, "t", 5)
		p.source.commit(group, "u", 1)
	}
	p.expectCommitted("moved", 5, 0)
	p.copy.commit("moved", "u", 2)
	heartbeats := func(epoch int32) {
		for _, group := range groups {
			must(t, kerr.ErrorForCode(p.copy.heartbeat(group, epoch).ErrorCode))
		}
	}
	heartbeats(0)
	p.source.dropGroup("deleted")
	p.source.dropGroup("moved")
	p.source.commit("reset", "t", 1)
	p.expectAhead("map[t:[deleted reset] u:[deleted]]")

	p.link.changeResponses(func(response kmsg.Response) {
		if fetched, ok := response.(*kmsg.OffsetFetchResponse); ok {
			for i := range fetched.Groups {
				fetched.Groups[i].ErrorCode = kerr.GroupAuthorizationFailed.Code
			}
		}
	})
	p.copy.awaitReport("a failed round that forgets no group", func(r *report.Report) bool {
		return r.Sync.GroupsProblem != "" && len(r.Sync.GroupsAhead) == 2
	})
	p.link.changeResponses(nil)

	heartbeats(-1)
	p.expectAhead("map[]")
	for group, offset := range map[string]int64{"deleted": -1, "moved": 5, "reset": 1} {
		p.expectCommitted(group, offset, 0)
	}
}

func TestExcludedGroupsHoldUpNothing(t *testing.T) {
	p := pairWithRecords(t, "mirror.groups.exclude=g")
	p.source.commit("g", "t", 4)
	p.expectCommitted("g", -1, -1)
}

func TestRunningMemberWithoutAnOffsetCanRejoin(t *testing.T) {
	p := pairWithRecords(t)
	expect := func(b *broker, group string, want *kerr.Error) {
		t.Helper()
		if code := b.heartbeat(group, 3).ErrorCode; code != want.Code {
			t.Errorf("a member of %s gets %v, want %v", group, kerr.ErrorForCode(code), want)
		}
	}
	p.copy.commit("classic", "t", 1)
	expect(p.source, "new", kerr.GroupIDNotFound)
	expect(p.copy, "new", kerr.UnknownMemberID)
	expect(p.copy, "classic", kerr.UnknownMemberID)
	p.copy.promote("t")
	must(t, p.copy.Close())
	expect(startBrokerIn(t, p.copy.dir), "new", kerr.UnknownMemberID)
}
