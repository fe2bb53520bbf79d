package kube

import (
	"context"
	"log/slog"

	"kaas/auth"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/capacity"
	"kaas/meta/config"
)

// ReconcilerHooks connect the reconcilers to a broker in the same process. Each may be nil.
type ReconcilerHooks struct {
	// Capacity refuses the partitions for which the broker has no memory.
	Capacity *capacity.Ledger
	// BrokerShareBytes does that in the operator. It returns a broker's memory for resources.
	BrokerShareBytes func() int64
	// Reserved returns an error if the name of a topic or user may belong to a resource that the
	// store cannot show. The store's watches end when that changes.
	Reserved func(meta.Object) error
	// ExistingTopicID returns the id of the data on disk for a topic whose status has lost its id.
	ExistingTopicID func(topic string) (meta.UUID, bool)
	// ExistingPartitions returns how many partitions of that data are on disk, or 0 if that is not known.
	ExistingPartitions func(topic string, id meta.UUID) int32
	// PartitionsAccepted reports that the partitions of a topic from this index on are new. It is
	// called before the status lists them.
	PartitionsAccepted func(id meta.UUID, from int32)
	// BrokerConfigChanged is called after the configuration has received new dynamic values, and
	// before the status reports them.
	BrokerConfigChanged func()
	// CheckBrokerConfig refuses dynamic values of this broker with which its listeners cannot be served.
	CheckBrokerConfig func(values map[string]string) error
	// NamedConfigsChanged receives all group configs or all client metrics configs, before the
	// status reports them.
	NamedConfigsChanged func(meta.Kind, meta.NamedConfigs)
}

// Reconcilers starts the reconcilers of all kinds. They need neither a broker nor a log store, so
// the operator runs the same ones as a broker. Only one set may run on a resource store.
// Once they run, they keep the dynamic values of Config up to date.
type Reconcilers struct {
	Store  meta.ResourceStore
	Config *config.Broker
	Logger *slog.Logger
	Hooks  ReconcilerHooks
	// AllBrokers reconciles the KafkaBrokerConfigs of every broker id.
	AllBrokers bool
	// Passwords, if set, keeps the users' keys outside the resource store.
	Passwords UserPasswords
	// Keys, if set, gets them otherwise.
	Keys *SecretKeys
	// UserInForce, if set, returns a user that was parsed already, or nil. It only saves time.
	UserInForce func(name string) *auth.User
	// Started is given the function that stops each reconciler. The owner calls them, also after an error.
	Started func(kind meta.Kind, stop func())
}

// StartAll returns after the first pass over topics and configuration. Users are reconciled in the background.
func (r *Reconcilers) StartAll(ctx context.Context) error {
	if err := r.StartTopicsAndConfigs(ctx); err != nil {
		return err
	}
	if err := r.StartQuotas(ctx, func(meta.NamedConfigs) {}); err != nil {
		return err
	}
	r.StartUsers()
	return nil
}

// StartTopicsAndConfigs returns after their first pass.
func (r *Reconcilers) StartTopicsAndConfigs(ctx context.Context) error {
	if err := r.startTopics(ctx); err != nil {
		return err
	}
	if err := r.startBrokerConfig(ctx); err != nil {
		return err
	}
	if err := r.startNamedConfigs(ctx, meta.KindGroupConfig); err != nil {
		return err
	}
	return r.startNamedConfigs(ctx, meta.KindClientMetrics)
}

func (r *Reconcilers) facts() rules.Facts {
	return rules.Facts{Config: r.Config, Reserved: r.Hooks.Reserved}
}

func (r *Reconcilers) startTopics(ctx context.Context) error {
	reconciler, err := StartReconciler(ctx, ReconcilerOptions{
		Store: r.Store, Logger: r.Logger, Facts: r.facts(),
		Capacity: r.Hooks.Capacity, BrokerShareBytes: r.Hooks.BrokerShareBytes,
		ExistingTopicID: r.Hooks.ExistingTopicID, ExistingPartitions: r.Hooks.ExistingPartitions,
		Accepted: r.Hooks.PartitionsAccepted,
	})
	if err != nil {
		return err
	}
	r.Started(meta.KindTopic, reconciler.Close)
	return nil
}

func (r *Reconcilers) startBrokerConfig(ctx context.Context) error {
	facts := r.facts()
	facts.CheckValues = func(resource meta.Object, values map[string]string) error {
		if r.Hooks.CheckBrokerConfig == nil || rules.LayerOf(resource) != config.ForBroker {
			return nil
		}
		return r.Hooks.CheckBrokerConfig(values)
	}
	reconciler, err := StartBrokerConfig(ctx, BrokerConfigOptions{
		Store: r.Store, Logger: r.Logger, NodeID: r.Config.NodeID, AllBrokers: r.AllBrokers, Facts: facts,
		Apply: func(cluster, broker map[string]string) {
			if err := r.Config.SetDynamic(cluster, broker); err != nil {
				r.Logger.Warn("part of the dynamic broker configuration cannot be applied", slog.Any("error", err))
			}
			if r.Hooks.BrokerConfigChanged != nil {
				r.Hooks.BrokerConfigChanged()
			}
		},
	})
	if err != nil {
		return err
	}
	r.Started(meta.KindBrokerConfig, reconciler.Close)
	return nil
}

func (r *Reconcilers) startNamedConfigs(ctx context.Context, kind meta.Kind) error {
	return r.startConfigs(ctx, kind, func(configs meta.NamedConfigs) {
		if r.Hooks.NamedConfigsChanged != nil {
			r.Hooks.NamedConfigsChanged(kind, configs)
		}
	})
}

// StartQuotas reconciles the KafkaQuota resources and passes what is in force to apply.
func (r *Reconcilers) StartQuotas(ctx context.Context, apply func(meta.NamedConfigs)) error {
	return r.startConfigs(ctx, meta.KindQuota, apply)
}

func (r *Reconcilers) startConfigs(ctx context.Context, kind meta.Kind, apply func(meta.NamedConfigs)) error {
	reconciler, err := StartConfigs(ctx, ConfigOptions{Kind: kind, Store: r.Store, Logger: r.Logger, Facts: r.facts(), Apply: apply})
	if err != nil {
		return err
	}
	r.Started(kind, reconciler.Close)
	return nil
}

// StartUsers does not wait for a first pass, because checking passwords is slow by design.
func (r *Reconcilers) StartUsers() {
	r.Started(meta.KindUser, StartUsers(UserOptions{
		Store: r.Store, Logger: r.Logger, Facts: r.facts(), Keys: r.Keys, Passwords: r.Passwords, InForce: r.UserInForce,
	}).Close)
}
