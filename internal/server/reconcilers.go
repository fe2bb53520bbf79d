package server

import (
	"context"
	"log/slog"
	"strings"

	"kaas/auth"
	"kaas/internal/base/limits"
	"kaas/kube"
	"kaas/meta"
	"kaas/meta/config"
)

// ReconcilerHooks connect the reconcilers to a broker in the same process. Each may be nil.
type ReconcilerHooks struct {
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

// Reconcilers validate resources and write their status. They need neither a broker nor a log
// store. Only one set of them may run on a resource store.
type Reconcilers struct {
	store  meta.ResourceStore
	config *config.Broker
	logger *slog.Logger
	hooks  ReconcilerHooks
	// AllBrokers reconciles the KafkaBrokerConfigs of every broker id. Set it before Start.
	AllBrokers bool
	// UnknownBroker says that the configuration is not the brokers', which may have tiering. Set it before Start.
	UnknownBroker bool
	// Passwords, if set before Start, keeps the users' keys outside the resource store.
	Passwords kube.UserPasswords
	*stopStack
}

// NewReconcilers returns reconcilers that are not running yet. Once they run, they keep the
// dynamic values of cfg up to date.
func NewReconcilers(store meta.ResourceStore, cfg *config.Broker, logger *slog.Logger, hooks ReconcilerHooks) *Reconcilers {
	return &Reconcilers{store: store, config: cfg, logger: logger, hooks: hooks, stopStack: &stopStack{}}
}

// Start returns after the first pass over topics and configuration. Users are reconciled in the
// background. If Start fails, it stops what it has started.
func (r *Reconcilers) Start(ctx context.Context) error {
	err := r.startTopicsAndConfigs(ctx)
	if err == nil {
		err = r.startQuotas(ctx, func(meta.NamedConfigs) {})
	}
	if err != nil {
		r.abortStart(ctx, r.logger)
		return err
	}
	r.startUsers()
	return nil
}

// Shutdown stops the reconcilers. It leaves the resource store open.
func (r *Reconcilers) Shutdown(ctx context.Context) error { return r.stopAll(ctx) }

func (r *Reconcilers) startTopicsAndConfigs(ctx context.Context) error {
	if err := r.startTopics(ctx); err != nil {
		return err
	}
	if err := r.startBrokerConfig(ctx); err != nil {
		return err
	}
	if err := r.startNamedConfigs(ctx, meta.KindGroupConfig, config.GroupKeys); err != nil {
		return err
	}
	return r.startNamedConfigs(ctx, meta.KindClientMetrics, config.ClientMetricsKeys)
}

func (r *Reconcilers) closeOnStop(kind meta.Kind, closeReconciler func()) {
	r.onStop("the "+string(kind)+" reconciler", bounded(limits.StopStepTimeout, func() error { closeReconciler(); return nil }))
}

func (r *Reconcilers) startTopics(ctx context.Context) error {
	reconciler, err := kube.StartReconciler(ctx, kube.ReconcilerOptions{
		Store: r.store, Logger: r.logger,
		DefaultPartitions: func() int32 { return r.config.NumPartitions },
		MaxPartitions:     func() int32 { return limits.MaxPartitionsPerBroker },
		ValidateChange: func(topic string, inForce, next map[string]string) error {
			if r.UnknownBroker && strings.EqualFold(next["remote.storage.enable"], "true") {
				return config.CheckTopic(nil, topic, inForce, next)
			}
			return config.CheckTopic(r.config, topic, inForce, next)
		},
		ExistingTopicID: r.hooks.ExistingTopicID,
		Accepted:        r.hooks.PartitionsAccepted,

		ExistingPartitions:    r.hooks.ExistingPartitions,
		InternalTopicsMayGrow: r.config.ControllerUnstableAllowInternalCoordinatorPartitionIncrease,
	})
	if err != nil {
		return err
	}
	r.closeOnStop(meta.KindTopic, reconciler.Close)
	return nil
}

func (r *Reconcilers) startBrokerConfig(ctx context.Context) error {
	reconciler, err := kube.StartBrokerConfig(ctx, kube.BrokerConfigOptions{
		Store: r.store, Logger: r.logger, NodeID: r.config.NodeID, AllBrokers: r.AllBrokers,
		Check: func(forBroker bool, values map[string]string) error {
			layer := config.ForCluster
			if forBroker {
				layer = config.ForBroker
			}
			err := r.config.CheckDynamic(layer, values)
			if err == nil && forBroker && r.hooks.CheckBrokerConfig != nil {
				return r.hooks.CheckBrokerConfig(values)
			}
			return err
		},
		Apply: func(cluster, broker map[string]string) {
			if err := r.config.SetDynamic(cluster, broker); err != nil {
				r.logger.Warn("part of the dynamic broker configuration cannot be applied", slog.Any("error", err))
			}
			if r.hooks.BrokerConfigChanged != nil {
				r.hooks.BrokerConfigChanged()
			}
		},
	})
	if err != nil {
		return err
	}
	r.closeOnStop(meta.KindBrokerConfig, reconciler.Close)
	return nil
}

func (r *Reconcilers) startNamedConfigs(ctx context.Context, kind meta.Kind, keys *config.NamedKeys) error {
	reconciler, err := kube.StartConfigs(ctx, kube.ConfigOptions{
		Kind: kind, Store: r.store, Logger: r.logger,
		Check: func(_ string, values map[string]string) error { return keys.Check(r.config, values) },
		Apply: func(configs meta.NamedConfigs) {
			if r.hooks.NamedConfigsChanged != nil {
				r.hooks.NamedConfigsChanged(kind, configs)
			}
		},
	})
	if err != nil {
		return err
	}
	r.closeOnStop(kind, reconciler.Close)
	return nil
}

// startUsers does not wait for a first pass, because checking passwords is slow by design.
func (r *Reconcilers) startUsers() {
	reconciler := kube.StartUsers(kube.UserOptions{
		Store: r.store, Logger: r.logger, Derive: auth.NewScramKeys, Fits: auth.ScramKeysFit, Passwords: r.Passwords,
		AddSHA256:     r.config.EnablesMechanism("SCRAM-SHA-256"),
		Check:         func(user *meta.KafkaUser) error { _, err := auth.ParseUser(user); return err },
		CheckOverride: func(user *meta.KafkaUser) error { _, err := auth.ParseQuotaOverride(user); return err },
	})
	r.onStop("the KafkaUser reconciler", func(context.Context) error { reconciler.Close(); return nil })
}
