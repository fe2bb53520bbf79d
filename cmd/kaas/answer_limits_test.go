package main

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Each request names one large thing so often that its answer would take hundreds of megabytes.
func TestRepeatedNamesAreRefused(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	b := startLoadedBroker(t)
	f := &b.state
	everyACL := kmsg.DeleteACLsRequestFilter{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}
	broker := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(b.call(&kmsg.MetadataRequest{}).(*kmsg.MetadataResponse).Brokers[0].NodeID)}
	for _, request := range []kmsg.Request{
		&kmsg.DescribeGroupsRequest{Version: 5, Groups: slices.Repeat([]string{f.classicGroup}, 10_000)},
		&kmsg.ConsumerGroupDescribeRequest{Groups: slices.Repeat([]string{f.consumerGroup}, 10_000)},
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: slices.Repeat([]string{f.shareGroup}, 10_000)},
		&kmsg.StreamsGroupDescribeRequest{Groups: slices.Repeat([]string{f.streamsGroup}, 10_000)},
		&kmsg.OffsetFetchRequest{Version: 8, Groups: slices.Repeat([]kmsg.OffsetFetchRequestGroup{{Group: f.classicGroup}}, 30_000)},
		&kmsg.OffsetFetchRequest{Version: 5, Group: f.classicGroup, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: f.topic, Partitions: make([]int32, 100_000)}}},
		&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: f.topic, Partitions: make([]int32, 100_000)}}},
		&kmsg.DeleteACLsRequest{Version: 2, Filters: slices.Repeat([]kmsg.DeleteACLsRequestFilter{everyACL}, 10_000)},
		&kmsg.DescribeConfigsRequest{Version: 4, Resources: slices.Repeat([]kmsg.DescribeConfigsRequestResource{broker}, 20_000)},
	} {
		if code := firstError(b.call(request)); code != kerr.InvalidRequest.Code {
			t.Errorf("%T v%d: %v", request, request.GetVersion(), kerr.ErrorForCode(code))
		}
		b.checkWrites()
	}
	acls := b.call(&kmsg.DescribeACLsRequest{Version: 2, ResourceType: everyACL.ResourceType, ResourcePatternType: everyACL.ResourcePatternType,
		Operation: everyACL.Operation, PermissionType: everyACL.PermissionType}).(*kmsg.DescribeACLsResponse)
	if len(acls.Resources) != 50 {
		t.Errorf("%d ACLs are left after a DeleteAcls that was refused", len(acls.Resources))
	}
	testutil.Await(t, "the limit is logged", func() bool { return strings.Contains(b.process.text(), "for one response") })

	// A few repeats are answered, as by Kafka, and so are the configurations of many topics.
	twice := b.retry(&kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{f.classicGroup, f.classicGroup}}).(*kmsg.DescribeGroupsResponse)
	if len(twice.Groups) != 2 || len(twice.Groups[1].Members) != 1 {
		t.Errorf("%d groups", len(twice.Groups))
	}
	topic := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: f.topic}
	many := b.call(&kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true, Resources: slices.Repeat([]kmsg.DescribeConfigsRequestResource{topic}, 10_000)}).(*kmsg.DescribeConfigsResponse)
	if last := many.Resources[9_999]; last.ErrorCode != 0 || len(last.Configs) == 0 {
		t.Errorf("the last of 10,000 topics: %v", kerr.ErrorForCode(last.ErrorCode))
	}
	t.Logf("peak memory %d MiB", b.peakKiB()>>10)
}

// Each answer is within the limit, and together they would take 4 GB.
func TestUnreadAnswersOfManyConnections(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	b := startLoadedBroker(t)
	request := &kmsg.DescribeGroupsRequest{Version: 5, Groups: slices.Repeat([]string{b.state.classicGroup}, 200)}
	var crowd []net.Conn
	for i := range 40 {
		request.Groups[199] = fmt.Sprint("unknown-", i) // equal responses would share their memory
		c := dial(t, b.address)
		if _, err := c.Write(slices.Repeat(frameOf(request, "crowd"), 5)); err != nil {
			t.Fatal(err)
		}
		crowd = append(crowd, c)
	}
	testutil.Await(t, "requests wait", func() bool { return strings.Contains(b.process.text(), "requests wait for memory") })
	b.retry(&kmsg.DescribeGroupsRequest{Version: 5, Groups: request.Groups[:1]})
	b.checkWrites()
	for _, c := range crowd {
		_ = c.Close()
	}
	b.retry(request)
	b.checkWrites()
	t.Logf("peak memory %d MiB", b.peakKiB()>>10)
}

func TestPatternOfListTransactionsIsBounded(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	b := startLoadedBroker(t)
	long := strings.Repeat("a", 32_767)
	b.retry(&kmsg.InitProducerIDRequest{Version: 4, TransactionalID: &long, TransactionTimeoutMillis: 1_000, ProducerID: -1, ProducerEpoch: -1})
	const refused = -1
	for pattern, want := range map[string]int{
		"txn-[0-9]+": 1, "txn": 0, "a+|t.*": 2, "a)(b": refused,
		"(?i)" + strings.Repeat(`[B-\x{1e942}]`, 400): refused,
		strings.Repeat("(?:a*){1000}", 30) + "b":      refused, // about 30,000 threads for each character
	} {
		listed := b.call(&kmsg.ListTransactionsRequest{Version: 2, DurationFilterMillis: -1, TransactionalIDPattern: &pattern}).(*kmsg.ListTransactionsResponse)
		got := len(listed.TransactionStates)
		if listed.ErrorCode == kerr.InvalidRegularExpression.Code {
			got = refused
		}
		if got != want {
			t.Errorf("%.30s: %d, want %d; %v", pattern, got, want, kerr.ErrorForCode(listed.ErrorCode))
		}
	}
}
