package admin

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/meta"
	"kaas/meta/config"
)

// Dynamic configuration of brokers (KIP-226): KafkaBrokerConfig resources, one for
// each broker and one for all. A change is one create or merge patch; the reply
// waits a moment until it is in force.

// alterBroker changes what is set for this broker (its id) or for all (""). next
// turns the values that are set into those that shall be; it may change its
// argument.
func (a *Admin) alterBroker(r *codec.Request, name string, validateOnly bool, next func(map[string]string) (map[string]string, error)) *failure {
	if !a.allowedCluster(r, auth.OperationAlterConfigs) {
		return fail(kerr.ClusterAuthorizationFailed, "Authorization failed.")
	}
	if a.DropTopic != nil {
		return a.asFailure(meta.ErrDevMode)
	}
	if failure := a.checkBrokerName(name, "Node", "Unexpected broker id, expected %d, but received %s"); failure != nil {
		return failure
	}
	layer := config.ForCluster
	var brokerID *int32
	if name != "" {
		layer, brokerID = config.ForBroker, &a.Config.NodeID
	}
	vet := func(metadata *meta.ObjectMeta, have, want map[string]string) error {
		if denied := a.vetConfigs(r, validateOnly, metadata, "", name, valueChange(have, want), want); denied != nil {
			return denied
		}
		return nil
	}
	ctx, cancel := a.storeContext(r, noTimeout)
	defer cancel()
	for attempts := 1; ; attempts++ {
		err := a.alterBrokerOnce(ctx, r, layer, brokerID, validateOnly, next, vet)
		changedMeanwhile := errors.Is(err, meta.ErrConflict) || errors.Is(err, meta.ErrAlreadyExists) || errors.Is(err, meta.ErrNotFound)
		if !changedMeanwhile || !a.retryConflict(ctx, attempts) {
			return a.asFailure(err)
		}
	}
}

func (a *Admin) alterBrokerOnce(ctx context.Context, r *codec.Request, layer config.Layer, brokerID *int32, validateOnly bool,
	next func(map[string]string) (map[string]string, error), vet func(metadata *meta.ObjectMeta, have, want map[string]string) error) error {
	objects, err := a.listConfigs(ctx, meta.KindBrokerConfig)
	if err != nil {
		return err
	}
	resource := meta.BrokerConfigFor(objects, brokerID)
	have, metadata := make(map[string]string), &meta.ObjectMeta{}
	if resource != nil {
		metadata = &resource.Metadata
		if have, err = resource.ConfigValues(); err != nil {
			return fail(kerr.InvalidConfig, "%s", err)
		}
	}
	want, err := next(maps.Clone(have))
	if err != nil {
		return err
	}
	want = maps.Clone(want) // next may return the same map for each attempt
	passwords, err := a.takePasswords(want)
	if err != nil {
		return err
	}
	if invalid := a.checkBrokerValues(layer, want); invalid != nil {
		return invalid
	}
	if err := vet(metadata, have, want); err != nil {
		return err
	}
	listeners := layer == config.ForBroker && touchesListeners(have, want, next)
	if listeners {
		if err := a.checkListeners(ctx, want, passwords); err != nil {
			return err
		}
	}
	if validateOnly {
		return nil
	}
	if len(have)+len(want) > 0 {
		if err := a.storeBrokerConfig(ctx, r, layer, brokerID, resource, have, want, passwords); err != nil {
			return err
		}
	}
	if listeners {
		a.pool.Park(a.BrokerSecurity.Reload)
	}
	return nil
}

func (a *Admin) checkBrokerValues(layer config.Layer, want map[string]string) *failure {
	err := a.Config.CheckDynamic(layer, want)
	if err == nil {
		return nil
	}
	if unknown := config.UnknownKeyError(""); errors.As(err, &unknown) {
		return fail(kerr.InvalidConfig, "%s", err) // Kafka keeps what it does not know
	}
	return fail(kerr.InvalidRequest, "%s", err) // ConfigAdminManager.validateBrokerConfigChange
}

// storeBrokerConfig writes the passwords and the resource, and waits a moment until want is in force.
func (a *Admin) storeBrokerConfig(ctx context.Context, r *codec.Request, layer config.Layer, brokerID *int32, resource *meta.KafkaBrokerConfig, have, want, passwords map[string]string) (err error) {
	a.callStore(func() {
		if maps.Equal(have, want) {
			return // the wait remains, because the reconciler may have refused these values
		}
		if len(passwords) > 0 {
			if err = a.BrokerSecurity.StorePasswords(ctx, passwords); err != nil {
				return
			}
		}
		if resource == nil {
			resource, err = a.createBrokerConfig(ctx, brokerID, want)
		} else {
			resource, err = a.patchBrokerConfig(ctx, resource, want)
		}
		// After an outage or a timeout the resource may have been written all the same.
		if err != nil && len(passwords) > 0 && !errors.Is(err, meta.ErrUnavailable) && ctx.Err() == nil {
			a.BrokerSecurity.RemovePasswords(ctx, slices.Collect(maps.Keys(passwords)))
		}
	})
	if err != nil {
		return err
	}
	change := storedChange{
		await:    func(ctx context.Context) error { return a.Config.AwaitDynamic(ctx, layer, want) },
		refusal:  a.configRefusal(meta.KindBrokerConfig, &resource.Metadata, kerr.InvalidRequest),
		followUp: clientOf(r).AwaitTopicDefaults,
	}
	inForce, refused := a.awaitChange(r, change)
	if refused != nil {
		return refused
	}
	if unused := a.unusedPasswords(have, want); inForce && len(unused) > 0 && layer == config.ForBroker {
		a.callStore(func() { a.BrokerSecurity.RemovePasswords(ctx, unused) })
	}
	return nil
}

func (a *Admin) createBrokerConfig(ctx context.Context, brokerID *int32, values map[string]string) (*meta.KafkaBrokerConfig, error) {
	resource := meta.NewKafkaBrokerConfig(brokerID)
	resource.Spec.Config = make(map[string]any, len(values))
	for key, value := range values {
		resource.Spec.Config[key] = brokerValue(key, value)
	}
	return asResource[*meta.KafkaBrokerConfig](a.Resources.Create(ctx, resource))
}

func (a *Admin) patchBrokerConfig(ctx context.Context, resource *meta.KafkaBrokerConfig, values map[string]string) (*meta.KafkaBrokerConfig, error) {
	raw, err := configPatch(resource.Metadata.ResourceVersion, valuesPatch(resource.Spec.Config, values, config.AnyBrokerKey))
	if err != nil {
		return nil, err
	}
	return asResource[*meta.KafkaBrokerConfig](a.Resources.Patch(ctx, meta.KindBrokerConfig, resource.Metadata.Name, raw))
}

// brokerValue is a value as it stands in a manifest.
func brokerValue(key, text string) any { return typedValue(config.AnyBrokerKey(key), text) }

// operateOnBroker applies the operations of an incremental change to the values.
func (a *Admin) operateOnBroker(values map[string]string, operations []kmsg.IncrementalAlterConfigsRequestResourceConfig) error {
	return operate(values, operations, config.AnyBrokerKey, func(key string) string { return a.Config.InForce(key) }, "Unknown broker config name")
}

// typedValue is a config value as it stands in a manifest: numbers and booleans as
// such when that loses nothing, else text.
func typedValue(known *config.Key, text string) any {
	switch {
	case known == nil:
	case slices.Contains([]config.Type{config.Int, config.Long, config.Short}, known.Type):
		if number, err := strconv.ParseInt(text, 10, 64); err == nil && strconv.FormatInt(number, 10) == text {
			return json.Number(text)
		}
	case known.Type == config.Boolean && (text == "true" || text == "false"):
		return text == "true"
	}
	return text
}
