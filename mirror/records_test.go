package mirror_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/mirror/report"
)

func TestCopyIsReadOnlyUntilItsPromotion(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 1)
	p.source.produce("t", 0, "a", "b")
	p.startCopy("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
	p.awaitEqual("t", 0)
	must(t, p.copy.Restart(t.Context()))
	p.source.produce("t", 0, "c")
	p.awaitEqual("t", 0)

	produce := kmsg.NewPtrProduceRequest()
	produce.Topics = []kmsg.ProduceRequestTopic{{
		TopicID: p.copy.describe("t").TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: testutil.SampleBatch()}},
	}}
	refused := p.copy.request(produce).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if refused.ErrorCode != kerr.NotEnoughReplicas.Code || !strings.Contains(*refused.ErrorMessage, "kaas mirror promote") {
		t.Errorf("Produce: %+v", refused)
	}
	var all kadm.Offsets
	all.AddOffset("t", 0, -1, -1)
	if results, err := p.copy.admin.DeleteRecords(t.Context(), all); err != nil || !errors.Is(results.Error(), kerr.PolicyViolation) {
		t.Errorf("DeleteRecords: %v, %v", results, err)
	}
	markers := kmsg.NewPtrWriteTxnMarkersRequest()
	markers.Markers = []kmsg.WriteTxnMarkersRequestMarker{{Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}}}
	marked := p.copy.request(markers).(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions[0]
	if marked.ErrorCode != kerr.PolicyViolation.Code {
		t.Errorf("WriteTxnMarkers: %+v", marked)
	}
	if ahead := p.copy.fetch("t", 0, 10); ahead.ErrorCode != 0 {
		t.Errorf("a consumer that is ahead of the copy: %+v", ahead)
	}
	if latest := p.copy.listOffset("t", 0, -1); latest.LeaderEpoch != 0 {
		t.Errorf("ListOffsets names the epoch %d, and the records have 0", latest.LeaderEpoch)
	}

	serving := p.copy.describe("t").Partitions[0].LeaderEpoch
	written := make(chan error, 1)
	early := &kgo.Record{Topic: "t", Value: []byte("early")}
	p.copy.client.Produce(t.Context(), early, func(_ *kgo.Record, err error) { written <- err })
	if promoted := p.copy.promote("t"); promoted.PromotedAt != 3 {
		t.Errorf("promoted: %+v", promoted)
	}
	must(t, <-written)
	testutil.Await(t, "a higher leader epoch", func() bool { return p.copy.describe("t").Partitions[0].LeaderEpoch > serving })
	if early.Offset != 3 || serving <= 0 || p.copy.fetch("t", 0, 10).ErrorCode != kerr.OffsetOutOfRange.Code {
		t.Errorf("the waiting producer got offset %d; the serving epoch was %d", early.Offset, serving)
	}

	p.source.produce("t", 0, "of a", "forgotten producer")
	p.copy.awaitReport("the records left behind", func(r *report.Report) bool { return r.Partitions[0].LeftBehind() == 2 })
	p.copy.set("t", "mirror.state=following")
	p.copy.produce("t", 0, "an old manifest undoes nothing")
}

// A transaction that has added a copy must end, although the copy takes no marker.
func TestTransactionWithACopyCanAbort(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 1)
	p.startCopy()
	p.awaitEqual("t", 0)
	id, epoch, err := p.copy.newClient(kgo.TransactionalID("early")).ProducerID(t.Context())
	must(t, err)
	add := kmsg.NewPtrAddPartitionsToTxnRequest()
	add.TransactionalID, add.ProducerID, add.ProducerEpoch = "early", id, epoch
	add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	added, err := add.RequestWith(t.Context(), p.copy.client)
	must(t, err)
	must(t, kerr.ErrorForCode(added.Topics[0].Partitions[0].ErrorCode))
	_, _, err = p.copy.newClient(kgo.TransactionalID("early")).ProducerID(t.Context()) // waits for the abort
	must(t, err)
	p.source.produce("t", 0, "a")
	p.awaitEqual("t", 0)
}

func TestForcedPromotionWithoutASource(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 1)
	p.source.produce("t", 0, "plain")
	transactional := p.source.newClient(kgo.TransactionalID("open"))
	must(t, transactional.BeginTransaction())
	must(t, transactional.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("torn")}).FirstErr())
	p.startCopy()
	p.awaitEqual("t", 0)
	if s := p.copy.awaitState("t", 0, report.Following, ""); s.OpenTransactions != 1 {
		t.Errorf("status: %+v", s)
	}
	must(t, p.copy.Close())

	alone := startBrokerIn(t, p.copy.dir)
	alone.awaitState("t", 0, report.Stopped, "mirror.source.config is not set")
	if s := alone.promote("t"); len(s.Aborted) != 1 || s.Aborted[0].FirstOffset != 1 {
		t.Errorf("status: %+v", s)
	}
	alone.produce("t", 0, "new")
	records := poll(t, alone.newClient(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted())), 2)
	if string(records[0].Value) != "plain" || string(records[1].Value) != "new" {
		t.Errorf("read_committed has %q and %q", records[0].Value, records[1].Value)
	}
}

func TestLogStartIsFollowed(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPair(t)
	p.source.create("t", 2)
	batching := p.source.newClient(kgo.ManualFlushing())
	for range 10 {
		batching.Produce(t.Context(), &kgo.Record{Topic: "t"}, nil)
	}
	must(t, batching.Flush(t.Context()))
	p.source.trim("t", 0, 4) // into the batch
	p.source.produce("t", 1, "a", "b")
	p.source.trim("t", 1, 2) // all of it
	p.startCopy()
	p.awaitEqual("t", 0)
	p.awaitEqual("t", 1)

	p.source.trim("t", 0, 7) // while nothing is produced
	p.source.produce("t", 1, "c")
	p.awaitEqual("t", 0)
	p.awaitEqual("t", 1)

	p.cut()
	p.source.produce("t", 0, "missed", "missed", "kept")
	p.source.trim("t", 0, 12)
	p.source.produce("t", 1, "kept")
	p.source.trim("t", 1, 3) // exactly to the copy's end
	p.mend()
	for index, skipped := range []int64{2, 0} {
		p.awaitEqual("t", int32(index))
		if s := p.copy.awaitState("t", int32(index), report.Following, ""); s.SkippedOffsets != skipped {
			t.Errorf("status: %+v, want %d skipped offsets", s, skipped)
		}
	}
}

func TestSourceThatWasSetBack(t *testing.T) {
	for name, c := range map[string]struct {
		written []string // to the older source
		reason  string
	}{
		"shorter":             {nil, "truncated or restored"},
		"the same length":     {[]string{"x", "y", "z"}, "is not the one that was copied"},
		"longer":              {[]string{"x", "y", "z", "more"}, "is not the one that was copied"},
		"only the last lacks": {[]string{"b", "c"}, "below the copy's end"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.source.create("t", 2)
			p.source.produce("t", 0, "a")
			snapshot := p.snapshotSource()
			p.source.produce("t", 0, "b", "c", "d")
			p.startCopy()
			p.awaitEqual("t", 0)
			before, err := p.copy.contents("t", 0)
			must(t, err)

			if name == "only the last lacks" {
				p.cut() // or the epoch's end shows it first
			}
			p.source = startBrokerIn(t, snapshot)
			p.source.produce("t", 0, c.written...)
			p.mend()
			if name == "only the last lacks" {
				p.copy.awaitState("t", 0, report.Waiting, c.reason)
				p.source.produce("t", 0, "other")
				c.reason = "truncated or restored"
			}
			p.copy.awaitState("t", 0, report.Stopped, c.reason)

			// Later the source has no trace of the difference, and its log start is beyond the copy.
			p.source.produce("t", 0, "1", "2", "3", "4", "5")
			p.source.trim("t", 0, 5)
			must(t, p.copy.Restart(t.Context()))
			p.source.produce("t", 1, "another partition goes on")
			p.awaitEqual("t", 1)
			p.copy.awaitState("t", 0, report.Stopped, c.reason)
			if after, err := p.copy.contents("t", 0); err != nil || after != before {
				t.Errorf("the stopped copy has changed: %v", err)
			}
		})
	}
}

func TestSourceThatNamesADivergingEpoch(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 1)
	p.source.produce("t", 0, "a", "b")
	p.startCopy()
	p.awaitEqual("t", 0)
	p.link.changeFetched(0, func(got *kmsg.FetchResponseTopicPartition) {
		got.DivergingEpoch.Epoch, got.DivergingEpoch.EndOffset = 0, 1
	})
	p.copy.awaitState("t", 0, report.Stopped, "its leader epoch 0 ends at offset 1")
}

func TestServingEpochStaysAboveTheSources(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 1)
	p.startCopy()
	p.copy.awaitState("t", 0, report.Following, "")
	const restored = 2_000_000_000
	p.link.changeResponses(func(response kmsg.Response) {
		if metadata, ok := response.(*kmsg.MetadataResponse); ok && len(metadata.Topics) > 0 {
			metadata.Topics[0].Partitions[0].LeaderEpoch = restored
		}
	})
	testutil.Await(t, "a higher epoch", func() bool { return p.copy.describe("t").Partitions[0].LeaderEpoch > restored })
}

func TestBadBatchStopsOnlyItsPartition(t *testing.T) {
	for reason, damage := range map[string]func([]byte){
		"invalid batch": func(batch []byte) { batch[len(batch)-1] ^= 1 },
		"only format 2": func(batch []byte) { batch[16] = 1 },
	} {
		t.Run(reason, func(t *testing.T) {
			p := newPair(t)
			p.source.create("t", 2)
			p.source.produce("t", 0, "a")
			p.link.changeFetched(0, func(got *kmsg.FetchResponseTopicPartition) {
				if len(got.RecordBatches) > 0 {
					damage(got.RecordBatches)
				}
			})
			p.startCopy()
			if s := p.copy.awaitState("t", 0, report.Stopped, reason); s.End != 0 {
				t.Errorf("status: %+v", s)
			}
			p.source.produce("t", 1, "b")
			p.awaitEqual("t", 1)
			p.link.changeResponses(nil)
			p.awaitEqual("t", 0)
		})
	}
}

func TestResponseThatEndsInsideABatch(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 1)
	p.source.produce("t", 0, "a", "b", "c", "d")
	const keptBytes = 100 // one of these batches and a part of the next
	p.link.changeFetched(0, func(got *kmsg.FetchResponseTopicPartition) {
		got.RecordBatches = got.RecordBatches[:min(len(got.RecordBatches), keptBytes)]
	})
	p.startCopy()
	p.awaitEqual("t", 0)
}

// The link plays the source's cleaner: it takes the first batch out of each response.
func TestCompactedPartitionThatWasBehind(t *testing.T) {
	for retention, want := range map[string]report.State{"0": report.Stopped, "3600000": report.Following} {
		t.Run(retention, func(t *testing.T) {
			p := newPair(t)
			p.source.create("t", 1, "cleanup.policy=compact", "delete.retention.ms="+retention)
			p.source.produce("t", 0, "a")
			p.startCopy()
			p.awaitEqual("t", 0)
			p.cut()
			p.source.produce("t", 0, "b")
			p.mend()
			p.awaitEqual("t", 0) // late, but nothing is missing

			p.cut()
			p.source.produce("t", 0, "c", "d")
			oneBatch := len(p.source.fetch("t", 0, 3).RecordBatches)
			p.link.changeFetched(0, func(got *kmsg.FetchResponseTopicPartition) {
				if len(got.RecordBatches) == 2*oneBatch {
					got.RecordBatches = got.RecordBatches[oneBatch:]
				}
			})
			p.mend()
			if want == report.Stopped {
				p.copy.awaitState("t", 0, want, "longer than delete.retention.ms")
				return
			}
			records := poll(t, p.copy.newClient(kgo.ConsumeTopics("t")), 3)
			if last := records[2]; last.Offset != 3 || string(last.Value) != "d" {
				t.Errorf("behind the gap is %q at %d", last.Value, last.Offset)
			}
		})
	}
}

func TestRateIsBounded(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPair(t)
	p.source.create("t", 1)
	const batches, batchBytes, rate = 20, 50_000, 1_000_000
	p.source.produce("t", 0, slices.Repeat([]string{strings.Repeat("x", batchBytes/2)}, batches)...)
	began := time.Now()
	p.startCopy("mirror.max.bytes.per.second=1000000")
	p.awaitEqual("t", 0)
	// The last response is paid for after it has come.
	if took, least := time.Since(began), (batches*batchBytes-rate/4)*time.Second/rate; took < least {
		t.Errorf("the copy took %v, at this rate it needs %v", took, least)
	}
}
