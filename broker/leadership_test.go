package broker

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/broker/served"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

var (
	ledByOther = meta.PartitionInfo{Leader: 2, LeaderEpoch: 7}
	ledByNone  = meta.PartitionInfo{Leader: -1, LeaderEpoch: -1}
	ledBySelf  = meta.PartitionInfo{Leader: 1}
)

// setLeader publishes an image with broker 2 in it and this leader for partition 0 of t.
func setLeader(b *Broker, leader meta.PartitionInfo) {
	image := b.Images.Load()
	topic := *image.Topic("t")
	topic.Partitions = slices.Clone(topic.Partitions)
	topic.Partitions[0] = leader
	other := meta.BrokerInfo{ID: 2, Endpoints: map[string]meta.Endpoint{"PLAINTEXT": {Host: "other.example", Port: 9093}}}
	b.Images.Store(image.WithTopics([]*meta.Topic{&topic}, nil).WithBrokers([]meta.BrokerInfo{image.Brokers[0], other}, 1))
}

// hideTopic takes t out of the view, as on a broker that has none of its logs.
func hideTopic(b *Broker) {
	draft := b.catalog.View().Edit()
	draft.Drop(draft.Topic("t"))
	b.catalog.Publish(draft.View(), b.Images.Load())
}

// leadershipCaller sends one kind of request for a partition of t.
type leadershipCaller struct {
	t         *testing.T
	b         *Broker
	id        meta.UUID
	partition int32
}

// hint is a leader hint with the address that came with it.
type hint struct {
	leader, epoch int32
	host          string
}

func (c leadershipCaller) produce(version int16) (int16, hint) {
	request := produceOne(c.t, c.b, version, -1, "t", c.partition, testBatch("x"))
	request.Topics[0].TopicID = c.id
	response := receive[*kmsg.ProduceResponse](c.t, request, send(c.t, c.b, testConnection(), request))
	p := response.Topics[0].Partitions[0]
	h := hint{leader: p.CurrentLeader.LeaderID, epoch: p.CurrentLeader.LeaderEpoch}
	for _, node := range response.Brokers {
		if node.NodeID == h.leader {
			h.host = node.Host
		}
	}
	return p.ErrorCode, h
}

func (c leadershipCaller) fetch(version int16) (int16, hint) {
	request := fetchOf(c.t, c.b, fetchSpec{version: 12, epoch: -1, topic: "t", partitions: map[int32]int64{c.partition: 0}})
	request.Version, request.Topics[0].TopicID = version, c.id
	response := receive[*kmsg.FetchResponse](c.t, request, send(c.t, c.b, testConnection(), request))
	p := response.Topics[0].Partitions[0]
	h := hint{leader: p.CurrentLeader.LeaderID, epoch: p.CurrentLeader.LeaderEpoch}
	for _, node := range response.Brokers {
		if node.NodeID == h.leader {
			h.host = node.Host
		}
	}
	return p.ErrorCode, h
}

// codes has the answers of the requests that carry no hint.
func (c leadershipCaller) codes() map[string]int16 {
	offsets := versioned(kmsg.NewPtrListOffsetsRequest(), 7)
	offsets.ReplicaID = -1
	offsets.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: c.partition, CurrentLeaderEpoch: -1, Timestamp: -1}}}}
	epochs := versioned(kmsg.NewPtrOffsetForLeaderEpochRequest(), 4)
	epochs.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: c.partition, CurrentLeaderEpoch: -1}}}}
	producers := kmsg.NewPtrDescribeProducersRequest()
	producers.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{c.partition}}}
	markers := versioned(kmsg.NewPtrWriteTxnMarkersRequest(), 1)
	markers.Markers = []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: 900, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{c.partition}}}}}
	fetchByName, _ := c.fetch(12)
	return map[string]int16{
		"Fetch by name":         fetchByName,
		"transactional Produce": newTxnProducer(c.t, c.b, "produces").produce(12, c.partition, 0, "x").ErrorCode,
		"ListOffsets":           call[*kmsg.ListOffsetsResponse](c.t, c.b, testSession(), offsets).Topics[0].Partitions[0].ErrorCode,
		"OffsetForLeaderEpoch":  call[*kmsg.OffsetForLeaderEpochResponse](c.t, c.b, testSession(), epochs).Topics[0].Partitions[0].ErrorCode,
		"DescribeProducers":     call[*kmsg.DescribeProducersResponse](c.t, c.b, testSession(), producers).Topics[0].Partitions[0].ErrorCode,
		"WriteTxnMarkers":       call[*kmsg.WriteTxnMarkersResponse](c.t, c.b, testSession(), markers).Markers[0].Topics[0].Partitions[0].ErrorCode,
	}
}

// offsetCodes has the answers of the requests that go to a group's coordinator.
func (c leadershipCaller) offsetCodes() map[string]int16 {
	commit := versioned(kmsg.NewPtrOffsetCommitRequest(), 8)
	commit.Group, commit.Generation = "g", -1
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: c.partition}}}}
	inTransaction := newTxnProducer(c.t, c.b, "commits").offsetRequest(5, "h", 1)
	inTransaction.Topics[0].Partitions[0].Partition = c.partition
	deletion := kmsg.NewPtrOffsetDeleteRequest()
	deletion.Group = "g"
	deletion.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: c.partition}}}}
	commit.Topics = append(commit.Topics, kmsg.OffsetCommitRequestTopic{Topic: meta.TransactionStateTopic, Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)}) // the group exists in any case
	return map[string]int16{
		"OffsetCommit":    call[*kmsg.OffsetCommitResponse](c.t, c.b, testSession(), commit).Topics[0].Partitions[0].ErrorCode,
		"TxnOffsetCommit": call[*kmsg.TxnOffsetCommitResponse](c.t, c.b, testSession(), inTransaction).Topics[0].Partitions[0].ErrorCode,
		"OffsetDelete":    call[*kmsg.OffsetDeleteResponse](c.t, c.b, testSession(), deletion).Topics[0].Partitions[0].ErrorCode,
	}
}

func TestRequestsFollowLeadership(t *testing.T) {
	t.Parallel()
	none, other := hint{-1, -1, ""}, hint{2, 7, "other.example"}
	for _, test := range []struct {
		name      string
		leader    meta.PartitionInfo
		hidden    bool
		partition int32
		// The codes of requests for the log, for a group's offsets, and of AddPartitionsToTxn.
		log, offsets, add *kerr.Error
		hint              hint
	}{
		{"served here", ledBySelf, false, 0, nil, nil, nil, none},
		{"served here beside a partition of another broker", ledByOther, false, 1, nil, nil, nil, none},
		{"led by another broker", ledByOther, false, 0, kerr.NotLeaderForPartition, nil, nil, other},
		{"led by another broker and not in the view", ledByOther, true, 0, kerr.NotLeaderForPartition, nil, nil, other},
		{"offline", ledByNone, false, 0, kerr.KafkaStorageError, kerr.KafkaStorageError, nil, none},
		{"unknown", ledByOther, false, 2, kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition, none},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			b := newTxnBroker(t)
			c, log := leadershipCaller{t, b, b.catalog.Topic("t").ID, test.partition}, b.catalog.Topic("t").Partitions[0].Log
			if setLeader(b, test.leader); test.hidden {
				hideTopic(b)
			}
			expect := func(codes map[string]int16, want *kerr.Error) {
				for name, code := range codes {
					if got := kerr.TypedErrorForCode(code); got != want {
						t.Errorf("%s: %v, want %v", name, got, want)
					}
				}
			}
			for name, ask := range map[string]func() (int16, hint){
				"Produce by name": func() (int16, hint) { return c.produce(12) },
				"Produce by id":   func() (int16, hint) { return c.produce(13) },
				"Fetch by id":     func() (int16, hint) { return c.fetch(16) },
			} {
				code, hint := ask()
				if expect(map[string]int16{name: code}, test.log); hint != test.hint {
					t.Errorf("%s: hint %+v, want %+v", name, hint, test.hint)
				}
			}
			expect(c.codes(), test.log)
			expect(c.offsetCodes(), test.offsets)
			expect(map[string]int16{"AddPartitionsToTxn": newTxnProducer(t, b, "adds").add(3, test.partition)[0]}, test.add)
			if end := log.LogEndOffset(); test.log != nil && end != 0 {
				t.Errorf("%d records were written to a partition that is not served", end)
			}
		})
	}
}

func TestLeaderIsNotToldWithoutAuthorization(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1})
	c := leadershipCaller{t, b, b.catalog.Topic("t").ID, 0}
	setLeader(b, ledByOther)
	hideTopic(b)
	b.Authorizer = deny{"READ TOPIC t": true, "WRITE TOPIC t": true}
	if code, h := c.produce(13); code != kerr.TopicAuthorizationFailed.Code || h.leader != -1 {
		t.Errorf("Produce: %d %+v", code, h)
	}
	if code, h := c.fetch(16); code != kerr.TopicAuthorizationFailed.Code || h.leader != -1 {
		t.Errorf("Fetch: %d %+v", code, h)
	}
}

// A session remembers its partitions. A fetch with one that has moved does not wait for the others.
func TestFetchSessionFollowsLeadership(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 2})
	both := fetchSpec{version: 16, topic: "t", partitions: map[int32]int64{0: 0, 1: 0}}
	session := fetchNow(t, b, both).SessionID
	setLeader(b, ledByOther)
	both.epoch, both.maxWait, both.minBytes = -1, 60_000, 1
	for _, spec := range []fetchSpec{{version: 16, session: session, epoch: 1, maxWait: 60_000, minBytes: 1}, both} {
		p := fetchNow(t, b, spec).Topics[0].Partitions[0]
		if p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID != 2 || p.CurrentLeader.LeaderEpoch != 7 {
			t.Errorf("session %d: %+v", spec.session, p)
		}
	}
}

// The leader changes between the lookup and the append, as while a batch waits for its verification.
func TestWaitingBatchFollowsLeadership(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1})
	o := &produceOperation{broker: b}
	p := &producePartition{state: b.catalog.Topic("t").Partitions[0], batch: testBatch("x")}
	setLeader(b, ledByOther)
	if o.appendBatch(p); p.code != kerr.NotLeaderForPartition.Code || p.state.Log.LogEndOffset() != 0 {
		t.Errorf("code %d, log end %d", p.code, p.state.Log.LogEndOffset())
	}
	if leader, epoch, ok := b.catalog.LeaderHint(p.state, served.PartitionName{}); !ok || leader != 2 || epoch != 7 {
		t.Errorf("hint: broker %d, epoch %d, %v", leader, epoch, ok)
	}
}

func TestMarkerIsRetriedUntilThePartitionIsServed(t *testing.T) {
	t.Parallel()
	for name, leader := range map[string]meta.PartitionInfo{"led by another broker": ledByOther, "offline": ledByNone} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newTxnBroker(t)
			p, partitions := newTxnProducer(t, b, "x"), b.catalog.Topic("t").Partitions
			for partition := range int32(2) {
				if r := p.produce(12, partition, 0, "v"); r.ErrorCode != 0 {
					t.Fatalf("%+v", r)
				}
			}
			setLeader(b, leader)
			if code := p.end(5, true); code != 0 {
				t.Fatal(code)
			}
			describe := kmsg.NewPtrDescribeTransactionsRequest()
			describe.TransactionalIDs = []string{"x"}
			state := func() string {
				return call[*kmsg.DescribeTransactionsResponse](t, b, testSession(), describe).TransactionStates[0].State
			}
			// Markers are written in the order of the partitions, so that of partition 0 has been tried then.
			testutil.Await(t, "the marker of partition 1", func() bool { return partitions[1].Log.LastStableOffset() == 2 })
			if state, end := state(), partitions[0].Log.LogEndOffset(); state != "PrepareCommit" || end != 1 {
				t.Fatalf("state %s, log end %d", state, end)
			}
			setLeader(b, ledBySelf)
			testutil.Await(t, "the transaction is complete", func() bool { return state() == "CompleteCommit" })
			if end := partitions[0].Log.LogEndOffset(); end != 2 {
				t.Fatalf("log end %d: the transaction is complete without its marker", end)
			}
			if got := committedValues(t, b, 0); !slices.Equal(got, []string{"v"}) {
				t.Errorf("read_committed shows %q", got)
			}
		})
	}
}

func TestLeadershipDoesNotAllocate(t *testing.T) {
	testutil.SkipUnderRace(t)
	b := newDataBroker(t, testTopics{"t": 2})
	topic, name := b.catalog.Topic("t"), []byte("t")
	for _, leader := range []meta.PartitionInfo{ledBySelf, ledByOther, ledByNone} {
		setLeader(b, leader)
		if n := testing.AllocsPerRun(100, func() {
			for index := range int32(3) {
				b.catalog.Find(served.PartitionName{Topic: name, Index: index})
				b.catalog.Find(served.PartitionName{ByID: true, TopicID: topic.ID, Index: index})
				b.catalog.Partition("t", index)
				topic.Log(index)
			}
			b.catalog.LeaderHint(topic.Partitions[0], served.PartitionName{})
		}); n != 0 {
			t.Errorf("leader %d: %v allocations", leader.Leader, n)
		}
	}
}
