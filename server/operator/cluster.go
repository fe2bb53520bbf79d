package operator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"kaas/cluster/assignment"
	"kaas/cluster/lease"
	"kaas/internal/limits"
	"kaas/kube/apistore"
	"kaas/kube/client"
	"kaas/kube/crd"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

const (
	// clusterStatusDelay is how long the operator collects changes of Leases before it updates the KafkaCluster.
	clusterStatusDelay = 100 * time.Millisecond
	// clusterConfirmInterval is how often the operator writes a KafkaCluster's status that has not changed.
	clusterConfirmInterval = 30 * time.Second
)

var clusterResource = apistore.Resource(meta.KindTopic).GroupVersion().WithResource(crd.Plural(crd.KindCluster))

// clusterController creates the KafkaCluster and makes its status follow the brokers' Leases.
// Its queue has one key, the cluster's name.
type clusterController struct {
	config   *config.Broker
	clusters dynamic.ResourceInterface
	logger   *slog.Logger
	queue    workqueue.TypedRateLimitingInterface[string]

	clusterCache, leaseCache, placementCache cache.Store
	// topicReports holds the newest report on topics that showPlacement has not taken yet.
	topicReports chan topicVolumes
	// placement is the controller's report as of the resource version placementVersion, or nil.
	placement        *assignment.Placement
	placementVersion string
	liveness         liveness
	failures         obs.Limited
	// confirmed is when this controller last wrote the status.
	confirmed time.Time
	// report writes an Event, and reported has the names of those whose activity is still in a Lease.
	report   func(notice)
	reported map[string]bool
}

// runClusterController returns when ctx has ended.
func runClusterController(ctx context.Context, client *client.Client, cfg *config.Broker, topicReports chan topicVolumes, report func(notice), logger *slog.Logger) {
	name := cfg.KubernetesCluster()
	c := &clusterController{
		config: cfg, logger: logger, topicReports: topicReports, report: report, failures: obs.Limited{Every: time.Minute},
		clusters: client.Dynamic.Resource(clusterResource).Namespace(client.Namespace),
		queue:    workqueue.NewTypedRateLimitingQueue(workqueue.NewTypedItemExponentialFailureRateLimiter[string](operatorRetry, operatorMaxRetry)),
	}
	var clusters, leases, placement cache.Controller
	c.clusterCache, clusters = c.newInformer(c.clusters, func(o *metav1.ListOptions) { o.FieldSelector = "metadata.name=" + name })
	c.leaseCache, leases = c.newInformer(client.Dynamic.Resource(lease.Resource).Namespace(client.Namespace),
		func(o *metav1.ListOptions) { o.LabelSelector = lease.ClusterLabel + "=" + name })
	c.placementCache, placement = c.newInformer(client.Dynamic.Resource(lease.Resource).Namespace(client.Namespace),
		func(o *metav1.ListOptions) { o.FieldSelector = "metadata.name=" + lease.PlacementLeaseName(cfg) })

	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { clusters.RunWithContext(ctx) })
	running.Go(func() { leases.RunWithContext(ctx) })
	running.Go(func() { placement.RunWithContext(ctx) })
	context.AfterFunc(ctx, c.queue.ShutDown)
	if !cache.WaitForCacheSync(ctx.Done(), clusters.HasSynced, leases.HasSynced, placement.HasSynced) {
		return
	}
	c.queue.Add(name)
	for c.processNext(ctx) {
	}
}

func (c *clusterController) newInformer(resource dynamic.ResourceInterface, selectObjects func(*metav1.ListOptions)) (cache.Store, cache.Controller) {
	enqueue := func(any) { c.queue.AddAfter(c.config.KubernetesCluster(), clusterStatusDelay) }
	return cache.NewInformerWithOptions(cache.InformerOptions{
		ObjectType: &unstructured.Unstructured{},
		Handler:    cache.ResourceEventHandlerFuncs{AddFunc: enqueue, DeleteFunc: enqueue, UpdateFunc: func(_, now any) { enqueue(now) }},
		ListerWatcher: &cache.ListWatch{
			ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				selectObjects(&o)
				return resource.List(ctx, o)
			},
			WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
				selectObjects(&o)
				return resource.Watch(ctx, o)
			},
		},
	})
}

func (c *clusterController) processNext(ctx context.Context) bool {
	name, shutDown := c.queue.Get()
	if shutDown {
		return false
	}
	defer c.queue.Done(name)
	if err := c.reconcile(ctx, name); err == nil {
		c.queue.Forget(name)
	} else if ctx.Err() == nil {
		c.failures.Warn(c.logger, "cannot update the KafkaCluster; retrying", "resource", name, "error", err)
		c.queue.AddRateLimited(name)
	}
	return true
}

func (c *clusterController) reconcile(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, limits.OperatorRequestTimeout)
	defer cancel()
	now := time.Now()
	members := c.liveness.judge(c.records(), now)
	for _, m := range members {
		if m.liveFor > 0 {
			c.queue.AddAfter(name, m.liveFor) // a Lease expires without an event
		}
	}
	c.readPlacement()
	cluster, err := c.ensureCluster(ctx, name)
	if err != nil {
		return err
	}
	c.reportActivities(cluster, members)
	var current crd.KafkaCluster
	stored, err := cluster.MarshalJSON()
	if err == nil {
		err = json.Unmarshal(stored, &current)
	}
	if err != nil {
		return err
	}
	status := clusterStatus(members, &current.Status, cluster.GetGeneration(), now)
	addPlacement(&status, c.placement)
	addOutage(&status, &current.Status, members, c.placement, now)
	addBackup(&status, &current.Status, members, now)
	return c.writeStatus(ctx, name, current.Status, status, now)
}

// writeStatus writes a status that has changed or is due to be confirmed. It does not go by the stored time of
// the last confirmation, which the CRD of an earlier release drops.
func (c *clusterController) writeStatus(ctx context.Context, name string, stored, status crd.ClusterStatus, now time.Time) error {
	status.LastConfirmedTime = now.UTC().Truncate(time.Second)
	before, errBefore := json.Marshal(withoutProgress(stored))
	after, errAfter := json.Marshal(withoutProgress(status))
	whole, errWhole := json.Marshal(status)
	if err := errors.Join(errBefore, errAfter, errWhole); err != nil {
		return err
	}
	if !bytes.Equal(before, after) || now.Sub(c.confirmed) >= clusterConfirmInterval {
		patch := []byte(`[{"op":"add","path":"/status","value":` + string(whole) + `}]`)
		if _, err := c.clusters.Patch(ctx, name, types.JSONPatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
			return err
		}
		c.confirmed = now
	}
	c.queue.AddAfter(name, time.Until(c.confirmed.Add(clusterConfirmInterval)))
	return nil
}

// readPlacement keeps the last report while the Lease is missing or damaged.
func (c *clusterController) readPlacement() {
	for _, object := range c.placementCache.List() {
		held := object.(*unstructured.Unstructured)
		if held.GetResourceVersion() == c.placementVersion {
			return
		}
		c.placementVersion = held.GetResourceVersion()
		placement, err := lease.ParsePlacement(held)
		if err != nil {
			c.failures.Warn(c.logger, "ignoring a Lease that is not the controller's report", "lease", held.GetName(), "error", err)
			return
		}
		if c.placement == nil || !maps.EqualFunc(c.placement.Topics, placement.Topics, maps.Equal) {
			select {
			case <-c.topicReports:
			default:
			}
			c.topicReports <- placement.Topics
		}
		c.placement = placement
	}
}

// records returns the brokers' Leases by name.
func (c *clusterController) records() map[string]lease.Record {
	records := make(map[string]lease.Record)
	for _, object := range c.leaseCache.List() {
		held := object.(*unstructured.Unstructured)
		if held.GetName() == lease.ControllerLeaseName(c.config) {
			continue
		}
		if record, err := lease.Parse(held); err != nil {
			c.failures.Warn(c.logger, "ignoring a Lease that does not describe a broker", "lease", held.GetName(), "error", err)
		} else {
			records[held.GetName()] = record
		}
	}
	return records
}

func (c *clusterController) ensureCluster(ctx context.Context, name string) (*unstructured.Unstructured, error) {
	if cached := c.clusterCache.List(); len(cached) > 0 {
		return cached[0].(*unstructured.Unstructured), nil
	}
	cluster := &unstructured.Unstructured{Object: map[string]any{"apiVersion": meta.APIVersion, "kind": string(crd.KindCluster)}}
	cluster.SetName(name)
	if c.config.KubernetesClusterName != "" {
		cluster.SetLabels(map[string]string{"kaas.io/cluster": name})
	}
	created, err := c.clusters.Create(ctx, cluster, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return c.clusters.Get(ctx, name, metav1.GetOptions{})
	}
	return created, err
}
