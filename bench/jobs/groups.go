package jobs

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/bench/driver"
)

// commit takes several requests for many partitions, because one must fit into a batch of 1 MB.
func (r *run) commit(group, topic string, partitions int) {
	const most = 1000
	for first := 0; first < partitions; first += most {
		offsets := kadm.Offsets{}
		for p := first; p < min(first+most, partitions); p++ {
			offsets.AddOffset(topic, int32(p), 0, -1)
		}
		check(r.admin.CommitAllOffsets(r.ctx, group, offsets))
	}
}

func groups(r *run, n int) {
	const partitions = 10
	topic, names := r.newTopic(partitions), newNames(n)
	r.commit(names[0], topic, partitions) // loads the coordinator
	r.step("commit offsets of 5,000 groups, one by one", func() {
		for _, group := range names {
			r.commit(group, topic, partitions)
		}
	})
	r.step("list and describe them, and fetch their offsets", func() {
		must(r.admin.ListGroups(r.ctx))
		check(must(r.admin.DescribeGroups(r.ctx, names...)).Error())
		check(r.admin.FetchManyOffsets(r.ctx, names...).Error())
	})
	r.step("create, alter and delete 20 topics beside those groups", r.cycleTopics)
	r.step("delete the 5,000 groups", func() { check(must(r.admin.DeleteGroups(r.ctx, names...)).Error()) })
	r.deleteTopics(topic)
}

func rebalances(r *run, n int) {
	topic := r.newTopic(2 * n)
	r.joinGroup("200 members join a classic group, until it is even", topic, n)
	r.joinGroup("200 members join a consumer group, until it is even", topic, n, kgo.ServerSideBalancer())
	for subtopologies, step := range []string{"200 members join a share group", "200 members join a streams group"} {
		g := driver.HeartbeatGroup{Address: r.Address, Name: newName(), Topic: topic, Members: n, Subtopologies: subtopologies}
		r.step(step, func() { check(g.Settle()) })
	}
	r.deleteTopics(topic)
}

// joinGroup starts n consumers at once, and waits until each has two partitions.
func (r *run) joinGroup(step, topic string, n int, options ...kgo.Opt) {
	group := newName()
	owned, clients := make([]atomic.Int32, n), make([]*kgo.Client, n)
	r.step(step, func() {
		for i := range clients {
			count := func(sign int) func(context.Context, *kgo.Client, map[string][]int32) {
				return func(_ context.Context, _ *kgo.Client, change map[string][]int32) {
					owned[i].Add(int32(sign * len(change[topic])))
				}
			}
			clients[i] = r.client(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
				kgo.HeartbeatInterval(500*time.Millisecond), kgo.OnPartitionsAssigned(count(1)),
				kgo.OnPartitionsRevoked(count(-1)), kgo.OnPartitionsLost(count(-1)))...)
		}
		r.await(func() bool {
			for i := range owned {
				if owned[i].Load() != 2 {
					return false
				}
			}
			return true
		})
	})
	concurrently(n, n, func(i int) { clients[i].Close() })
}

func scrape(r *run, n int) {
	if r.Metrics == nil {
		return
	}
	topic := r.newTopic(n)
	r.produce(topic, n, order, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	r.commit(newName(), topic, n)
	r.step("scrape the metrics of 10,000 partitions with lag, 10 times", func() {
		for range 10 {
			if !strings.Contains(must(r.Metrics()), "\nkaas_group_partition_lag_seconds{") {
				check(errors.New("the scrape has no lag in seconds"))
			}
		}
	})
	r.deleteTopics(topic)
}
