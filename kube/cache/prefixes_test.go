package cache

import (
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/kube/prefixes"
	"kaas/meta"
	"kaas/meta/config"
)

// startWithPrefix starts the cache of a cluster that watches the namespace shop.
func (f *fixture) startWithPrefix(prefix string) {
	f.t.Helper()
	f.stop()
	options := f.openOptions()
	options.NameOf = func(of meta.UUID) string { return map[meta.UUID]string{id(9): "payments"}[of] }
	cfg := &config.Broker{KubernetesWatchNamespaces: []string{"shop"}, KubernetesNamespacePrefixes: []string{"shop:" + prefix}}
	var err error
	options.Prefixes, err = prefixes.New(cfg, "kafka")
	testutil.Must(f.t, err)
	f.Cache, err = Open(options)
	testutil.Must(f.t, err)
	testutil.Must(f.t, f.Fill(f.t.Context()))
	f.Follow(f.t.Context())
}

func inShop(topic *meta.KafkaTopic) *meta.KafkaTopic {
	topic.Spec.TopicName, topic.Metadata.Name = topic.KafkaName(), "shop/"+topic.Metadata.Name
	return topic
}

func TestTopicOutlastsItsPrefix(t *testing.T) {
	orders := inShop(topic("orders", "u", 1, 2))
	f := newFixture(t, orders)
	f.startWithPrefix("*")
	f.stop()
	f.listed = nil // the store hides it
	f.startWithPrefix("shop.")
	f.mustServe("orders:1x2")
	f.mustBeGone(1, "")
	if f.MayClean(orders) {
		t.Error("the retention of a refused resource applies")
	}
	f.event(meta.Added, topic("orders", "v", 2, 2))
	f.mustServe("orders:1x2")
	f.awaitPatch(`orders {"metadata":{"annotations":{"kaas.io/topic-id":"` + id(1).String() + `"},"resourceVersion":"2 2"}}`)
}

func TestForgedIDOfATopicThatTheCacheLacks(t *testing.T) {
	f := newFixture(t, inShop(topic("shop.a", "u", 9, 1)))
	f.startWithPrefix("shop.")
	f.event(meta.Added, topic("payments", "v", 9, 1))
	f.mustServe("payments:9x1")
}

func TestSavedUsersFollowThePrefixes(t *testing.T) {
	const acls = `{"acls":[{"operations":["Read"],"resource":{"name":"orders","type":"topic"}}]}`
	user := func(name string) meta.Object {
		metadata := meta.ObjectMeta{Name: "shop/" + name, UID: name, ResourceVersion: "1"}
		return &meta.KafkaUser{Kind: meta.KindUser, Metadata: metadata, Spec: meta.KafkaUserSpec{UserName: name, Authorization: acls}}
	}
	f := newFixture(t, user("admin"), user("shop.app"))
	mustHave := func(count int, withACLs bool) {
		t.Helper()
		users, _, err := f.List(t.Context(), meta.KindUser)
		testutil.Must(t, err)
		if len(users) != count || (users[count-1].(*meta.KafkaUser).Spec.Authorization == acls) != withACLs {
			t.Fatalf("got %+v", users)
		}
	}
	f.startWithPrefix("*")
	f.away.Store(true)
	f.startWithPrefix("shop.")
	mustHave(1, false)
	f.stop()
	f.away.Store(false)
	f.startWithPrefix("*")
	mustHave(2, true)
}
