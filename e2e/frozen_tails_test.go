//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/bench/driver"
	"kaas/bench/rig"
	"kaas/internal/limits"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

const (
	// frozenAnswerTime guards against a hang. The thaw comes after the answers, so a request that
	// waits for the volume gets none.
	frozenAnswerTime = 30 * time.Second
	// frozenPartitions fill the share of tails even if some of their writers block early.
	frozenPartitions = 160
	frozenGroup      = "committing"
)

// TestFrozenOnlyVolume freezes the file system of all logs under small batches with acks=all.
// Requests that write nothing must be answered meanwhile, on every event loop.
func TestFrozenOnlyVolume(t *testing.T) {
	t.Run("classic", func(t *testing.T) { freezeOnlyVolume(t, false) })
	t.Run("consumer", func(t *testing.T) { freezeOnlyVolume(t, true) })
}

func freezeOnlyVolume(t *testing.T, consumerProtocol bool) {
	mountPoint := loopMount(t, "ext4", 1<<30)
	t.Setenv("GOMEMLIMIT", "96MiB") // the smallest budget, whose share of tails fills soonest
	r := &frozenRun{t: t, http: freeAddress(t), acknowledged: map[frozenPosition]string{}}
	r.broker = startOne(t, t.TempDir(), false, []string{"--override", "http.address=" + r.http},
		"log.dirs="+filepath.Join(mountPoint, "data"), "offsets.topic.num.partitions=1",
		"offsets.commit.timeout.ms=300",
		"log.flush.offset.checkpoint.interval.ms=10000")
	t.Cleanup(r.stop) // after the thaw
	r.broker.CreateTopic(t, "busy", frozenPartitions, nil)
	r.broker.CreateTopic(t, "unwritten", 2, nil)
	r.broker.CreateTopic(t, "rolling", 2, map[string]*string{"segment.ms": ptr("1")})
	for partition := range int32(2) {
		must(t, r.produce(r.dial(), "rolling", partition, time.Minute))
	}
	member := r.joinClassicGroup()
	metadata := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: ptr("busy")}}}
	probes := []kmsg.Request{metadata, member}
	if consumerProtocol {
		probes = append(probes, r.joinConsumerGroup())
	}
	r.keepCommitting(member)
	for partition := range int32(frozenPartitions) {
		r.keepProducing("busy", partition)
	}
	r.awaitProgress()

	thaw := freeze(t, mountPoint)
	frozenAt := time.Now()
	r.probeFor(probes, "at first", 200*time.Millisecond)
	r.keepProducing("unwritten", 0)
	r.keepProducing("rolling", 0)
	r.probeFor(probes, "with a first write and a roll", 200*time.Millisecond)
	for !r.tailsAreFull() {
		if time.Since(frozenAt) > limits.CommitStalledMs*time.Millisecond {
			t.Fatalf("the tails took only %d of %d bytes", r.tails("used_bytes"), r.tails("limit_bytes"))
		}
		r.probeFor(probes, "while the tails fill", 200*time.Millisecond)
	}
	r.keepProducing("unwritten", 1)
	r.keepProducing("rolling", 1)
	pastStall := limits.CommitStalledMs*time.Millisecond + 10*time.Second
	probes = append([]kmsg.Request{commitOf(member, 0)}, probes...)
	r.probeFor(probes, "with full tails", testutil.Size(3*time.Second, pastStall))
	t.Logf("frozen for %v: the slowest answer took %v, and the tails had %d of %d bytes",
		time.Since(frozenAt), r.slowest, r.tails("used_bytes"), r.tails("limit_bytes"))

	thaw()
	r.awaitProgress()
	r.stop()
	r.checkAcknowledged()
	r.broker.Kill()
	r.broker.Start()
	r.checkAcknowledged()
}

type frozenPosition struct {
	topic     string
	partition int32
	offset    int64
}

// frozenRun is a broker with its writers. Each has its own connection and never reconnects.
type frozenRun struct {
	t       *testing.T
	broker  *harness.Broker
	http    string
	slowest time.Duration

	writers   sync.WaitGroup
	successes []*atomic.Int64 // of each writer
	stopped   atomic.Bool
	sequence  atomic.Int64
	committed atomic.Int64

	mu sync.Mutex
	// +checklocks:mu
	acknowledged map[frozenPosition]string // the record's key
}

func (r *frozenRun) dial() *driver.Caller {
	c, err := driver.Dial(r.broker.Address)
	must(r.t, err)
	r.t.Cleanup(func() { must(r.t, c.Close()) })
	return c
}

func (r *frozenRun) stop() {
	r.stopped.Store(true)
	r.writers.Wait()
}

func (r *frozenRun) tails(figure string) int64 {
	value, err := rig.Metric(r.http, "kaas_memory_share_"+figure+`{share="tails"}`)
	must(r.t, err)
	return int64(value)
}

// tailsAreFull leaves a margin, because a tail grows in steps.
func (r *frozenRun) tailsAreFull() bool {
	return r.tails("waits_total") > 0 && r.tails("used_bytes") >= r.tails("limit_bytes")*3/4
}

// keepWriting repeats a write until the run stops. It may fail only in ways that clients retry.
func (r *frozenRun) keepWriting(write func(*driver.Caller) error) {
	c, successes := r.dial(), new(atomic.Int64)
	r.successes = append(r.successes, successes)
	r.writers.Go(func() {
		for !r.stopped.Load() {
			err := write(c)
			if err == nil {
				successes.Add(1)
			} else if !kerr.IsRetriable(err) {
				if !r.t.Failed() { // a failed test closes the connections
					r.t.Errorf("a writer got %v", err)
				}
				return
			}
			time.Sleep(50 * time.Millisecond) // the pace of the load
		}
	})
}

// awaitProgress waits until each writer has succeeded with a request that it sent after this call.
func (r *frozenRun) awaitProgress() {
	var before []int64
	for _, count := range r.successes {
		before = append(before, count.Load())
	}
	eventually(r.t, time.Minute, func() error {
		for i, count := range r.successes {
			if count.Load() < before[i]+2 {
				return fmt.Errorf("writer %d makes no progress", i)
			}
		}
		return nil
	})
}

// keepProducing has a short timeout. Batches that time out stay in the log, and so fill the tails.
func (r *frozenRun) keepProducing(topic string, partition int32) {
	r.keepWriting(func(c *driver.Caller) error {
		return r.produce(c, topic, partition, 100*time.Millisecond)
	})
}

func (r *frozenRun) produce(c *driver.Caller, topic string, partition int32, timeout time.Duration) error {
	key := fmt.Sprint(r.sequence.Add(1))
	record := kmsg.Record{Key: []byte(key), Value: make([]byte, 3000)}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	batch := batchOf(time.Now().UnixMilli(), uncompressed, 1, record.AppendTo(nil))
	response, err := c.Ask(&kmsg.ProduceRequest{
		Version: 9, Acks: -1, TimeoutMillis: int32(timeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{
			Topic:      topic,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
		}},
	}, 3*time.Minute)
	if err != nil {
		return err
	}
	answer := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if answer.ErrorCode != 0 {
		return kerr.ErrorForCode(answer.ErrorCode)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	at := frozenPosition{topic, partition, answer.BaseOffset}
	if r.acknowledged[at] != "" {
		return fmt.Errorf("%+v was acknowledged twice", at)
	}
	r.acknowledged[at] = key
	return nil
}

// joinClassicGroup returns the heartbeat of the only member of frozenGroup.
func (r *frozenRun) joinClassicGroup() *kmsg.HeartbeatRequest {
	_, err := r.broker.Admin(r.t).FetchOffsets(testContext(r.t), frozenGroup) // awaits the coordinator
	must(r.t, err)
	c := r.dial()
	response, err := c.Ask(&kmsg.JoinGroupRequest{
		Group: frozenGroup, SessionTimeoutMillis: 30_000, ProtocolType: "test",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "test"}},
	}, time.Minute)
	must(r.t, err)
	joined := response.(*kmsg.JoinGroupResponse)
	must(r.t, kerr.ErrorForCode(joined.ErrorCode))
	response, err = c.Ask(&kmsg.SyncGroupRequest{
		Group: frozenGroup, Generation: joined.Generation, MemberID: joined.MemberID,
	}, time.Minute)
	must(r.t, err)
	must(r.t, kerr.ErrorForCode(response.(*kmsg.SyncGroupResponse).ErrorCode))
	return &kmsg.HeartbeatRequest{Group: frozenGroup, Generation: joined.Generation, MemberID: joined.MemberID}
}

// joinConsumerGroup returns the heartbeat of a member that has its assignment, in a group of the
// consumer protocol. That group commits nothing, but shares its coordinator's log with frozenGroup.
func (r *frozenRun) joinConsumerGroup() *kmsg.ConsumerGroupHeartbeatRequest {
	c := r.dial()
	beat := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "idle", MemberID: "member", RebalanceTimeoutMillis: 300_000,
		SubscribedTopicNames: []string{"busy"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	eventually(r.t, time.Minute, func() error {
		response, err := c.Ask(beat, time.Minute)
		must(r.t, err)
		answer := response.(*kmsg.ConsumerGroupHeartbeatResponse)
		must(r.t, kerr.ErrorForCode(answer.ErrorCode))
		beat.MemberEpoch, beat.Topics = answer.MemberEpoch, nil
		if answer.Assignment == nil || len(answer.Assignment.Topics) == 0 {
			return errors.New("the member has no partitions")
		}
		return nil
	})
	return beat
}

func commitOf(member *kmsg.HeartbeatRequest, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{
		Version: 8, Group: member.Group, Generation: member.Generation, MemberID: member.MemberID,
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "busy", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}},
		}},
	}
}

func (r *frozenRun) keepCommitting(member *kmsg.HeartbeatRequest) {
	r.keepWriting(func(c *driver.Caller) error {
		offset := r.sequence.Add(1)
		response, err := c.Ask(commitOf(member, offset), 3*time.Minute)
		if err != nil {
			return err
		}
		code := response.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
		if code == 0 {
			r.committed.Store(offset)
		}
		return kerr.ErrorForCode(code)
	})
}

// probeFor uses a new connection for each round, so that the rounds reach all event loops.
func (r *frozenRun) probeFor(probes []kmsg.Request, when string, length time.Duration) {
	r.t.Helper()
	for began := time.Now(); time.Since(began) < length; time.Sleep(50 * time.Millisecond) {
		c := r.dial()
		for _, request := range probes {
			sent := time.Now()
			if err := askFrozen(c, request); err != nil {
				r.t.Fatalf("%s, after %v: %s: %v", when, sent.Sub(began), kmsg.NameForKey(request.Key()), err)
			}
			r.slowest = max(r.slowest, time.Since(sent))
		}
	}
}

func askFrozen(c *driver.Caller, request kmsg.Request) error {
	response, err := c.Ask(request, frozenAnswerTime)
	if err != nil {
		return err
	}
	switch response := response.(type) {
	case *kmsg.MetadataResponse:
		return kerr.ErrorForCode(response.Topics[0].ErrorCode)
	case *kmsg.OffsetCommitResponse: // it must not hold up the heartbeats on its connection
		if code := response.Topics[0].Partitions[0].ErrorCode; code != kerr.CoordinatorLoadInProgress.Code {
			return fmt.Errorf("got the error code %d", code)
		}
		return nil
	case *kmsg.HeartbeatResponse:
		return kerr.ErrorForCode(response.ErrorCode)
	case *kmsg.ConsumerGroupHeartbeatResponse:
		return kerr.ErrorForCode(response.ErrorCode)
	}
	return fmt.Errorf("unexpected response %T", response)
}

// checkAcknowledged reads each acknowledged record at its offset, and the committed offset.
func (r *frozenRun) checkAcknowledged() {
	r.t.Helper()
	r.mu.Lock()
	missing := maps.Clone(r.acknowledged)
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(testContext(r.t), time.Minute)
	defer cancel()
	consumer := r.broker.Client(r.t, kgo.ConsumeTopics("busy", "unwritten", "rolling"))
	for len(missing) > 0 {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			r.t.Fatalf("%d acknowledged records were not read: %v", len(missing), err)
		}
		for _, record := range fetches.Records() {
			at := frozenPosition{record.Topic, record.Partition, record.Offset}
			if missing[at] == string(record.Key) {
				delete(missing, at)
			}
		}
	}
	offsets, err := r.broker.Admin(r.t).FetchOffsets(ctx, frozenGroup)
	must(r.t, err)
	if got := offsets["busy"][0].At; got < r.committed.Load() {
		r.t.Errorf("the group has offset %d, but %d was acknowledged", got, r.committed.Load())
	}
}
