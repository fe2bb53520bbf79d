package kube

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"kaas/kube/rules"
	"kaas/meta"
)

// BrokerConfigOptions wires a BrokerConfigReconciler.
type BrokerConfigOptions struct {
	Store  meta.ResourceStore
	Logger *slog.Logger
	NodeID int32
	// AllBrokers also gives a status to the resources for other brokers than NodeID. The operator
	// sets it, because brokers in Kubernetes write no status.
	AllBrokers bool
	Facts      rules.Facts
	// Apply puts both layers in force; it is called before StartBrokerConfig returns
	// and after each change, never concurrently.
	Apply func(cluster, broker map[string]string)
}

// BrokerConfigReconciler puts KafkaBrokerConfig resources in force. Resources for
// other brokers are left alone, unless AllBrokers is set.
type BrokerConfigReconciler struct {
	options BrokerConfigOptions
	*follower
	configResources[*meta.KafkaBrokerConfig]

	// applied is what Apply was told last.
	applied [2]map[string]string
	started bool
}

// StartBrokerConfig returns when what is in force has been applied once.
func StartBrokerConfig(ctx context.Context, o BrokerConfigOptions) (*BrokerConfigReconciler, error) {
	r := &BrokerConfigReconciler{options: o, configResources: newConfigResources[*meta.KafkaBrokerConfig](o.Store, o.Logger, o.Facts)}
	var err error
	r.follower, err = startFollower(ctx, o.Store, o.Logger, meta.KindBrokerConfig, r)
	return r, err
}

// reconcile decides what is in force, applies it and then says so in status: who
// reads the status finds it done.
func (r *BrokerConfigReconciler) reconcile(ctx context.Context) (again bool) {
	r.again = false
	all := make([]meta.Object, 0, len(r.objects))
	for _, name := range slices.Sorted(maps.Keys(r.objects)) {
		all = append(all, r.objects[name])
	}
	r.forgetAccepted()
	var layers [2]map[string]string
	statuses := make(map[string]meta.ConfigStatus)
	for i, id := range r.brokerIDs() {
		holder := meta.BrokerConfigFor(all, id)
		for _, object := range all {
			if c := object.(*meta.KafkaBrokerConfig); c.For(id) {
				statuses[c.Metadata.Name] = r.desired(c, holder)
			}
		}
		if holder != nil && i < len(layers) {
			layers[i] = statuses[holder.Metadata.Name].Config
		}
	}
	if !r.started || !maps.Equal(layers[0], r.applied[0]) || !maps.Equal(layers[1], r.applied[1]) {
		r.options.Apply(layers[0], layers[1])
		r.applied, r.started = layers, true
	}
	r.write(ctx, statuses)
	return r.again
}

// brokerIDs returns nil for the cluster-wide default, then NodeID, then any other ids to reconcile.
func (r *BrokerConfigReconciler) brokerIDs() []*int32 {
	ids := []*int32{nil, &r.options.NodeID}
	if r.options.AllBrokers {
		for _, c := range r.objects {
			if !slices.ContainsFunc(ids, c.For) {
				ids = append(ids, c.Spec.BrokerID)
			}
		}
	}
	return ids
}
