// Package lease is a cluster's membership in Kubernetes. Each broker renews a Lease that names
// its incarnation and carries its addresses, watches the Leases of all brokers, and competes for the
// controller's Lease. The operator makes the status of the KafkaCluster from the same Leases.
//
// Leases only say when to fail over. The fence on the volume keeps the data safe if they are wrong,
// and a broker that cannot renew its Lease goes on serving until it is fenced.
package lease

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/kube/client"
	"kaas/meta/config"
	"kaas/meta/lineage"
	"kaas/obs"
)

// brokerFenceAge is how long a broker renews its Leases after its last good read of the fence.
//
// A broker that is cut from the volume then loses its partitions like one that has crashed.
const brokerFenceAge = 3 * time.Second

// brokerStallAge is how long after its last write to the volume a broker sets Broker.Stalled.
const brokerStallAge = 6 * time.Second

const (
	// ClusterLabel marks the Leases of the brokers and of the controller. Its value is the name of the KafkaCluster.
	ClusterLabel = "kaas.io/broker-of"
	// brokerAnnotation holds a Broker as JSON.
	brokerAnnotation = "kaas.io/broker"
)

// Resource is the API resource of Leases.
var Resource = schema.GroupVersionResource{Group: "coordination.k8s.io", Version: "v1", Resource: "leases"}

// Broker is what a broker says about itself.
type Broker struct {
	ID        int32      `json:"id"`
	ClusterID string     `json:"clusterId"`
	Host      string     `json:"host"`
	Version   string     `json:"version"`
	Listeners []Listener `json:"listeners"`

	Incarnation assignment.IncarnationID `json:"incarnation,omitempty"`
	// Starting is set until the listeners are open.
	Starting bool `json:"starting,omitempty"`
	// Unused is set while the volume has no topics but internal ones.
	Unused bool `json:"unused,omitempty"`
	// Process lets a later process on the same machine see that this one has ended.
	Process    string                   `json:"process,omitempty"`
	Activities []Activity               `json:"activities,omitempty"`
	Backup     *assignment.BackupStatus `json:"backup,omitempty"`
	// Marks say how far this process has got on each volume.
	Marks map[string]lineage.Mark `json:"marks,omitempty"`
	// ResourceBytes is the broker's memory for resources. The operator refuses partitions beyond it.
	ResourceBytes int64 `json:"resourceBytes,omitempty"`
	// Stalled is set while the broker's writes to the volume hang.
	Stalled bool    `json:"stalled,omitempty"`
	Roster  *Roster `json:"roster,omitempty"`
}

// Listener is the advertised address of one listener.
type Listener struct {
	Name     string `json:"name"`
	Protocol string `json:"protocol"`
	Address  string `json:"address"`
}

// Lease renews this broker's Lease and watches the others until Stop.
type Lease struct {
	options            assignment.LeaseOptions
	client             *client.Client
	api                func() (*rest.RESTClient, error)
	host               string
	session, heartbeat time.Duration
	history            *history
	activities         activities
	started            chan struct{}
	markStarted        func()
	cancel             context.CancelFunc
	running            sync.WaitGroup
	// otherVolumeWarnings belongs to the watch.
	otherVolumeWarnings obs.Limited
}

// Start begins to renew the Lease and returns without waiting for the API server.
func Start(client *client.Client, o assignment.LeaseOptions) *Lease {
	host, err := os.Hostname()
	if err != nil {
		o.Logger.Warn("cannot read the host name for the broker's Lease", "error", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &Lease{options: o, host: cmp.Or(host, "localhost"), started: make(chan struct{}), cancel: cancel}
	l.client = client
	l.api = leaseAPI(client)
	l.markStarted = sync.OnceFunc(func() { close(l.started) })
	l.session, l.heartbeat = timing(o.Config)
	if l.session.Milliseconds() != int64(o.Config.BrokerSessionTimeoutMs) || l.heartbeat.Milliseconds() != int64(o.Config.BrokerHeartbeatIntervalMs) {
		o.Logger.Warn("broker.session.timeout.ms must be whole seconds and at least four times broker.heartbeat.interval.ms; using the nearest values that are",
			"sessionTimeoutMs", l.session.Milliseconds(), "heartbeatIntervalMs", l.heartbeat.Milliseconds())
	}
	l.otherVolumeWarnings.Every = time.Minute
	l.history = newHistory(o.Incarnation, l.session)
	l.history.written = o.VolumeWritten
	l.running.Go(func() { l.renew(ctx) })
	l.running.Go(func() { l.watch(ctx) })
	return l
}

// timing adjusts the keys instead of refusing them, since a standalone broker accepts any value.
func timing(cfg *config.Broker) (session, heartbeat time.Duration) {
	session = clock.FromMillis(cfg.BrokerSessionTimeoutMs)
	session = max((session + time.Second - 1).Truncate(time.Second), limits.BrokerMinSession)
	heartbeat = clock.FromMillis(cfg.BrokerHeartbeatIntervalMs)
	return session, min(max(heartbeat, limits.BrokerMinHeartbeat), session/4)
}

// MarkStarted says that the listeners are open, so that the broker may be given partitions.
func (l *Lease) MarkStarted() { l.markStarted() }

// Stop releases the Lease, so that the KafkaCluster stops showing the broker as live at once.
func (l *Lease) Stop() {
	l.cancel()
	l.running.Wait()
}

func describe(o assignment.LeaseOptions, host string, started bool) Broker {
	b := Broker{ID: o.Config.NodeID, ClusterID: o.ClusterID, Host: cmp.Or(os.Getenv("MY_POD_NAME"), host), Version: o.Version}
	b.Incarnation, b.Starting = o.Incarnation, !started
	b.ResourceBytes = o.ResourceBytes
	if !started {
		return b
	}
	for _, l := range o.Config.Listeners {
		// Without an advertised address, any address that reaches the listener works.
		listenHost, listenPort := host, int(l.Port)
		if bound, ok := o.Addr(l.Name).(*net.TCPAddr); ok {
			listenPort = bound.Port
			if len(bound.IP) > 0 && !bound.IP.IsUnspecified() {
				listenHost = bound.IP.String()
			}
		}
		address := net.JoinHostPort(cmp.Or(l.AdvertisedHost, listenHost), strconv.Itoa(cmp.Or(int(l.AdvertisedPort), listenPort)))
		b.Listeners = append(b.Listeners, Listener{Name: l.Name, Protocol: l.Protocol, Address: address})
	}
	return b
}

// renew runs until ctx ends, and then releases the Lease.
func (l *Lease) renew(ctx context.Context) {
	logger := l.options.Logger.With("lease", l.name())
	process, mark, err := markProcess()
	if err == nil {
		defer mark.Close()
	} else {
		logger.Info("on a network volume, a restart after a crash will wait until this broker's Lease has expired", "error", err)
	}
	broker, started := describe(l.options, l.host, false), l.started
	apply := func(ctx context.Context, timeout time.Duration, holder string) error {
		broker.Process, broker.Activities = process, l.activities.recent(time.Now(), holder == "")
		broker.Unused = l.options.Unused != nil && l.options.Unused()
		broker.Stalled = l.history.writeAge(time.Now()) > brokerStallAge
		if l.options.Assignment != nil {
			broker.Roster = rosterOf(l.options.Assignment(), broker.ID)
		}
		if l.options.Marks != nil {
			broker.Marks = l.options.Marks()
		}
		if l.options.Backup != nil {
			broker.Backup = l.options.Backup()
		}
		return l.applyBroker(ctx, timeout, broker, holder)
	}
	ticker := time.NewTicker(l.heartbeat)
	defer ticker.Stop()
	verified := l.options.WrongVolume == nil
	for failing := false; ctx.Err() == nil; {
		err := l.checkVolume()
		if err == nil && !verified {
			if err = l.verifyVolumes(ctx); errors.Is(err, lineage.ErrWrongVolume) {
				l.options.WrongVolume(err)
				return
			}
			verified = err == nil
		}
		if err == nil {
			// A request that hangs must leave time for another within the session.
			err = apply(ctx, l.session/2, broker.Host)
		}
		switch {
		case err != nil && !failing && ctx.Err() == nil:
			logger.Warn("cannot renew the broker's Lease; if other brokers can renew theirs, they take over its partitions", "error", err)
		case err == nil && failing:
			logger.Info("the broker's Lease is renewed again")
		}
		failing = err != nil
		select {
		case <-ticker.C:
		case <-started:
			broker, started = describe(l.options, l.host, true), nil
		case <-ctx.Done():
		}
	}
	if !verified {
		return
	}
	if err := apply(context.WithoutCancel(ctx), brokerLeaseReleaseTimeout, ""); err != nil {
		logger.Info("cannot release the broker's Lease; it will expire", "error", err)
	}
}

// checkVolume fails while the broker is cut from the volume.
func (l *Lease) checkVolume() error {
	if l.options.FenceRead != nil && time.Since(l.options.FenceRead()) > brokerFenceAge {
		return fmt.Errorf("the fence on the volume has not been read for %v", brokerFenceAge)
	}
	return nil
}

func (l *Lease) name() string {
	return fmt.Sprintf("%s-broker-%d", l.options.Config.KubernetesCluster(), l.options.Config.NodeID)
}

func (l *Lease) applyBroker(ctx context.Context, timeout time.Duration, broker Broker, holder string) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	now := time.Now()
	l.history.sending(now)
	lease := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{
		"holderIdentity":       holder,
		"leaseDurationSeconds": int64(l.session / time.Second),
		"renewTime":            now.UTC().Format(metav1.RFC3339Micro),
	}}}
	lease.SetName(l.name())
	lease.SetLabels(map[string]string{ClusterLabel: l.options.Config.KubernetesCluster()})
	return l.apply(ctx, lease, brokerAnnotation, broker)
}

// apply creates or updates a Lease with value as an annotation, in one request. Unlike a POST, a
// server-side apply names the object in its URL, so RBAC can restrict it to some names.
func (l *Lease) apply(ctx context.Context, lease *unstructured.Unstructured, annotation string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	lease.SetGroupVersionKind(Resource.GroupVersion().WithKind("Lease"))
	lease.SetAnnotations(map[string]string{annotation: string(text)})
	body, err := lease.MarshalJSON()
	if err != nil {
		return err
	}
	api, err := l.api()
	if err != nil {
		return err
	}
	request := api.Patch(types.ApplyPatchType).Name(lease.GetName()).Body(body)
	request.Param("fieldManager", "kaas-broker").Param("force", "true")
	return l.onLeases(request).Do(ctx).Error()
}

// leaseAPI leaves an error to the renewals and the watch, which log it.
func leaseAPI(connection *client.Client) func() (*rest.RESTClient, error) {
	return sync.OnceValues(func() (*rest.RESTClient, error) { return client.NewLeaseAPI(connection) })
}

func (l *Lease) onLeases(request *rest.Request) *rest.Request {
	return request.Namespace(l.client.Namespace).Resource(Resource.Resource)
}

// Record is the content of a broker's Lease.
type Record struct {
	Broker Broker
	// Renewed is the time of the last renewal by the broker's clock.
	Renewed time.Time
	// Duration is zero if the broker has released the Lease.
	Duration time.Duration
}

// Parse reads a broker's Lease.
func Parse(object *unstructured.Unstructured) (Record, error) {
	var lease coordinationv1.Lease
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &lease); err != nil {
		return Record{}, err
	}
	return parse(&lease)
}

func parse(lease *coordinationv1.Lease) (Record, error) {
	var r Record
	if err := json.Unmarshal([]byte(lease.Annotations[brokerAnnotation]), &r.Broker); err != nil {
		return Record{}, fmt.Errorf("annotation %s: %w", brokerAnnotation, err)
	}
	if lease.Spec.RenewTime == nil {
		return Record{}, errors.New("spec.renewTime is missing")
	}
	r.Renewed = lease.Spec.RenewTime.UTC()
	_, r.Duration = holding(lease.Spec)
	return r, nil
}

// holding returns the holder of a Lease and its duration, which is zero without a holder.
func holding(spec coordinationv1.LeaseSpec) (holder string, duration time.Duration) {
	if spec.HolderIdentity != nil {
		holder = *spec.HolderIdentity
	}
	if holder != "" && spec.LeaseDurationSeconds != nil {
		duration = time.Duration(*spec.LeaseDurationSeconds) * time.Second
	}
	return holder, duration
}
