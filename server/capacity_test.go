package server

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/budget"
	"kaas/internal/parallel"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/meta/capacity"
)

// crowdedBroker has a share for resources of a chosen size.
type crowdedBroker struct{ *configured }

var crowdedSettings = []string{
	"admin.compatibility=kafka", "super.users=User:ANONYMOUS", "offsets.topic.num.partitions=2",
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
}

func startCrowded(t *testing.T, s *Server, shareBytes int64) crowdedBroker {
	s.memory.Resources = budget.NewShare("resources", shareBytes)
	return crowdedBroker{(&fakeCluster{t: t}).start(s)}
}

func startCrowdedIn(t *testing.T, dir string, shareBytes int64) crowdedBroker {
	cfg := loadConfig(t, append([]string{"log.dirs=" + dir}, crowdedSettings...)...)
	return startCrowded(t, newServer(cfg), shareBytes)
}

func (b crowdedBroker) newTopic(name string, partitions int32) error {
	_, err := kadm.NewClient(b.client).CreateTopic(b.t.Context(), partitions, 1, nil, name)
	return err
}

func (b crowdedBroker) removeTopic(name string) {
	_, err := kadm.NewClient(b.client).DeleteTopic(b.t.Context(), name)
	testutil.Must(b.t, err)
}

func (b crowdedBroker) growTopic(name string, count int32, validateOnly bool) error {
	request := &kmsg.CreatePartitionsRequest{TimeoutMillis: 20_000, ValidateOnly: validateOnly}
	request.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: count}}
	return kerr.ErrorForCode(ask[*kmsg.CreatePartitionsResponse](b.configured, request).Topics[0].ErrorCode)
}

func (b crowdedBroker) setPassword(user string, saltBytes int) error {
	request := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	request.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
		Name: user, Mechanism: 2, Iterations: 4096,
		Salt: make([]byte, saltBytes), SaltedPassword: make([]byte, 64),
	}}
	response := ask[*kmsg.AlterUserSCRAMCredentialsResponse](b.configured, request)
	return kerr.ErrorForCode(response.Results[0].ErrorCode)
}

// addACLs denies the topics whose names begin with "secret", and allows the others.
func (b crowdedBroker) addACLs(user string, topics ...string) (errs []error) {
	request := kmsg.NewPtrCreateACLsRequest()
	for _, topic := range topics {
		permission := kmsg.ACLPermissionTypeAllow
		if strings.HasPrefix(topic, "secret") {
			permission = kmsg.ACLPermissionTypeDeny
		}
		request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic,
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:" + user,
			Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: permission,
		})
	}
	for _, result := range ask[*kmsg.CreateACLsResponse](b.configured, request).Results {
		errs = append(errs, kerr.ErrorForCode(result.ErrorCode))
	}
	return errs
}

func (b crowdedBroker) addQuota(entityType, name string) error {
	request := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entityType, Name: &name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1e6}},
	}}}
	return kerr.ErrorForCode(ask[*kmsg.AlterClientQuotasResponse](b.configured, request).Entries[0].ErrorCode)
}

func (b crowdedBroker) awaitPartitions(name string, count int) {
	b.t.Helper()
	testutil.Await(b.t, name+" is served", func() bool {
		topic := b.images.Load().Topic(name)
		return topic != nil && len(topic.Partitions) == count
	})
}

func TestConcurrentCreationsStayWithinTheShare(t *testing.T) {
	t.Parallel()
	fitting := capacity.OfTopic(meta.NewKafkaTopic("t00"), 4)
	b := startCrowdedIn(t, testutil.MemoryDir(t), 128<<10)
	errs := parallel.Map(32, 32, func(i int) error {
		request := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 20_000}
		request.Topics = []kmsg.CreateTopicsRequestTopic{
			{Topic: fmt.Sprintf("t%02d", i), NumPartitions: 4, ReplicationFactor: 1},
		}
		response, err := tryCallAs(b.Server, "creator", request)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	})
	share := b.memory.Resources
	if share.FreeBytes() < 0 || capacity.Fits(share, fitting) || share.Usage().Refusals == 0 {
		t.Errorf("the share is not just full: %+v", share.Usage())
	}
	for i, err := range errs {
		if !errors.Is(err, kerr.PolicyViolation) {
			testutil.Must(t, err)
			b.removeTopic(fmt.Sprintf("t%02d", i))
		}
	}
	testutil.Await(t, "the share is empty", func() bool { return share.UsedBytes() == 0 })
}

func TestBrokerAboveItsShareServesAllAndRefusesWhatIsNew(t *testing.T) {
	t.Run("standalone", func(t *testing.T) {
		t.Parallel()
		dir := testutil.MemoryDir(t)
		checkAboveShare(t, func(shareBytes int64) crowdedBroker { return startCrowdedIn(t, dir, shareBytes) })
	})
	t.Run("cluster", func(t *testing.T) {
		f := newFakeCluster(t)
		checkAboveShare(t, func(shareBytes int64) crowdedBroker {
			return startCrowded(t, f.newBroker(crowdedSettings...), shareBytes)
		})
	})
}

func checkAboveShare(t *testing.T, start func(shareBytes int64) crowdedBroker) {
	b := start(1 << 20)
	testutil.Must(t, cmp.Or(b.newTopic("large", 40), b.newTopic("shared", 1), b.setPassword("alice", 16)))
	produceAndFetch(t, b.Server, 0)
	b.end()

	b = start(100 << 10)
	b.awaitPartitions("large", 40)
	produceAndFetch(t, b.Server, 1)
	acls := b.addACLs("alice", "open", "secret")
	groupConfig := b.alter(kmsg.ConfigResourceTypeGroupConfig, "g", "consumer.session.timeout.ms", "50000")
	for what, err := range map[string]error{
		"a topic":               b.newTopic("new", 1),
		"partitions":            b.growTopic("shared", 2, false),
		"validated partitions":  b.growTopic("shared", 2, true),
		"a user":                b.setPassword("bob", 16),
		"a huge salt":           b.setPassword("alice", 30_000),
		"an ACL":                acls[0],
		"a huge deny ACL":       b.addACLs("alice", "secret"+strings.Repeat("x", 30_000))[0],
		"a client's quota":      b.addQuota("client-id", "app"),
		"a new user's quota":    b.addQuota("user", "bob"),
		"a group configuration": kerr.ErrorForCode(groupConfig),
	} {
		if !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("%s: got %v, want POLICY_VIOLATION", what, err)
		}
	}
	creator := b.admin.TopicCreator()
	if err := creator.EnsureTopic(t.Context(), "automatic", 1, nil); !errors.Is(err, capacity.ErrFull) {
		t.Errorf("auto-creation: %v", err)
	}
	for what, err := range map[string]error{
		"a deny ACL":        acls[1],
		"a new password":    b.setPassword("alice", 64),
		"a user's quota":    b.addQuota("user", "alice"),
		"retention":         kerr.ErrorForCode(b.alter(kmsg.ConfigResourceTypeTopic, "large", "retention.ms", "1")),
		"an internal topic": creator.EnsureTopic(t.Context(), meta.ShareGroupStateTopic, 1, nil),
	} {
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	if got := b.users.Account("alice").ACLs; len(got) != 1 || got[0].Resource.Name != "secret" {
		t.Errorf("the ACLs in force are %+v", got)
	}
	b.removeTopic("large")
	testutil.Eventually(t, func() error { return b.newTopic("new", 1) })
}

func TestUserStaysSmallEnoughToBeRewritten(t *testing.T) {
	t.Parallel()
	b := startCrowdedIn(t, testutil.MemoryDir(t), 256<<10)
	accepted := map[string]int{}
	for _, prefix := range []string{"open", "secret"} {
		for i := range 30 {
			if err := b.addACLs("alice", fmt.Sprint(prefix, i))[0]; !errors.Is(err, kerr.PolicyViolation) {
				testutil.Must(t, err)
				accepted[prefix]++
			}
		}
	}
	if accepted["open"] < 15 || accepted["secret"] == 0 || accepted["open"]+accepted["secret"] > 25 {
		t.Errorf("accepted ACLs: %v", accepted)
	}
	testutil.Must(t, b.addACLs("bob", "open")[0])
}

func TestManifestWaitsForMemoryUnlessItHasData(t *testing.T) {
	t.Parallel()
	dir := testutil.MemoryDir(t)
	b := startCrowdedIn(t, dir, 1<<20)
	testutil.Must(t, b.newTopic("old", 20))
	b.end()
	// Only manifests without a status are left.
	testutil.Must(t, cmp.Or(os.RemoveAll(b.resourcesDir()), os.Mkdir(b.resourcesDir(), 0o700)))
	for name, partitions := range map[string]int{"old": 20, "young": 2} {
		manifest := fmt.Appendf(nil, "apiVersion: %s\nkind: KafkaTopic\nmetadata: {name: %s}\n"+
			"spec: {partitions: %d}\n", meta.APIVersion, name, partitions)
		testutil.Must(t, os.WriteFile(filepath.Join(b.resourcesDir(), name+".yaml"), manifest, 0o600))
	}

	b = startCrowdedIn(t, dir, 40<<10)
	b.awaitPartitions("old", 20)
	young, err := b.resources.Get(t.Context(), meta.KindTopic, "young")
	testutil.Must(t, err)
	status := young.(*meta.KafkaTopic).Status
	if !strings.Contains(fmt.Sprint(status.Conditions), "raise the broker's memory limit") {
		t.Errorf("the status is %+v", status)
	}
	b.removeTopic("old")
	b.awaitPartitions("young", 2)
}

func TestTopicsThatWaitForTheOperatorAreCounted(t *testing.T) {
	f := newFakeCluster(t)
	f.stopOperator()
	topic := meta.NewKafkaTopic("waiting")
	topic.Spec.Partitions = new(int32(1000))
	_, err := f.api.Create(t.Context(), topic)
	testutil.Must(t, err)
	share := startCrowded(t, f.newBroker(), 1<<20).memory.Resources
	testutil.Await(t, "the share is full", func() bool { return share.FreeBytes() < 0 })
}

func TestDevModeRefusesTopicsWithoutMemory(t *testing.T) {
	t.Parallel()
	cfg := loadConfig(t)
	cfg.Dev = true
	b := startCrowded(t, newServer(cfg), 100<<10)
	testutil.Must(t, b.broker.TopicCreator.EnsureTopic(t.Context(), "first", 20, nil))
	testutil.Await(t, "the topic is counted", func() bool { return b.memory.Resources.UsedBytes() > 0 })
	if err := b.broker.TopicCreator.EnsureTopic(t.Context(), "second", 20, nil); !errors.Is(err, capacity.ErrFull) {
		t.Errorf("the second topic: %v", err)
	}
}

// writeToAll produces one record to each partition.
func (b crowdedBroker) writeToAll() {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr("PLAINTEXT").String()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(10*time.Millisecond))
	testutil.Must(b.t, err)
	defer client.Close()
	var records []*kgo.Record
	for _, topic := range b.images.Load().Topics() {
		for i := range topic.Partitions {
			records = append(records, &kgo.Record{Topic: topic.Name, Partition: int32(i)})
		}
	}
	testutil.Must(b.t, client.ProduceSync(b.t.Context(), records...).FirstErr())
}

// restingHeapBytes is the least of several samples. A reconciler still works after a request's
// response, and the periodic scan of the manifests may run at any time.
func restingHeapBytes() int64 {
	least := testutil.LiveHeapBytes()
	ticks := time.Tick(100 * time.Millisecond)
	for range 8 {
		<-ticks
		least = min(least, testutil.LiveHeapBytes())
	}
	return least
}

// This test is not parallel, because it measures the heap of the whole process.
func TestResourceEstimatesCoverTheHeap(t *testing.T) {
	testutil.Nightly(t, "creates thousands of resources")
	const count = 600
	var topics []string
	for i := range 20 {
		topics = append(topics, fmt.Sprint("payments-events-", i))
	}
	configs := map[string]*string{"retention.ms": new("86400000"), "cleanup.policy": new("delete")}
	for what, create := range testutil.Sorted(map[string]func(b crowdedBroker, name string) error{
		"topic":         func(b crowdedBroker, name string) error { return b.newTopic(name, 1) },
		"long name":     func(b crowdedBroker, name string) error { return b.newTopic(strings.Repeat(name, 11), 1) },
		"10 partitions": func(b crowdedBroker, name string) error { return b.newTopic(name, 10) },
		"configured": func(b crowdedBroker, name string) error {
			_, err := kadm.NewClient(b.client).CreateTopic(b.t.Context(), 1, 1, configs, name)
			return err
		},
		"user":    func(b crowdedBroker, name string) error { return b.setPassword(name, 24) },
		"1 ACL":   func(b crowdedBroker, name string) error { return b.addACLs(name, name)[0] },
		"20 ACLs": func(b crowdedBroker, name string) error { return b.addACLs(name, topics...)[0] },
		"quota":   func(b crowdedBroker, name string) error { return b.addQuota("client-id", name) },
	}) {
		t.Run(what, func(t *testing.T) {
			b := startCrowdedIn(t, testutil.MemoryDir(t), 1<<30)
			// The first half pays for what a broker allocates once.
			var heapBytes, countedBytes [2]int64
			for half := range 2 {
				for i := range count / 2 {
					testutil.Must(t, create(b, fmt.Sprintf("payments-service-%d%03d", half, i)))
				}
				b.writeToAll()
				heapBytes[half], countedBytes[half] = restingHeapBytes(), b.memory.Resources.UsedBytes()
			}
			heap := (heapBytes[1] - heapBytes[0]) / (count / 2)
			counted := (countedBytes[1] - countedBytes[0]) / (count / 2)
			t.Logf("each takes %d bytes and counts as %d", heap, counted)
			// The heap also has the latest old versions, whose number does not grow for long.
			if counted < heap*7/10 || counted > heap*2 {
				t.Error("the estimate is too far off")
			}
		})
	}
}
