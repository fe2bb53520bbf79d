package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"sync/atomic"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/dynamic"

	"kaas/cluster/lease"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/kube"
	"kaas/kube/apistore"
	"kaas/kube/client"
	"kaas/kube/prefixes"
	"kaas/kube/userkeys"
	"kaas/meta/config"
	"kaas/obs"
	"kaas/server"
	"kaas/server/profiling"
)

// Options configure an Operator. All fields are required.
type Options struct {
	Client  *client.Client
	Config  *config.Broker
	Logger  *slog.Logger
	Version string
}

// Operator is one candidate for the leadership of a cluster.
type Operator struct {
	client   *client.Client
	config   *config.Broker
	logger   *slog.Logger
	version  string
	identity string
	health   *obs.Health
	registry *obs.Registry
	checker  *checker
	prefixes *prefixes.Rule

	leading atomic.Bool
	// events is set while the reconcilers run.
	events atomic.Pointer[eventSource]
}

// New returns an operator that does nothing until Run.
func New(o Options) (*Operator, error) {
	rule, err := prefixes.New(o.Config, o.Client.Namespace)
	if err != nil {
		return nil, err
	}
	host, err := os.Hostname()
	if err != nil {
		return nil, fmt.Errorf("cannot read the host name: %w", err)
	}
	op := &Operator{
		config: o.Config, logger: o.Logger, version: o.Version, identity: host + "_" + rand.String(10),
		health: &obs.Health{}, registry: obs.NewRegistry(), prefixes: rule,
	}
	if op.checker, err = newChecker(o.Client, o.Config, op.health, o.Logger); err != nil {
		return nil, err
	}
	op.client = wrapClient(o.Client, op.checker.watchResponses)
	o.Client.RegisterMetrics(op.registry)
	op.registry.Collect(op.collect)
	return op, nil
}

// Health is the state that /readyz shows. It may be called at any time.
func (o *Operator) Health() *obs.Health { return o.health }

// Run takes part in the election until ctx ends, and then releases the Lease. Failures of the API
// server are retried and never end it. It must be called at most once.
func (o *Operator) Run(ctx context.Context) error {
	monitoring, err := server.StartMonitoring(ctx, server.MonitoringOptions{
		Component: "operator", Config: o.config, Health: o.health, Registry: o.registry, Logger: o.logger, Version: o.version,
		Profiler: profiling.Start, KubernetesCertificates: o.client.Certificates(),
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var checking sync.WaitGroup
	checking.Go(func() { o.checker.run(ctx) })

	// An operator that cannot work does not take the Lease away from one that can.
	if o.checker.awaitFirstPass(ctx) {
		o.logger.Info("ready", "namespace", o.client.Namespace, "cluster", o.config.KubernetesCluster(), "identity", o.identity, "version", o.version)
		err = o.campaign(ctx)
	}
	cancel()
	checking.Wait()
	stopCtx, cancelStop := context.WithTimeout(context.WithoutCancel(ctx), limits.StopStepTimeout)
	defer cancelStop()
	return errors.Join(err, monitoring.Shutdown(stopCtx))
}

func (o *Operator) campaign(ctx context.Context) error {
	leases, err := client.NewLeases(o.client)
	if err != nil {
		return err
	}
	lease := metav1.ObjectMeta{Namespace: o.client.Namespace, Name: leaseName(o.config)}
	(&elector{leases: leases, lease: lease, identity: o.identity, logger: o.logger}).run(ctx, o.lead)
	return nil
}

// lead runs one term and returns when it has ended and all of its work has stopped.
func (o *Operator) lead(ctx context.Context, fence func(http.RoundTripper) http.RoundTripper) {
	client := wrapClient(o.client, fence)
	o.leading.Store(true)
	defer o.leading.Store(false)
	writer := startEventWriter(ctx, client, o.identity, o.registry, o.logger)
	defer writer.stop()
	var cluster sync.WaitGroup
	defer cluster.Wait()
	topicReports := make(chan topicVolumes, 1)
	cluster.Go(func() { runClusterController(ctx, client, o.config, topicReports, writer.add, o.logger) })

	backoff := clock.Backoff{First: operatorRetry, Max: operatorMaxRetry}
	for {
		err := o.reconcile(ctx, client, topicReports, writer)
		if ctx.Err() != nil {
			return
		}
		wait := backoff.Next()
		o.logger.Warn("cannot start the reconcilers; retrying", "retryIn", wait, "error", err)
		clock.Sleep(ctx, wait)
	}
}

// reconcile runs the reconcilers until ctx ends. It returns early only if they cannot start.
func (o *Operator) reconcile(ctx context.Context, client *client.Client, topicReports <-chan topicVolumes, writer *eventWriter) (err error) {
	store, err := apistore.Open(apistore.Options{Client: client, Config: o.config, Logger: o.logger})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()

	// Events start first, so that they see what the reconcilers' first pass changes.
	events, err := startEventSource(ctx, store, store.Locate, writer.add, o.logger)
	if err != nil {
		return err
	}
	defer events.stop()
	refused := store.Refused()
	if refused != nil {
		defer func() { err = errors.Join(err, refused.Close()) }()
		defer reportRefusals(refused, events, o.logger)()
	}
	o.events.Store(events)
	defer o.events.Store(nil)

	memory := &brokerMemory{
		leases:  client.Dynamic.Resource(lease.Resource).Namespace(client.Namespace),
		cluster: o.config.KubernetesCluster(), logger: o.logger,
	}
	names := &reservedNames{Store: store, prefixes: o.prefixes}
	reconcilers := server.NewReconcilers(names, o.config, o.logger, kube.ReconcilerHooks{
		Reserved:         names.check,
		BrokerShareBytes: func() int64 { return memory.shareBytes(ctx) },
	})
	reconcilers.AllBrokers = true
	keeper := userkeys.NewKeeper(userkeys.Options{
		Client: client, ClusterName: o.config.KubernetesClusterName, Namespaces: o.config.KubernetesWatchNamespaces, Logger: o.logger,
	})
	reconcilers.Passwords = keepKeysOfHidden(ctx, keeper, o.logger, store, refused)
	if err := reconcilers.Start(ctx); err != nil {
		return err
	}
	o.logger.Info("reconciling")
	showPlacement(ctx, store, topicReports, o.logger)
	if err := reconcilers.Shutdown(context.WithoutCancel(ctx)); err != nil {
		o.logger.Warn("a reconciler did not stop in time; it can no longer write", "error", err)
	}
	return nil
}

func (o *Operator) collect(add obs.Add) {
	leader := 0.0
	if o.leading.Load() {
		leader = 1
	}
	add("kaas_operator_leader", leader)
	if events := o.events.Load(); events != nil {
		events.collect(add)
	}
}

// roundTripper makes a function an http.RoundTripper.
type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// wrapClient returns a client that shares the connections and the request counts of base.
func wrapClient(base *client.Client, wrap func(http.RoundTripper) http.RoundTripper) *client.Client {
	httpClient := *base.HTTP
	httpClient.Transport = wrap(httpClient.Transport)
	dynamicClient, err := dynamic.NewForConfigAndClient(base.Config, &httpClient)
	if err != nil {
		panic(fmt.Sprintf("BUG: the configuration of a connected client is invalid: %v", err))
	}
	return &client.Client{Config: base.Config, HTTP: &httpClient, Dynamic: dynamicClient, Namespace: base.Namespace}
}
