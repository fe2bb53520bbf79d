//go:build kubernetes

package kubernetes

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/kubeenv"
)

func TestAPIServerKilledUnderLoad(t *testing.T) {
	t.Parallel()
	d := privateControlPlane(t, kubeenv.Options{}).deploy()
	busy, spared := d.startLoad("busy"), d.filledTopic("spared")
	d.createTopic("unused", loadPartitions)
	d.addUser("alice", "busy")
	before := d.served()

	d.KillAPIServer()
	busy.progress()
	d.checkWritesFailInTime("spared")
	d.Operator.Kill()
	late := d.newLoad("unused") // a group and a transactional id that the broker has not seen
	late.start()
	late.finish()

	d.crashBroker()
	d.checkServed("after kill -9 without the API server", before)
	must(t, d.checkUser("alice", "busy"))
	busy.progress()
	must(t, expect("the broker's exit code", d.first.Stop(), 0))
	d.startBroker()
	d.checkServed("after a clean restart without the API server", before)
	must(t, d.checkUser("alice", "busy"))
	d.checkWritesFailInTime("spared")
	busy.progress()

	must(t, d.StartAPIServer())
	d.replaceOperator()
	d.checkRecovered(before)
	busy.finish()
	late.verify()
	d.checkFailedDeletionIsForgotten(spared)
}

// A broker that has never served a group or a transaction has no use for the API server either.
func TestFirstGroupAndTransactionWithoutAPIServer(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy()
	d.createTopic("first", loadPartitions)
	d.awaitTopic("__consumer_offsets", 3)
	d.awaitTopic("__transaction_state", 3)
	d.BrokerProxy.Cut()
	l := d.newLoad("first")
	l.start()
	l.finish()
}

func TestDataPathMakesNoAPICall(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy()
	d.filledTopic("warm")
	d.createTopic("counted", loadPartitions)
	d.addUser("alice", "counted")
	// The broker renews its Lease and its watches on timers, whatever the clients do.
	calls := func() (leases int, others []kubeenv.Request) {
		requests, err := d.Requests(d.Accounts.Broker.User)
		must(t, err)
		for _, request := range requests {
			if request.Resource == "leases" {
				leases++
			} else if request.Verb != "watch" {
				others = append(others, request)
			}
		}
		return leases, others
	}
	leasesBefore, before := calls()
	if !slices.ContainsFunc(before, func(r kubeenv.Request) bool { return r.Verb == "create" && r.Resource == "kafkatopics" }) {
		t.Fatalf("the audit log lacks the broker's creations: %v", before)
	}
	began := time.Now()
	l := d.newLoad("counted")
	l.start()
	for range 10 {
		l.progress()
		must(t, d.checkUser("alice", "counted"))
		d.served()
		if _, err := d.admin.ListEndOffsets(d.context(), "missing"); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			t.Fatal(err)
		}
	}
	l.finish()
	leases, after := calls()
	if len(after) != len(before) {
		t.Errorf("the data path called the API server: %v", after[len(before):])
	}
	// The broker's Lease and the controller's are renewed twice a second each, and the placement is reported at most once.
	if elapsed := time.Since(began); leases-leasesBefore > 5*(2+int(elapsed/time.Second)) {
		t.Errorf("%d requests for Leases in %v", leases-leasesBefore, elapsed)
	}
	t.Logf("%d API calls for %d produce rounds, %d transactions and %d offset commits", len(after)-len(before), l.produced.Load(), l.transactions.Load(), l.commits.Load())
}

// addUser creates a user that may read one topic, and waits until it can log in.
func (d *deployment) addUser(name, topic string) {
	d.t.Helper()
	d.apply(secretManifest(name+"-password", name+" secret"), userManifest(name, topic, name+"-password"))
	d.await(name+" can log in", func() error { return d.checkUser(name, topic) })
}

// checkUser checks the password and the ACL of a user of addUser.
func (d *deployment) checkUser(name, topic string) error {
	visible, err := d.visibleTo(name, name+" secret")
	return cmp.Or(err, expect("what "+name+" sees", visible, topic))
}

// checkRecovered waits until changes flow again in both directions, and checks that nothing else
// has changed since the broker served before.
func (d *deployment) checkRecovered(before string) {
	d.t.Helper()
	d.apply(topicManifest("by-kubectl", 1))
	d.await("a new resource is served", func() error {
		d.restartOperatorIfEnded()
		_, err := d.topic("by-kubectl")
		return err
	})
	d.createTopic("by-request", 1)
	deleted, err := d.admin.DeleteTopics(d.context(), "by-kubectl", "by-request")
	must(d.t, cmp.Or(err, deleted.Error()))
	d.checkServed("after the recovery", before)
	d.checkTrashIsEmpty()
}

// checkFailedDeletionIsForgotten checks that a DeleteTopics that failed does not make a later
// kubectl delete destroy the topic.
func (d *deployment) checkFailedDeletionIsForgotten(l *load) {
	d.t.Helper()
	l.verify()
	d.kubectl("delete", "kafkatopic", l.topic)
	d.awaitTrashed(l.topic, l.id)
	l.restore()
}

const (
	// outageTimeout is the timeout of requests that are expected to run into it.
	outageTimeout = 2 * time.Second
	// defaultTimeout is request.timeout.ms of Kafka's clients, for requests without a timeout field.
	defaultTimeout = 30 * time.Second
)

// outcome is the result of one admin request.
type outcome struct {
	err     error
	message string
	took    time.Duration
}

// adminWrites sends each kind of request that writes a resource once, without retries, and returns
// the outcomes by API name. They aim at an existing topic, the new topic "refused" and user alice.
func (d *deployment) adminWrites(topic string, timeout time.Duration) map[string]outcome {
	d.t.Helper()
	timeoutMs := int32(timeout.Milliseconds())
	requests := []kmsg.Request{
		&kmsg.CreateTopicsRequest{TimeoutMillis: timeoutMs, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "refused", NumPartitions: 1, ReplicationFactor: 1}}},
		&kmsg.DeleteTopicsRequest{TimeoutMillis: timeoutMs, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}},
		&kmsg.CreatePartitionsRequest{TimeoutMillis: timeoutMs, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 7}}},
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("86400000")}}}}},
		&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, Principal: "User:alice", Host: "*",
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeAllow}}},
		&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new("alice")}},
			Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1 << 20}}}}},
	}
	results := make([]outcome, len(requests))
	var senders sync.WaitGroup
	for i, request := range requests {
		client, ctx := d.client(kgo.RequestTimeoutOverhead(time.Minute)), d.context()
		senders.Go(func() {
			defer client.Close()
			began := time.Now()
			response, err := client.SeedBrokers()[0].Request(ctx, request)
			results[i] = outcome{err: err, took: time.Since(began)}
			if err == nil {
				code, message := firstResult(response)
				results[i].err, results[i].message = kerr.ErrorForCode(code), *cmp.Or(message, new(""))
			}
		})
	}
	senders.Wait()
	outcomes := map[string]outcome{}
	for i, request := range requests {
		outcomes[kmsg.NameForKey(request.Key())] = results[i]
	}
	return outcomes
}

func firstResult(response kmsg.Response) (code int16, message *string) {
	switch r := response.(type) {
	case *kmsg.CreateTopicsResponse:
		return r.Topics[0].ErrorCode, r.Topics[0].ErrorMessage
	case *kmsg.DeleteTopicsResponse:
		return r.Topics[0].ErrorCode, r.Topics[0].ErrorMessage
	case *kmsg.CreatePartitionsResponse:
		return r.Topics[0].ErrorCode, r.Topics[0].ErrorMessage
	case *kmsg.IncrementalAlterConfigsResponse:
		return r.Resources[0].ErrorCode, r.Resources[0].ErrorMessage
	case *kmsg.CreateACLsResponse:
		return r.Results[0].ErrorCode, r.Results[0].ErrorMessage
	case *kmsg.AlterClientQuotasResponse:
		return r.Entries[0].ErrorCode, r.Entries[0].ErrorMessage
	}
	panic("unexpected response " + kmsg.NameForKey(response.Key()))
}

// checkWritesFailInTime checks that admin requests get a retriable error before a client gives up.
func (d *deployment) checkWritesFailInTime(topic string) {
	d.t.Helper()
	const slack = 3 * time.Second // for a busy machine
	for name, o := range d.adminWrites(topic, outageTimeout) {
		if !kerr.IsRetriable(o.err) || o.took > defaultTimeout+slack {
			d.t.Errorf("%s: %v (%q) after %v, want a retriable error within %v", name, o.err, o.message, o.took, defaultTimeout)
		}
	}
}

// checkWritesAreRefused checks the error code and a part of the message of all admin requests.
func (d *deployment) checkWritesAreRefused(topic string, want *kerr.Error, message string) {
	d.t.Helper()
	for name, o := range d.adminWrites(topic, defaultTimeout) {
		if !errors.Is(o.err, want) || !strings.Contains(o.message, message) {
			d.t.Errorf("%s: %v (%q), want %s with %q", name, o.err, o.message, want.Message, message)
		}
	}
}
