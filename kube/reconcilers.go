package kube

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"kaas/auth"
	"kaas/auth/quota"
	"kaas/internal/limits"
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
// the operator and kaas validate run the same ones as a broker. Only one set may run on a resource
// store. Once they run, they keep the dynamic values of Config up to date.
type Reconcilers struct {
	Store  meta.ResourceStore
	Config *config.Broker
	Logger *slog.Logger
	Hooks  ReconcilerHooks
	// AllBrokers reconciles the KafkaBrokerConfigs of every broker id.
	AllBrokers bool
	// UnknownBroker says that the configuration is not the brokers', which may have tiering,
	// a schema registry and an authorizer.
	UnknownBroker bool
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
	if err := r.startNamedConfigs(ctx, meta.KindGroupConfig, config.GroupKeys); err != nil {
		return err
	}
	return r.startNamedConfigs(ctx, meta.KindClientMetrics, config.ClientMetricsKeys)
}

func (r *Reconcilers) startTopics(ctx context.Context) error {
	reconciler, err := StartReconciler(ctx, ReconcilerOptions{
		Store: r.Store, Logger: r.Logger,
		DefaultPartitions: func() int32 { return r.Config.NumPartitions },
		MaxPartitions:     func() int32 { return limits.MaxPartitionsPerBroker },
		Capacity:          r.Hooks.Capacity,
		BrokerShareBytes:  r.Hooks.BrokerShareBytes,
		ValidateChange: func(topic string, inForce, next map[string]string) error {
			tiered := strings.EqualFold(next["remote.storage.enable"], "true")
			if r.UnknownBroker && (tiered || config.AsksForSchemaValidation(next)) {
				return config.CheckTopic(nil, topic, inForce, next)
			}
			return config.CheckTopic(r.Config, topic, inForce, next)
		},
		Reserved:        r.Hooks.Reserved,
		ExistingTopicID: r.Hooks.ExistingTopicID,
		Accepted:        r.Hooks.PartitionsAccepted,

		ExistingPartitions:    r.Hooks.ExistingPartitions,
		InternalTopicsMayGrow: r.Config.ControllerUnstableAllowInternalCoordinatorPartitionIncrease,
	})
	if err != nil {
		return err
	}
	r.Started(meta.KindTopic, reconciler.Close)
	return nil
}

func (r *Reconcilers) startBrokerConfig(ctx context.Context) error {
	reconciler, err := StartBrokerConfig(ctx, BrokerConfigOptions{
		Store: r.Store, Logger: r.Logger, NodeID: r.Config.NodeID, AllBrokers: r.AllBrokers,
		Check: func(forBroker bool, values map[string]string) error {
			layer := config.ForCluster
			if forBroker {
				layer = config.ForBroker
			}
			err := r.Config.CheckDynamic(layer, values)
			if err == nil && forBroker && r.Hooks.CheckBrokerConfig != nil {
				return r.Hooks.CheckBrokerConfig(values)
			}
			return err
		},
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

func (r *Reconcilers) startNamedConfigs(ctx context.Context, kind meta.Kind, keys *config.NamedKeys) error {
	reconciler, err := StartConfigs(ctx, ConfigOptions{
		Kind: kind, Store: r.Store, Logger: r.Logger,
		Check: func(_ string, values map[string]string) error { return keys.Check(r.Config, values) },
		Apply: func(configs meta.NamedConfigs) {
			if r.Hooks.NamedConfigsChanged != nil {
				r.Hooks.NamedConfigsChanged(kind, configs)
			}
		},
	})
	if err != nil {
		return err
	}
	r.Started(kind, reconciler.Close)
	return nil
}

// StartUsers does not wait for a first pass, because checking passwords is slow by design.
func (r *Reconcilers) StartUsers() {
	checks := &userChecks{inForce: r.UserInForce}
	options := UserOptions{
		Store: r.Store, Logger: r.Logger, Keys: r.Keys, Passwords: r.Passwords, Reserved: r.Hooks.Reserved,
		Check:         checks.spec,
		FirstList:     func(objects []meta.Object) { checks.stored = auth.NewStoredHosts(objects) },
		CheckHosts:    checks.hosts,
		CheckOverride: func(user *meta.KafkaUser) error { _, err := auth.ParseQuotaOverride(user); return err },
	}
	if !r.UnknownBroker && !r.Config.EnforcesACLs() {
		options.CheckEnforced = checks.unenforced
	}
	r.Started(meta.KindUser, StartUsers(options).Close)
}

// userChecks judges specs on the goroutine of a UserReconciler. The checks of one user follow each
// other, so they share the parsed ACLs.
type userChecks struct {
	stored  *auth.StoredHosts
	inForce func(name string) *auth.User // may be nil
	last    *auth.User
}

func (c *userChecks) spec(resource *meta.KafkaUser) (err error) {
	if c.inForce != nil {
		c.last = c.inForce(resource.KafkaName())
	}
	c.last, err = c.stored.Parse(resource, c.last)
	return err
}

func (c *userChecks) unenforced(resource *meta.KafkaUser) error {
	user, err := auth.ParseEdited(resource, c.last)
	if err != nil {
		return err
	}
	return user.WithoutAuthorizer()
}

func (c *userChecks) hosts(resource *meta.KafkaUser) (malformed bool, problem error) {
	user, err := auth.ParseEdited(resource, c.last)
	if err == nil {
		err = user.CheckHosts()
	}
	return errors.Is(err, auth.ErrMalformedSubnet), err
}

// StartQuotas reconciles the KafkaQuota resources and passes what is in force to apply.
func (r *Reconcilers) StartQuotas(ctx context.Context, apply func(meta.NamedConfigs)) error {
	reconciler, err := StartConfigs(ctx, ConfigOptions{
		Kind: meta.KindQuota, Store: r.Store, Logger: r.Logger, Apply: apply,
		Check: func(name string, values map[string]string) error {
			_, _, err := quota.ParseConfig(name, values)
			return err
		},
	})
	if err != nil {
		return err
	}
	r.Started(meta.KindQuota, reconciler.Close)
	return nil
}
