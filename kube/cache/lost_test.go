package cache

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func (u fakeUpstream) Create(_ context.Context, object meta.Object) (meta.Object, error) {
	u.f.mu.Lock()
	defer u.f.mu.Unlock()
	if topic := object.(*meta.KafkaTopic); !meta.IsInternalTopicName(topic.KafkaName()) {
		u.f.patches = append(u.f.patches, "create "+topic.KafkaName()+" "+topic.Metadata.Annotations[meta.TopicIDAnnotation])
	}
	return object, nil
}

func witness(uid string) *meta.KafkaTopic {
	t := topic(meta.ConsumerOffsetsTopic, uid, 9, 1)
	t.Metadata.Name = "z-offsets"
	return t
}

const servedWitness = meta.ConsumerOffsetsTopic + ":9x1"

func startWithOrders(t *testing.T, others ...meta.Object) (*fixture, *meta.KafkaTopic) {
	orders := topic("orders", "a", 1, 2)
	f := newFixture(t, append(others, orders, witness("w"))...)
	f.data = []Partition{{"orders", 1, id(1)}}
	f.start()
	return f, orders
}

func askForOrders(version string) string {
	return fmt.Sprintf(`orders {"metadata":{"annotations":{"kaas.io/topic-id":%q},"resourceVersion":%q}}`, id(1), version)
}

func TestLostTopicWaitsForItsManifestAcrossRestarts(t *testing.T) {
	f, orders := startWithOrders(t)
	f.listed = nil
	f.start()
	f.listed = []meta.Object{witness("new")}
	f.start()
	f.start() // only the mark in the file tells of the rebuild now
	f.mustServe("orders:1x2 " + servedWitness)
	if f.MayClean(orders) {
		t.Error("a topic without a resource may be cleaned")
	}
	f.now = f.now.Add(lostResourceWait)
	f.retry()
	f.awaitPatch("create orders " + id(1).String())

	f.event(meta.Added, topic("orders", "b", 2, 2))
	f.mustServe("orders:1x2 " + servedWitness)
	f.awaitPatch(askForOrders("2 2"))
	f.event(meta.Modified, topic("orders", "b", 1, 2))
	f.event(meta.Deleted, topic("orders", "b", 1, 2))
	f.mustBeGone(1, causeRemoved)
}

func TestTopicReplacedWhileTheBrokerWasDownIsNotLost(t *testing.T) {
	f, _ := startWithOrders(t)
	f.listed = []meta.Object{witness("w"), topic("orders", "b", 2, 2)}
	f.start()
	f.mustServe("orders:2x2 " + servedWitness)
	f.mustBeGone(1, causeMissing)
}

func TestStaleCacheDoesNotReviveADeletedTopic(t *testing.T) {
	f, _ := startWithOrders(t)
	f.listed, f.data = []meta.Object{witness("new")}, nil
	f.start()
	f.mustServe(servedWitness)
}

func TestOlderStateOfTheAPIServerLosesTopics(t *testing.T) {
	f, _ := startWithOrders(t)
	f.writeMu.Lock()
	f.options.Predates = func(object meta.Object) bool { return object.Meta().Name == "orders" }
	f.syncTopics([]meta.Object{witness("w")}, nil)
	f.writeMu.Unlock()
	f.mustServe("orders:1x2 " + servedWitness)
}

func TestDeletionsBeforeATeardownCountAsLost(t *testing.T) {
	for name, notice := range map[string]func(*fixture){
		"running": func(f *fixture) { f.event(meta.Deleted, witness("w")); f.creationFailed() },
		"killed":  func(f *fixture) { f.listed = nil; f.start() },
	} {
		t.Run(name, func(t *testing.T) {
			config := meta.NewKafkaBrokerConfig(nil)
			config.Status.Config = map[string]string{"log.retention.ms": "-1"}
			f, orders := startWithOrders(t, config)
			f.event(meta.Deleted, orders)
			f.event(meta.Deleted, config)
			f.trash = map[meta.UUID]*meta.KafkaTopic{id(1): orders}
			f.creationFailed()
			f.mustBeGone(1, causeRemoved)
			notice(f)
			f.mustBeGone(1, causeEmptyList)
			if missing := f.MissingBrokerConfigs(); len(missing) != 1 || !missing[0].Lost {
				t.Errorf("the missing configurations are %+v", missing)
			}
			f.event(meta.Added, topic("orders", "b", 2, 2))
			f.mustServe(servedWitness)
			f.awaitPatch(askForOrders("2 2"))
		})
	}
}

func TestControllerReportsWhatIsNotServed(t *testing.T) {
	f, _ := startWithOrders(t)
	f.writeMu.Lock()
	f.options.IsController = func() bool { return true }
	f.writeMu.Unlock()
	other := topic("other", "b", 1, 1)
	f.event(meta.Added, other)
	testutil.Await(t, "the reason is written", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return strings.Contains(strings.Join(f.patches, ""), fmt.Sprintf(`"kaas.io/not-served":"%s: its id %[1]s belongs to the records of topic orders`, id(1)))
	})
	other = topic("other", "b", 2, 1)
	other.Metadata.Annotations = map[string]string{meta.NotServedAnnotation: "old"}
	f.event(meta.Modified, other)
	f.awaitPatch(`other {"metadata":{"annotations":{"kaas.io/not-served":null},"resourceVersion":"2 1"}}`)
}

func TestDeletedResourceThatASnapshotBringsBackIsServed(t *testing.T) {
	f, orders := startWithOrders(t)
	f.data, f.onDelete = nil, func() error { return nil }
	testutil.Must(t, f.Live().Delete(t.Context(), meta.KindTopic, "orders", orders.Metadata.UID))
	f.mustServe(servedWitness)
	f.now = f.now.Add(limits.ResourceCacheDepartureAge)
	f.retry()
	f.mustServe("orders:1x2 " + servedWitness)
}

func TestResourceThatReturnsUnchangedEndsTheLoss(t *testing.T) {
	f, orders := startWithOrders(t)
	f.listed = nil
	f.start()
	f.listed = []meta.Object{orders, witness("w")} // a snapshot of etcd
	f.start()
	f.event(meta.Deleted, orders)
	f.mustServe(servedWitness)
	f.mustBeGone(1, causeRemoved)
}

// The broker misses the end of "kubectl delete kafkatopics --all" and the apply after it.
func TestLateBrokerDoesNotReplaceATopicThatHasRecords(t *testing.T) {
	f, orders := startWithOrders(t)
	f.event(meta.Deleted, orders)
	f.stop()
	f.trash, f.data = map[meta.UUID]*meta.KafkaTopic{id(1): orders}, []Partition{{"orders", 1, id(2)}}
	f.listed = []meta.Object{topic("orders", "b", 2, 2), witness("new")}
	f.start()
	f.mustServe("orders:2x2 " + servedWitness)
}

func TestDeletionIsRememberedWhileItMayBeginATeardown(t *testing.T) {
	removeOthers := func(f *fixture, during time.Duration) {
		for n := byte(10); during > 0; n, during = n+1, during-limits.ResourceCacheDepartureAge/2 {
			other := topic(fmt.Sprint("other-", n), fmt.Sprint(n), n, 1)
			f.event(meta.Added, other)
			f.now = f.now.Add(limits.ResourceCacheDepartureAge / 2)
			f.event(meta.Deleted, other)
			f.sweep()
		}
	}
	idle := func(f *fixture) { f.now = f.now.Add(2 * limits.ResourceCacheDepartureAge); f.sweep() }
	for name, tc := range map[string]struct {
		meanwhile func(*fixture)
		want      cause
	}{
		"a start without the API server": {func(f *fixture) { f.startWithoutAPIServer(); idle(f); f.away.Store(false) }, causeEmptyList},
		"the API server goes":            {func(f *fixture) { f.listFailed(meta.KindTopic, errors.New("away")); idle(f) }, causeEmptyList},
		"a slow teardown":                {func(f *fixture) { removeOthers(f, 5*limits.ResourceCacheDepartureAge) }, causeEmptyList},
		"deletions without an end":       {func(f *fixture) { removeOthers(f, lostTeardownAge) }, ""},
		"nothing":                        {idle, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f, orders := startWithOrders(t)
			f.event(meta.Deleted, orders)
			f.stop()
			f.data, f.listed = nil, []meta.Object{witness("w")}
			f.start()
			tc.meanwhile(f)
			f.stop()
			f.listed = nil
			f.start()
			f.mustBeGone(1, tc.want)
		})
	}
}
