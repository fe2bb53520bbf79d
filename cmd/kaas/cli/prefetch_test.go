package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

type requestCount struct{ atomic.Int32 }

func (c *requestCount) OnBrokerWrite(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	c.Add(1)
}

func TestManyNamesAreDescribedInFewRequests(t *testing.T) {
	t.Parallel()
	const count = 30
	var out bytes.Buffer
	options := Options{Bootstrap: kaastest.Start(t).Address(), Timeout: time.Minute, JSON: true, Out: &out, Err: io.Discard}
	testutil.Must(t, Run(t.Context(), options, func(ctx context.Context, s *Session) error {
		var names []string
		var all kadm.Offsets
		for i := range count {
			names = append(names, fmt.Sprint("n", i))
			all.AddOffset(names[i], 0, 0, -1)
		}
		testutil.Must(t, s.CreateTopics(ctx, names, TopicSpec{Partitions: 2, Replicas: 1, Configs: []string{"retention.ms=7000000"}}))
		testutil.Must(t, s.client.ProduceSync(ctx, &kgo.Record{Topic: "n1"}).FirstErr())
		for _, name := range names {
			testutil.Must(t, s.admin.CommitAllOffsets(ctx, name, all))
		}
		var requests requestCount
		client, err := s.newClient(kgo.WithHooks(&requests))
		testutil.Must(t, err)
		defer client.Close()
		s.client, s.admin = client, kadm.NewClient(client)
		for kind, describe := range map[string]func(names ...string) error{
			"topic": func(names ...string) error { return s.DescribeTopics(ctx, names, false) },
			"group": func(names ...string) error { return s.DescribeGroups(ctx, names, false) },
		} {
			described := func(names ...string) (list []any, _ error) {
				out.Reset()
				requests.Store(0)
				err := describe(names...)
				if n := requests.Load(); n >= count {
					t.Errorf("%d names of a %s take %d requests", len(names), kind, n)
				}
				testutil.Must(t, json.Unmarshal(out.Bytes(), &list))
				return list, err
			}
			together, err := described(append(names, "missing", "n1")...)
			if err == nil || !strings.Contains(err.Error(), kind+" missing") {
				t.Errorf("a missing %s: %v", kind, err)
			}
			for i, name := range append(names, "n1") {
				if alone, err := described(name); err != nil || !reflect.DeepEqual(alone[0], together[i]) {
					t.Errorf("%s %s is %v alone, and %v among others: %v", kind, name, alone, together[i], err)
				}
			}
		}
		return nil
	}))
}
