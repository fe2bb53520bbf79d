package server

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/archive/backup"
	"kaas/archive/undo"
	"kaas/cluster/trash"
	"kaas/codec/batch"
	"kaas/coord"
	"kaas/coord/share"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/meta"
)

var quickShareGroups = []string{"group.share.min.heartbeat.interval.ms=50", "group.share.heartbeat.interval.ms=50", "group.share.assignment.interval.ms=0",
	"share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.prune.interval.ms=100", "offsets.topic.num.partitions=2"}

// fillJobs creates the topic "jobs" with five records, of which the group "workers" has accepted 0, 2 and 3.
func (c *configured) fillJobs() meta.UUID {
	t := c.t
	t.Helper()
	id := c.fill("jobs", 5, keptForEver)
	testutil.Eventually(t, func() error {
		ask[*kmsg.FindCoordinatorResponse](c, &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"workers"}}) // it creates the topic
		response := ask[*kmsg.AlterShareGroupOffsetsResponse](c, &kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers",
			Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "jobs", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}}}})
		if response.ErrorCode != 0 {
			return kerr.ErrorForCode(response.ErrorCode)
		}
		return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
	})
	client := c.joinWorkers()
	defer client.Close() // it releases the other records
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for accepted := 0; accepted < 3; {
		fetches := client.PollFetches(ctx)
		testutil.Must(t, fetches.Err())
		for _, r := range fetches.Records() {
			if r.Offset == 1 || r.Offset == 4 {
				r.Ack(kgo.AckRelease)
			} else {
				r.Ack(kgo.AckAccept)
				accepted++
			}
		}
	}
	testutil.Must(t, client.FlushAcks(ctx))
	return id
}

func (c *configured) joinWorkers() *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addr("PLAINTEXT").String()), kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"),
		kgo.FetchMaxWait(20*time.Millisecond), kgo.MetadataMinAge(20*time.Millisecond))
	testutil.Must(c.t, err)
	return client
}

// mustWork adds a record to "jobs" and accepts everything up to it.
func (c *configured) mustWork(want ...int64) {
	t := c.t
	t.Helper()
	client := c.joinWorkers()
	defer client.Close()
	last := &kgo.Record{Topic: "jobs"}
	testutil.Must(t, client.ProduceSync(t.Context(), last).FirstErr())
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	var got []int64
	for !slices.Contains(got, last.Offset) && ctx.Err() == nil {
		for _, r := range client.PollFetches(ctx).Records() {
			r.Ack(kgo.AckAccept)
			got = append(got, r.Offset)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the group got the offsets %v, want %v", got, want)
	}
	testutil.Must(t, client.FlushAcks(ctx))
}

// storesShareState replays the log of the share coordinator.
func (c *configured) storesShareState(id meta.UUID) bool {
	log, m := c.store.Get(meta.ShareGroupStateTopic, 0), share.NewMachine(share.MachineConfig{})
	slice, err := log.Reader().Read(logstore.ReadRequest{
		Offset:      log.LogStartOffset(),
		MaxBytes:    1 << 20,
		MinOneBatch: true,
		Isolation:   logstore.ReadLogEnd,
	})
	if err != nil {
		return c.storesShareState(id) // it was pruned meanwhile
	}
	defer slice.Release()
	data := make([]byte, slice.Len)
	if len(data) > 0 {
		testutil.Must(c.t, slice.CopyTo(data))
	}
	for len(data) > 0 {
		var v batch.View
		v, data, err = batch.Next(data)
		testutil.Must(c.t, err)
		records := v.Stream(batch.Bounds{MaxBytes: 1 << 20})
		for records.Next() {
			testutil.Must(c.t, m.Replay(&coord.Record{Key: records.Record().Key, Value: records.Record().Value}))
		}
		records.Close()
	}
	for key := range m.All {
		if key.TopicID == id {
			return true
		}
	}
	return false
}

func inBothModes(t *testing.T, check func(*testing.T, *subject)) {
	t.Parallel()
	t.Run("standalone", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		s := &subject{start: func(overrides ...string) *configured { return startIn(t, dir, overrides...) }}
		s.configured = s.start(quickShareGroups...)
		s.removeResource = func(topic string) { s.removeFile(s.manifest(topic)) }
		check(t, s)
	})
	t.Run("cluster", func(t *testing.T) {
		f := newFakeCluster(t)
		check(t, &subject{configured: f.startBroker(quickShareGroups...), start: f.startBroker, removeResource: f.delete})
	})
}

func TestShareStateStaysInTheTrashUntilThePurge(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *subject) {
		id := s.fillJobs()
		s.discard("jobs")
		testutil.Must(t, s.askTrash(trash.Restore, "jobs"))
		s.awaitTopic("jobs", id, 5)
		s.mustWork(1, 4, 5)
		s.discard("jobs")
		testutil.Must(t, s.askTrash(trash.Purge, "jobs"))
		testutil.Await(t, "the state is gone", func() bool { return !s.storesShareState(id) })
	})
}

func TestReturningManifestGetsItsShareState(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), quickShareGroups...)
	id := c.fillJobs()
	c.moveToTrash("jobs")
	c.writeFile("jobs.yaml", topicText("jobs", "jobs", ""))
	c.awaitTopic("jobs", id, 5)
	c.mustWork(1, 4, 5)
}

func TestUndoBringsShareStateBack(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *subject) {
		id := s.fillJobs()
		o := backup.Options{Dir: t.TempDir(), LogDirs: s.config.LogDirs}
		_, err := backup.Take(t.Context(), o)
		testutil.Must(t, err)
		s.mustWork(1, 4, 5)
		_, err = kadm.NewClient(s.client).DeleteTopic(t.Context(), "jobs")
		testutil.Must(t, err)
		testutil.Await(t, "the state is gone", func() bool { return !s.storesShareState(id) && s.directoriesOf("jobs") == 0 })

		r, err := undo.Topic(t.Context(), o, "jobs")
		testutil.Must(t, err)
		s.end()
		s.configured = s.start(quickShareGroups...)
		testutil.Must(t, s.askTrash(trash.Restore, "jobs"))
		s.awaitTopic("jobs", r.Entry.ID(), 5)
		s.mustWork(1, 4, s.gapEnd("jobs"))
	})
}

func TestRestoreHasTheShareStateOfItsCut(t *testing.T) {
	t.Parallel()
	for _, target := range []string{"directory", "bucket"} {
		t.Run(target, func(t *testing.T) {
			t.Parallel()
			c := startIn(t, t.TempDir(), quickShareGroups...)
			c.fillJobs()
			testutil.Await(t, "the log is pruned", func() bool { return c.store.Get(meta.ShareGroupStateTopic, 0).LogStartOffset() > 1 })
			o := backup.Options{Dir: t.TempDir(), LogDirs: c.config.LogDirs}
			if target == "bucket" {
				o.Dir, o.Bucket = "", new(membucket.Store)
			}
			_, err := backup.Take(t.Context(), o)
			testutil.Must(t, err)
			c.mustWork(1, 4, 5)
			c.end()

			o.LogDirs = []string{t.TempDir()}
			_, err = backup.Restore(t.Context(), o)
			testutil.Must(t, err)
			c = startIn(t, o.LogDirs[0], quickShareGroups...)
			c.mustWork(1, 4, c.gapEnd("jobs")) // the job that it adds follows the gap
		})
	}
}

func TestShareStateOutlastsItsResource(t *testing.T) {
	for _, cached := range []bool{true, false} {
		t.Run(fmt.Sprint("cached ", cached), func(t *testing.T) {
			f := newFakeCluster(t)
			c := f.startBroker(quickShareGroups...)
			c.fillJobs()
			id, cacheDir := c.images.Load().Topic(meta.ShareGroupStateTopic).ID, c.mode.(*clusterMode).incarnation.CacheDir
			c.end()
			f.delete(meta.ShareGroupStateTopic)
			if !cached {
				testutil.Must(t, os.RemoveAll(cacheDir))
			}
			// A resource with the configured number of partitions would send keys to other shards.
			c = f.startBroker(append(slices.Clone(quickShareGroups), "share.coordinator.state.topic.num.partitions=7")...)
			f.awaitResource(meta.ShareGroupStateTopic, id)
			if c.mustWork(1, 4, 5); len(c.images.Load().Topic(meta.ShareGroupStateTopic).Partitions) != 1 {
				t.Error("the topic has grown")
			}
		})
	}
}
