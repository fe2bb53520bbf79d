package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cluster/assignment"
	"kaas/cluster/lease"
	"kaas/cluster/trash"
	"kaas/internal/testkit/storetest"
	"kaas/internal/testkit/testutil"
	"kaas/kube"
	"kaas/kube/client"
	"kaas/kube/filestore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

// fakeCluster is a file store in the place of the API server, with reconcilers in that of the operator.
type fakeCluster struct {
	t *testing.T
	// api is what kubectl and the operator use. It hides the optional interfaces of the file store.
	api      meta.ResourceStore
	client   *client.Client
	operator *Reconcilers
	dir      string
	// away makes the broker's lists and deletions fail.
	away atomic.Bool
}

type brokerConnection struct {
	meta.ResourceStore
	away *atomic.Bool
}

func (b brokerConnection) List(ctx context.Context, kind meta.Kind) ([]meta.Object, string, error) {
	if b.away.Load() {
		return nil, "", meta.ErrUnavailable
	}
	return b.ResourceStore.List(ctx, kind)
}

func (b brokerConnection) Delete(ctx context.Context, kind meta.Kind, name, uid string) error {
	if b.away.Load() {
		return meta.ErrForbidden
	}
	return b.ResourceStore.Delete(ctx, kind, name, uid)
}

// quietRemote is an API server that was never rebuilt, and that hides no resource.
type quietRemote struct{ meta.ResourceStore }

func (quietRemote) EndWatchesAtGaps()                                          {}
func (quietRemote) Predates(meta.Object) bool                                  { return false }
func (quietRemote) Survivor(context.Context, meta.Object) (meta.Object, error) { return nil, nil }
func (quietRemote) ReportRefusedSchemas(func() bool) (stop func())             { return func() {} }
func (quietRemote) Close() error                                               { return nil }

func (r quietRemote) ListSeen(ctx context.Context, kind meta.Kind) ([]meta.Object, map[string]error, string, error) {
	objects, revision, err := r.List(ctx, kind)
	return objects, nil, revision, err
}

// soleLeases makes the only broker the controller, and counts it as live.
type soleLeases struct{}

func (soleLeases) Lead(ctx context.Context, term func(context.Context)) error {
	term(ctx)
	return nil
}

func (soleLeases) Status(assignment.IncarnationID) assignment.LeaseStatus {
	return assignment.LeaseStatus{Live: true, Started: true, Renewed: time.Now()}
}

func (soleLeases) Changed() <-chan struct{}                            { return nil }
func (soleLeases) Publish(context.Context, assignment.Placement) error { return nil }

func newFakeCluster(t *testing.T) *fakeCluster {
	t.Parallel()
	files, err := filestore.Open(filestore.Options{Dir: t.TempDir(), Logger: obs.Discard(), NoNotify: true})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, files.Close()) })
	// Leases and Secrets are refused.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	t.Cleanup(server.Close)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	testutil.Must(t, os.WriteFile(kubeconfig, fmt.Appendf(nil,
		"{current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: %q}}]}", server.URL), 0o600))
	f := &fakeCluster{t: t, api: struct{ meta.ResourceStore }{files}, dir: t.TempDir()}
	f.client, err = client.Connect(client.Options{Kubeconfig: kubeconfig, Namespace: "kafka"})
	testutil.Must(t, err)
	f.startOperator()
	t.Cleanup(f.stopOperator)
	return f
}

func (f *fakeCluster) startOperator() {
	f.operator = NewReconcilers(f.api, config.DefaultBroker(), obs.Discard(), kube.ReconcilerHooks{})
	testutil.Must(f.t, f.operator.Start(f.t.Context()))
}

func (f *fakeCluster) stopOperator() { testutil.Must(f.t, f.operator.Shutdown(context.Background())) }

func (f *fakeCluster) newBroker(overrides ...string) *Server {
	cfg, _, err := config.LoadBroker(nil, nil, append([]string{"listeners=PLAINTEXT://127.0.0.1:0", "http.address=", "log.dirs=" + f.dir,
		"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=1"}, overrides...))
	testutil.Must(f.t, err)
	api := lease.API{Client: f.client, Config: cfg, Logger: obs.Discard()}
	s := New(Options{Config: cfg, Logger: obs.Discard(), LogLevel: new(slog.LevelVar), Kubernetes: api})
	s.mode.(*clusterMode).testStore, s.testLeases = quietRemote{storetest.Plain(brokerConnection{f.api, &f.away})}, soleLeases{}
	return s
}

func (f *fakeCluster) startBroker(overrides ...string) *configured {
	f.t.Helper()
	return f.start(f.newBroker(overrides...))
}

// startStandalone is kaas broker --standalone.
func (f *fakeCluster) startStandalone() *configured {
	f.t.Helper()
	return f.start(New(Options{Config: f.newBroker().config, Logger: obs.Discard(), LogLevel: new(slog.LevelVar), ForceStandalone: true}))
}

func (f *fakeCluster) start(s *Server) *configured {
	f.t.Helper()
	c := &configured{Server: s, t: f.t}
	testutil.Must(f.t, c.Start(f.t.Context()))
	var err error
	c.client, err = kgo.NewClient(kgo.SeedBrokers(c.Addr("PLAINTEXT").String()))
	testutil.Must(f.t, err)
	f.t.Cleanup(c.end)
	return c
}

// delete is kubectl delete.
func (f *fakeCluster) delete(topic string) {
	f.t.Helper()
	testutil.Must(f.t, f.api.Delete(f.t.Context(), meta.KindTopic, meta.TopicResourceName(topic), ""))
}

// apply creates a topic that keeps its records.
func (f *fakeCluster) apply(name string) {
	f.t.Helper()
	topic := meta.NewKafkaTopic(name)
	topic.Spec.Config = map[string]any{"retention.ms": "-1"}
	_, err := f.api.Create(f.t.Context(), topic)
	testutil.Must(f.t, err)
}

func (f *fakeCluster) awaitResource(topic string, id meta.UUID) {
	f.t.Helper()
	testutil.Await(f.t, "the resource has the id", func() bool {
		object, err := f.api.Get(f.t.Context(), meta.KindTopic, meta.TopicResourceName(topic))
		return err == nil && object.(*meta.KafkaTopic).Status.TopicID == id
	})
}

func (c *configured) awaitTrash(id meta.UUID) {
	c.t.Helper()
	testutil.Await(c.t, "the trash lists the topic", func() bool {
		out, err := c.listTrash()
		return err == nil && strings.Contains(out, id.String())
	})
}

func (c *configured) mustHaveCommitted(topic string, want int64) {
	c.t.Helper()
	if got := c.committed(topic); got != want {
		c.t.Errorf("the committed offset of %s is %d, want %d", topic, got, want)
	}
}

func TestClusterDestroysRecordsOnlyOnDeleteTopics(t *testing.T) {
	f := newFakeCluster(t)
	c := f.startBroker()
	c.fill("deleted", 1, keptForEver)
	refused := c.fill("refused", 1, keptForEver)
	_, err := kadm.NewClient(c.client).DeleteTopic(t.Context(), "deleted")
	testutil.Must(t, err)
	testutil.Await(t, "the records are gone", func() bool { return c.directoriesOf("deleted") == 0 })

	f.away.Store(true)
	if _, err := kadm.NewClient(c.client).DeleteTopic(t.Context(), "refused"); !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		t.Fatalf("a deletion that the API server forbids: %v", err)
	}
	f.delete("refused")
	c.awaitTrash(refused)
	if list, err := c.listTrash(); err != nil || strings.Contains(list, "deleted") || c.directoriesOf("refused") != 1 {
		t.Errorf("%d directories, and the trash has %q, %v", c.directoriesOf("refused"), list, err)
	}
}

func TestClusterRestoresFromTheTrash(t *testing.T) {
	f := newFakeCluster(t)
	c := f.startBroker()
	removed, replaced := c.fill("removed", 3, keptForEver), c.fill("replaced", 2, keptForEver)
	c.commit("removed", 2)
	c.commit("replaced", 1)
	c.end()

	f.delete("removed")
	f.delete("replaced")
	f.apply("replaced")
	c = f.startBroker()
	c.awaitTrash(removed)
	c.awaitTrash(replaced)
	testutil.Await(t, "the new topic is served", func() bool { return c.images.Load().Topic("replaced") != nil })
	successor := c.images.Load().Topic("replaced").ID
	c.mustHaveCommitted("replaced", -1)

	restored := make(chan error)
	go func() { restored <- c.askTrash(trash.Restore, "removed") }()
	testutil.Must(t, errors.Join(c.askTrash(trash.Replace, "replaced"), <-restored))
	c.awaitTopic("removed", removed, 3)
	c.awaitTopic("replaced", replaced, 2)
	c.mustHaveCommitted("removed", 2)
	c.mustHaveCommitted("replaced", 1)
	c.awaitTrash(successor)
}

func TestClusterKeepsInternalAndProtectedTopics(t *testing.T) {
	f := newFakeCluster(t)
	c := f.startBroker("delete.topic.enable=false")
	id := c.fill("orders", 3, keptForEver)
	c.commit("orders", 2)
	offsetsID := c.images.Load().Topic(meta.ConsumerOffsetsTopic).ID
	f.delete("orders")
	f.delete(meta.ConsumerOffsetsTopic)
	f.awaitResource(meta.ConsumerOffsetsTopic, offsetsID)
	c.end()

	c = f.startBroker("delete.topic.enable=false")
	c.awaitTopic("orders", id, 3)
	f.apply("orders")
	f.awaitResource("orders", id)
	c.awaitTopic("orders", id, 3)
	c.mustHaveCommitted("orders", 2)
}

func TestClusterRestartsFromItsCacheWithoutCleaning(t *testing.T) {
	f := newFakeCluster(t)
	c := f.startBroker()
	id := c.fill("orders", 3, nil) // older than the default retention
	c.fill("expired", 1, nil)
	c.commit("orders", 2)
	if code := c.alter(kmsg.ConfigResourceTypeBroker, "", "log.cleaner.threads", "3"); code != 0 || c.config.CurrentCleaner().Threads != 3 {
		t.Fatalf("error code %d, %d threads", code, c.config.CurrentCleaner().Threads)
	}
	if code := c.alter(kmsg.ConfigResourceTypeGroupConfig, "readers", "consumer.session.timeout.ms", "50000"); code != 0 {
		t.Fatalf("error code %d", code)
	}
	c.end()

	// The retention is raised, and not even the operator has seen that.
	f.stopOperator()
	_, err := f.api.Patch(t.Context(), meta.KindTopic, "orders", []byte(`{"spec":{"config":{"retention.ms":-1}}}`))
	testutil.Must(t, err)
	f.away.Store(true)
	c = f.startBroker(eagerRetention...)
	c.mustHaveCommitted("orders", 2)
	if ready, why := c.health.State(); !ready || c.store.CleanerConfig().Threads != 3 || c.images.Load().GroupConfigs()["readers"] == nil {
		t.Errorf("ready: %v (%s), cleaner: %+v, group configs: %v", ready, why, c.store.CleanerConfig(), c.images.Load().GroupConfigs())
	}
	f.away.Store(false)
	testutil.Await(t, "retention has resumed", func() bool { return c.store.Get("expired", 0).LogStartOffset() == 1 })
	f.startOperator()
	c.awaitRetention()
	c.awaitTopic("orders", id, 3)
}

func TestClusterPausesCleanupWithoutItsBrokerConfig(t *testing.T) {
	f := newFakeCluster(t)
	c := f.startBroker(eagerRetention...)
	if code := c.alter(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "-1"); code != 0 {
		t.Fatalf("error code %d", code)
	}
	c.fill("orders", 3, nil)
	testutil.Must(t, f.api.Delete(t.Context(), meta.KindBrokerConfig, "all-brokers", ""))
	testutil.Await(t, "cleanup is paused", func() bool { return c.cleanupIsPaused() })
	_, err := f.api.Create(t.Context(), meta.NewKafkaBrokerConfig(nil))
	testutil.Must(t, err)
	testutil.Await(t, "the defaults apply", func() bool { return c.store.Get("orders", 0).LogStartOffset() == 3 })
}

func (c *configured) cleanupIsPaused() bool {
	var metrics strings.Builder
	c.registry.Write(&metrics)
	return strings.Contains(metrics.String(), "\nkaas_topics_cleanup_paused 1\n")
}

func TestTrashPassesBetweenTheModes(t *testing.T) {
	f := newFakeCluster(t)
	c := startIn(t, f.dir)
	id := c.fill("orders", 3, keptForEver)
	c.commit("orders", 2)
	c.moveToTrash("orders")
	c.end()

	c = f.startBroker()
	testutil.Must(t, c.askTrash(trash.Restore, "orders"))
	c.awaitTopic("orders", id, 3)
	c.mustHaveCommitted("orders", 2)
	c.commit("orders", 3)
	f.delete("orders")
	testutil.Await(t, "the offset is in the trash", func() bool {
		removal := c.broker.Cluster.Log.Current().Topics[id].Removal
		return removal != nil && len(removal.Undropped) == 0
	})
	c.end()

	c = f.startStandalone()
	testutil.Must(t, c.askTrash(trash.Restore, "orders"))
	c.awaitTopic("orders", id, 3)
	c.mustHaveCommitted("orders", 3)
}

func TestStandaloneDirectoryInClusterMode(t *testing.T) {
	f := newFakeCluster(t)
	c := startIn(t, f.dir)
	id := c.fill("orders", 3, keptForEver)
	c.commit("orders", 2)
	if code := c.alter(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "-1"); code != 0 {
		t.Fatalf("error code %d", code)
	}
	c.end()

	// Without an API server the broker waits, and --standalone still works afterwards.
	f.away.Store(true)
	waiting := f.newBroker()
	ctx, cancel := context.WithCancel(t.Context())
	started := make(chan error)
	go func() { started <- waiting.Start(ctx) }()
	testutil.Await(t, "the reason is given", func() bool {
		_, why := waiting.health.State()
		return strings.Contains(why, meta.ErrUnavailable.Error()) && strings.Contains(why, "--standalone")
	})
	cancel()
	if err := <-started; !errors.Is(err, context.Canceled) {
		t.Fatalf("the start ended with %v", err)
	}
	c = f.startStandalone()
	c.awaitTopic("orders", id, 3)
	c.end()

	f.away.Store(false)
	c = f.startBroker()
	if ready, why := c.health.State(); ready || !strings.Contains(why, "apply their manifests") {
		t.Errorf("ready: %v (%s)", ready, why)
	}
	f.apply("orders")
	c.awaitTopic("orders", id, 3)
	testutil.Await(t, "the offsets topic is served", func() bool { return c.images.Load().Topic(meta.ConsumerOffsetsTopic) != nil })
	c.mustHaveCommitted("orders", 2)
	testutil.Await(t, "the broker is ready", func() bool { ready, _ := c.health.State(); return ready })
	if !c.cleanupIsPaused() {
		t.Error("cleanup runs without the broker configuration that the directory had")
	}
	c.end()

	if err := newServer(c.config).Start(t.Context()); err == nil || !strings.Contains(err.Error(), "used in cluster mode") {
		t.Errorf("a standalone start ended with %v", err)
	}
}
