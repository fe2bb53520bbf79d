package group

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord"
)

// commitSender sends offset commits and collects their error codes.
type commitSender struct {
	*script
	transactional bool
	codes         []int16
}

func (c *commitSender) send() {
	topic := committedTopic("t/0=7")
	c.turn(func(m *Machine, t *coord.Turn) {
		if !c.transactional {
			req := &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1}
			req.Topics = append(req.Topics, topic)
			m.OffsetCommit(t, req, func(r *kmsg.OffsetCommitResponse) {
				c.codes = append(c.codes, r.Topics[0].Partitions[0].ErrorCode)
			})
			return
		}
		req := &kmsg.TxnOffsetCommitRequest{Version: 5, Group: "g", Generation: -1, ProducerID: 1}
		req.Topics = append(req.Topics, kmsg.TxnOffsetCommitRequestTopic{
			Topic: topic.Topic, TopicID: topic.TopicID,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 7}},
		})
		m.TxnOffsetCommit(t, req, nil, func(r *kmsg.TxnOffsetCommitResponse) {
			c.codes = append(c.codes, r.Topics[0].Partitions[0].ErrorCode)
		})
	})
}

// wantAfter lets time pass, and checks the answers since the last call.
func (c *commitSender) wantAfter(passedMs int64, codes ...int16) {
	c.t.Helper()
	c.nowMs += passedMs
	c.turn()
	if !slices.Equal(c.codes, codes) {
		c.t.Fatalf("at %d ms the answers are %v, want %v", c.nowMs, c.codes, codes)
	}
	c.codes = nil
}

func TestOffsetCommitsTimeOut(t *testing.T) {
	t.Parallel()
	timedOut := kerr.CoordinatorLoadInProgress.Code
	for _, transactional := range []bool{false, true} {
		c := &commitSender{script: newScript(t), transactional: transactional}
		c.log.Hold()

		// A slow log is not stalled while each commit is in time.
		c.send()
		c.wantAfter(4_000)
		first := c.log.Uncommitted()
		c.send()
		c.log.CommitSome(first)
		c.wantAfter(0, 0)
		c.wantAfter(4_999)
		c.send()
		otherReplies := 0
		c.turn(func(_ *Machine, t *coord.Turn) { t.Reply(func(error) { otherReplies++ }) })
		c.wantAfter(1, timedOut, timedOut)

		waiting := c.log.Uncommitted()
		c.send()
		c.wantAfter(0, timedOut)
		if c.log.Uncommitted() != waiting || c.steps.Parked() != 1 || otherReplies != 0 {
			t.Fatalf("%d uncommitted after %d; %d replies wait, and %d others have left",
				c.log.Uncommitted(), waiting, c.steps.Parked(), otherReplies)
		}

		c.log.Commit()
		c.wantAfter(0)
		c.send()
		c.log.Commit()
		c.wantAfter(0, 0)
		c.wantAfter(10_000)
		if otherReplies != 1 {
			t.Errorf("the other reply has left %d times", otherReplies)
		}
	}
}
