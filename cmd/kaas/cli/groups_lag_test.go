package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

func TestPartitionsWithoutACommitHaveLag(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	options := Options{Bootstrap: kaastest.Start(t).Address(), Timeout: time.Minute, JSON: true, Out: &out, Err: io.Discard}
	testutil.Must(t, Run(t.Context(), options, func(ctx context.Context, s *Session) error {
		testutil.Must(t, s.CreateTopics(ctx, []string{"orders", "unread"}, TopicSpec{Partitions: 2, Replicas: 1}))
		member, err := s.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ConsumerGroup("new"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		testutil.Must(t, err)
		defer member.Close()
		for i := range int32(10) {
			testutil.Must(t, member.ProduceSync(ctx, &kgo.Record{Topic: "orders", Partition: i % 2}).FirstErr())
		}
		testutil.Must(t, member.PollFetches(ctx).Err())
		testutil.Must(t, s.admin.CommitAllOffsets(ctx, "half", kadm.Offsets{"orders": {0: {Topic: "orders", At: 4}}}))
		_, err = s.admin.DeleteRecords(ctx, kadm.Offsets{"orders": {1: {Topic: "orders", Partition: 1, At: 2}}})
		testutil.Must(t, err)

		check := func(err error, want string) {
			t.Helper()
			testutil.Must(t, err)
			var groups []groupDescription
			testutil.Must(t, json.Unmarshal(out.Bytes(), &groups))
			out.Reset()
			got := ""
			for _, g := range groups {
				got += fmt.Sprintf("%s=%d ", g.Name, g.Lag)
				for _, p := range g.Partitions {
					got += fmt.Sprintf("%d:%d ", p.position(), *p.Lag)
				}
			}
			if got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		out.Reset()
		check(s.ListGroups(ctx), "half=4 new=8 ")
		check(s.DescribeGroups(ctx, []string{"half", "new"}, true), "half=4 4:1 -1:3 new=8 -1:5 -1:3 ")
		check(s.DescribeGroups(ctx, []string{"half"}, false), "half=4 4:1 -1:3 ")
		return nil
	}))
}
