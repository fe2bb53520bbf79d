//go:build kubernetes

package coordinators

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
)

// member counts the partitions that it owns and loses.
type member struct {
	*kgo.Client
	owned, lost atomic.Int64
	id          string
}

// testGroup is two members that consume "input" and commit after each poll.
type testGroup struct {
	name    string
	members [2]*member

	mu sync.Mutex
	// +checklocks:mu
	committed [partitions]int64
	// +checklocks:mu
	commits int
}

func (g *testGroup) start(ctx context.Context, c *fixture, running *sync.WaitGroup, options ...kgo.Opt) {
	for i := range g.members {
		m := &member{}
		taken := func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
			m.owned.Add(-int64(len(topics["input"])))
			m.lost.Add(int64(len(topics["input"])))
		}
		m.Client = c.client(append(slices.Clone(options), kgo.ConsumerGroup(g.name), kgo.ConsumeTopics("input"), kgo.DisableAutoCommit(),
			kgo.HeartbeatInterval(200*time.Millisecond), kgo.OnPartitionsRevoked(taken), kgo.OnPartitionsLost(taken),
			kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
				m.owned.Add(int64(len(topics["input"])))
			}))...)
		g.members[i] = m
		running.Go(func() {
			for ctx.Err() == nil {
				if records := m.PollFetches(ctx).Records(); len(records) > 0 && m.CommitRecords(ctx, records...) == nil {
					g.note(records)
				}
			}
		})
	}
}

func (g *testGroup) note(records []*kgo.Record) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.commits++
	for _, r := range records {
		g.committed[r.Partition] = r.Offset + 1
	}
}

func (g *testGroup) state() (committed [partitions]int64, commits int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.committed, g.commits
}

// check waits for new commits, and fails if the coordinator lacks one or has forgotten a member. A
// move must not cost a member its partitions. After a kill the client gives them up when it cannot connect.
func (g *testGroup) check(c *fixture, killed bool) {
	_, before := g.state()
	eventually(c.t, g.name+" commits", func() bool { _, commits := g.state(); return commits >= before+10 })
	committed, _ := g.state()
	var fetched kadm.OffsetResponses
	eventually(c.t, "OffsetFetch", func() bool {
		// An older client would keep dialling the coordinator that it has cached, and a seed may be dead.
		client, err := kgo.NewClient(c.options()...)
		must(c.t, err)
		defer client.Close()
		if fetched, err = kadm.NewClient(client).FetchOffsets(c.t.Context(), g.name); err != nil {
			c.t.Log(err)
		}
		return err == nil
	})
	for p, want := range committed {
		if got, _ := fetched.Lookup("input", int32(p)); got.Err != nil || got.At < want {
			c.t.Errorf("%s has committed %d for partition %d, and OffsetFetch says %d, %v", g.name, want, p, got.At, got.Err)
		}
	}
	for _, m := range g.members {
		if id, _ := m.GroupMetadata(); id != m.id {
			c.t.Errorf("member %s of %s has become %s", m.id, g.name, id)
		}
		if lost := m.lost.Swap(0); lost > 0 && !killed {
			c.t.Errorf("a member of %s has lost %d partitions", g.name, lost)
		}
	}
}

func TestGroupsOutliveTheirCoordinator(t *testing.T) {
	c := startCluster(t)
	c.createTopics("input")
	feed(c)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	groups := []*testGroup{{name: "classic"}, {name: "consumer"}}
	groups[0].start(ctx, c, &running)
	groups[1].start(ctx, c, &running, kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
	for _, g := range groups {
		eventually(t, g.name+" is balanced", func() bool {
			a, b := g.members[0].owned.Load(), g.members[1].owned.Load()
			return a > 0 && b > 0 && a+b == partitions
		})
		for _, m := range g.members {
			m.id, _ = m.GroupMetadata()
			m.lost.Store(0)
		}
	}
	for shift := range testutil.Size[int32](2, 4) {
		c.spread(shift, "__consumer_offsets")
		for _, g := range groups {
			g.check(c, false)
		}
	}
	for _, g := range groups {
		c.spread(0, "__consumer_offsets")
		coordinator := kadm.NewClient(c.client()).FindGroupCoordinators(t.Context(), g.name)[g.name]
		must(t, coordinator.Err)
		c.kill(coordinator.NodeID)
		for _, g := range groups {
			g.check(c, true)
		}
		c.Launch(coordinator.NodeID)
	}
	c.spread(0, "__consumer_offsets")
	listed, err := kadm.NewClient(c.client()).ListGroups(t.Context())
	must(t, err)
	if names := listed.Groups(); !slices.Equal(names, []string{"classic", "consumer"}) {
		t.Errorf("the brokers list the groups %q", names)
	}
}
