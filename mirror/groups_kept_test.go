package mirror_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/mirror/report"
)

// copyAgain deletes the copy of t, and returns when a new one follows.
func (p *pair) copyAgain(between func()) {
	p.t.Helper()
	p.cut()
	_, err := p.copy.admin.DeleteTopic(p.t.Context(), "t")
	must(p.t, err)
	p.copy.awaitReport("the deletion", func(r *report.Report) bool { return len(r.Partitions) == 0 })
	between()
	p.mend()
	p.copy.awaitState("t", 0, report.Following, "")
}

// moveGroup leaves a group at offset 1 at the source.
func (p *pair) moveGroup(group string, offset int64) {
	p.t.Helper()
	p.source.commit(group, "t", 1)
	p.copy.commit(group, "t", offset)
	p.expectCommitted(group, offset, 0)
}

func TestMovedGroupOutlivesTheCopy(t *testing.T) {
	for name, restart := range map[string]bool{"at once": false, "over a restart": true} {
		t.Run(name, func(t *testing.T) {
			p := pairWithRecords(t)
			p.source.commit("idle", "t", 2)
			p.moveGroup("stopped", 5)
			p.moveGroup("running", 4)
			for _, group := range []string{"running", "idle"} {
				must(t, kerr.ErrorForCode(p.copy.heartbeat(group, 0).ErrorCode))
			}
			p.copy.commit("only here", "t", 3)
			p.copyAgain(func() {
				if restart {
					must(t, p.copy.Restart(t.Context()))
				}
			})
			for group, offset := range map[string]int64{"stopped": 5, "running": 4, "only here": 3, "idle": 2} {
				p.expectCommitted(group, offset, -1)
			}
			p.whileCopyIsDown(func() {})
			p.expectCommitted("stopped", 5, -1)
		})
	}
}

func TestOffsetsDoNotReachARecreatedTopic(t *testing.T) {
	t.Run("with ids", func(t *testing.T) { recreateBelowGroups(t, pairWithRecords(t)) })
	t.Run("without ids", func(t *testing.T) {
		p := newPairWithoutIDs(t)
		p.source.produce("t", 0, "a", "b", "c", "d", "e")
		p.awaitEqual("t", 0)
		recreateBelowGroups(t, p)
	})
}

func recreateBelowGroups(t *testing.T, p *pair) {
	p.moveGroup("g", 5)
	p.moveGroup("again", 5)
	p.copyAgain(func() {})
	p.expectCommitted("g", 5, -1)
	p.copyAgain(func() {
		_, err := p.source.admin.DeleteTopic(t.Context(), "t")
		must(t, err)
		p.source.create("t", 1)
		p.source.client = p.source.newClient()
		p.source.produce("t", 0, "1", "2", "3", "4", "5", "6")
		p.source.admin = kadm.NewClient(p.source.client)
		p.source.commit("again", "t", 2)
	})
	p.awaitEqual("t", 0)
	p.expectCommitted("g", -1, -1)
	p.expectCommitted("again", 2, 0)
}

// The topic keeps its id, and has other records from offset 6 on.
func TestOffsetsDoNotReachARestoredSourcesNewRecords(t *testing.T) {
	testutil.SkipIfShort(t)
	p := pairWithRecords(t)
	snapshot := p.snapshotSource()
	p.source.produce("t", 0, "g", "h", "i", "j")
	p.awaitEqual("t", 0)
	p.moveGroup("before", 6)
	p.moveGroup("within", 7)
	p.moveGroup("beyond", 10)
	p.copyAgain(func() {
		p.source = startBrokerIn(t, snapshot)
		p.source.produce("t", 0, "1", "2")
	})
	p.expectCommitted("before", 6, -1)
	p.expectCommitted("within", -1, -1)
	p.expectCommitted("beyond", -1, -1)
}

func TestOffsetsEndWithAPromotedTopic(t *testing.T) {
	p := pairWithRecords(t)
	p.moveGroup("g", 5)
	p.copy.promote("t")
	p.copy.produce("t", 0, "here")
	p.copy.commit("g", "t", 7)
	p.source.produce("t", 0, "there")
	p.copyAgain(func() {})
	p.awaitEqual("t", 0)
	p.expectCommitted("g", 1, 0)
}

func TestGroupAheadOfTheSecondCopy(t *testing.T) {
	p := pairWithRecords(t)
	p.moveGroup("g", 5)
	p.copyAgain(func() {
		p.link.changeFetched(0, func(fetched *kmsg.FetchResponseTopicPartition) {
			first, _, err := batch.Next(fetched.RecordBatches)
			fetched.RecordBatches = nil
			if err == nil && first.BaseOffset() != 2 {
				fetched.RecordBatches = first
			}
		})
	})
	testutil.Await(t, "a part of the copy", func() bool { return p.copy.listOffset("t", 0, -1).Offset == 2 })
	p.expectCommitted("g", 5, -1)

	// A running member validates its position in this way.
	request := kmsg.NewPtrOffsetForLeaderEpochRequest()
	request.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}},
	}}
	got := p.copy.request(request).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
	if got.EndOffset != 6 {
		t.Errorf("the epoch should end where it does at the source: %+v", got)
	}

	p.copy.promote("t")
	p.expectCommitted("g", 2, -1)
}
