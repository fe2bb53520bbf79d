package apistore

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"kaas/auth"
	"kaas/internal/testkit/storetest"
	"kaas/internal/testkit/testutil"
	"kaas/kube"
	"kaas/kube/prefixes"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
	"kaas/registry/manifests"
)

// The names of the namespace payments, of the cluster, and of the namespace pay, which tries them all.
var (
	othersNames = []string{"payments", "payments.x", "payments.y-value", "pay.sub.x", "orders", "admin", "pay.root", meta.ConsumerOffsetsTopic, "_schemas"}
	ownNames    = []string{"pay", "pay.x", "payroll", "pay_sub_x"}
	patterns    = []string{"*", "p", "pay.", "paym", "_", "", "kafka-cluster", "CN=payments", ":.:payments.x", ":.pay:payments.x"}
)

type tree = map[string]any

// manifestsOf are what the API server would return, by kind.
type manifestsOf map[meta.Kind][]tree

func (m manifestsOf) add(kind meta.Kind, namespace, created string, annotations, spec, status tree) {
	name := fmt.Sprint("r", len(m[kind]))
	metadata := tree{
		"namespace": namespace, "name": name, "uid": namespace + name, "resourceVersion": "1", "generation": 1,
		"creationTimestamp": created + "-01-01T00:00:00Z", "annotations": annotations,
	}
	m[kind] = append(m[kind], tree{"metadata": metadata, "spec": spec, "status": status})
}

func topicID(name string) string {
	return meta.UUID{0: 1, 15: byte(2 + slices.Index(slices.Concat(othersNames, ownNames), name))}.String()
}

// othersManifests leave some names without a resource.
func othersManifests() manifestsOf {
	m := manifestsOf{}
	for namespace, names := range map[string][]string{"payments": {"payments", "payments.x"}, "home": {"orders", "admin", "_schemas"}} {
		for _, name := range names {
			m.add(meta.KindTopic, namespace, "2026", nil, tree{"topicName": name},
				tree{"topicName": name, "topicId": topicID(name), "partitionCount": 1})
			read := tree{"resource": tree{"type": "topic", "name": name}, "operations": []string{"Read"}}
			m.add(meta.KindUser, namespace, "2026", nil, tree{"userName": name, "authorization": tree{"acls": []tree{read}}}, nil)
			m.add(meta.KindSchema, namespace, "2026", nil, tree{"subject": name}, nil)
		}
	}
	// This one waits for the id of records in the trash.
	m.add(meta.KindTopic, "payments", "2026", tree{meta.TopicIDAnnotation: topicID("pay.sub.x")}, tree{"topicName": "pay.sub.x"}, nil)
	return m
}

// addRandom adds a resource of the namespace pay, which is older than all others.
func (m manifestsOf) addRandom(random *rand.Rand) {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	name := func() string {
		return pick(pick(ownNames...), pick(ownNames...), pick(othersNames...), pick(patterns...))
	}
	switch random.IntN(3) {
	case 0:
		var annotations, status tree
		if random.IntN(3) == 0 {
			annotations = tree{meta.TopicIDAnnotation: topicID(name())}
		}
		if random.IntN(2) == 0 {
			status = tree{"topicName": name(), "topicId": topicID(name()), "partitionCount": 1 << random.IntN(31)}
		}
		m.add(meta.KindTopic, "pay", "2020", annotations, tree{"topicName": name()}, status)
	case 1:
		var acls []tree
		for range random.IntN(4) {
			acls = append(acls, tree{
				"type": pick("allow", "allow", "deny", "denny"), "operations": []string{pick("All", "Read", "Reed")},
				"resource": tree{
					"type": pick("topic", "topic", "group", "transactionalId", "cluster", "topik"),
					"name": name(), "patternType": pick("literal", "prefix", "prefx"),
				},
			})
		}
		m.add(meta.KindUser, "pay", "2020", nil, tree{"userName": name(), "authorization": tree{pick("acls", "acls", "acl"): acls}}, nil)
	case 2:
		m.add(meta.KindSchema, "pay", "2020", nil, tree{"subject": name()}, nil)
	}
}

// fixedStore has what a Store would show of the manifests. It is used by one goroutine at a time.
type fixedStore struct {
	meta.ResourceStore
	objects map[meta.Kind]map[string]meta.Object
}

func (s fixedStore) List(_ context.Context, kind meta.Kind) ([]meta.Object, string, error) {
	return slices.Collect(maps.Values(s.objects[kind])), "1", nil
}

func (fixedStore) Watch(context.Context, meta.Kind, string) (<-chan meta.Event, error) {
	return make(chan meta.Event), nil
}

func (s fixedStore) UpdateStatus(_ context.Context, object meta.Object) (meta.Object, error) {
	s.objects[object.ResourceKind()][object.Meta().Name] = object
	return object, nil
}

// effects runs the topic reconciler, the authorizer and the schemas' controller. It returns, by name,
// who holds the name and what anybody may do with it.
func effects(t *testing.T, entries string, m manifestsOf) map[string]string {
	cfg := &config.Broker{
		KubernetesWatchNamespaces: []string{"*"}, KubernetesNamespacePrefixes: strings.Fields(entries), SuperUsers: "User:pay.root",
	}
	rule, err := prefixes.New(cfg, "home")
	testutil.Must(t, err)
	store := fixedStore{objects: map[meta.Kind]map[string]meta.Object{}}
	for kind, all := range m {
		store.objects[kind] = map[string]meta.Object{}
		for _, manifest := range all {
			text, err := json.Marshal(manifest)
			testutil.Must(t, err)
			decoded, err := scope{namespace: "home", rule: rule}.decode(kind, text)
			testutil.Must(t, err)
			if decoded.ours {
				store.objects[kind][decoded.object.Meta().Name] = decoded.object
			}
		}
	}
	reconciler, err := kube.StartReconciler(t.Context(), kube.ReconcilerOptions{Store: storetest.Plain(store), Logger: obs.Discard()})
	testutil.Must(t, err)
	reconciler.Close()
	users, err := auth.StartDirectory(t.Context(), auth.DirectoryOptions{Store: store, Logger: obs.Discard(), IndexResources: true})
	testutil.Must(t, err)
	users.Close()
	var subjects manifests.Subjects
	schemas, err := manifests.Start(t.Context(), manifests.Options{
		Store: store, Logger: obs.Discard(), Subjects: &subjects, InCharge: func() bool { return false },
	})
	testutil.Must(t, err)
	schemas.Stop()

	found := map[string]string{}
	for _, resource := range slices.Sorted(maps.Keys(store.objects[meta.KindTopic])) {
		topic := store.objects[meta.KindTopic][resource].(*meta.KafkaTopic)
		if inForce, ok := topic.InForce(); ok {
			found[inForce.Name] += fmt.Sprintln("topic", resource, inForce.ID, inForce.PartitionCount, topic.Ready())
		}
	}
	names := slices.Concat(othersNames, ownNames, []string{auth.ClusterName})
	for _, name := range names {
		found[name] += fmt.Sprintln("subject", subjects.OwnerOf(name).Name)
		if account := users.Account(name); account != nil {
			found[name] += fmt.Sprintln("user", account.Resource)
		}
		for _, openWithoutACL := range []bool{false, true} {
			authorizer := auth.NewStandardAuthorizer(users, nil, openWithoutACL)
			for _, user := range names {
				for _, resource := range []auth.ResourceType{auth.ResourceTopic, auth.ResourceGroup, auth.ResourceTransactionalID, auth.ResourceCluster} {
					if authorizer.Authorize(auth.UserPrefix+user, "127.0.0.1", auth.OperationRead, resource, name) {
						found[name] += fmt.Sprint(user, " reads ", resource, ",")
					}
				}
			}
		}
	}
	return found
}

func TestNamespaceChangesNothingOfOthers(t *testing.T) {
	testutil.SkipIfShort(t)
	const entries = "pay:pay payments:payments payments:pay.sub. *:{namespace}."
	random := testutil.Rand(t)
	changedOwn, changedIfTrusted := 0, 0
	for range 300 {
		m := othersManifests()
		before := effects(t, entries, m)
		for range 1 + random.IntN(12) {
			m.addRandom(random)
		}
		after, trusted := effects(t, entries, m), effects(t, "*:*", m)
		for _, name := range append(othersNames, auth.ClusterName) {
			// A super user's name is the team's as a topic.
			if name == "pay.root" && !strings.Contains(after[name], "user ") {
				continue
			}
			if after[name] != before[name] {
				t.Fatalf("%s has changed from\n%s\nto\n%s\nwith %v", name, before[name], after[name], m)
			}
			if trusted[name] != before[name] {
				changedIfTrusted++
			}
		}
		if after["pay.x"] != before["pay.x"] {
			changedOwn++
		}
	}
	if changedOwn < 30 || changedIfTrusted < 30 {
		t.Errorf("the resources are too harmless: %d changes of an own name, and %d of others without the rule", changedOwn, changedIfTrusted)
	}
}

func TestTopicComesBackInTheOwnNamespaceIfItsPrefixIsGone(t *testing.T) {
	rule, err := prefixes.New(&config.Broker{KubernetesWatchNamespaces: []string{"shop"}, KubernetesNamespacePrefixes: []string{"shop:shop."}}, "home")
	testutil.Must(t, err)
	for resource, want := range map[string]string{"shop/shop.a": "shop/shop.a", "shop/orders": "orders", "orders": "orders"} {
		topic := &meta.KafkaTopic{Metadata: meta.ObjectMeta{Name: resource}}
		if got := (scope{namespace: "home", rule: rule}).rehomed(topic).Meta().Name; got != want {
			t.Errorf("%s is created as %s, want %s", resource, got, want)
		}
	}
}
