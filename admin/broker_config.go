package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/codec"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/config"
)

// Dynamic configuration of brokers (KIP-226): KafkaBrokerConfig resources, one for
// each broker and one for all. A change is one create or merge patch; the reply
// waits a moment until it is in force.

// alterBroker changes what is set for this broker (its id) or for all ("").
func (a *Admin) alterBroker(r *codec.Request, options change.Options, x *alteration) *failure {
	if !a.allowedCluster(r, auth.OperationAlterConfigs) {
		return fail(kerr.ClusterAuthorizationFailed, "Authorization failed.")
	}
	if err := a.Backend.Writable(); err != nil {
		return a.asFailure(err)
	}
	if failure := a.checkBrokerName(x.name, "Node", "Unexpected broker id, expected %d, but received %s"); failure != nil {
		return failure
	}
	b := &brokerAlteration{Admin: a, alteration: x, dryRun: options.DryRun, empty: meta.NewKafkaBrokerConfig(nil)}
	if x.name != "" {
		b.empty = meta.NewKafkaBrokerConfig(&a.Config.NodeID)
	}
	b.Edit = change.Edit{Kind: meta.KindBrokerConfig, Name: b.empty.KafkaName(), Apply: b.apply, Prepare: b.prepare}
	a.writer.Write(r, options, &b.Edit)
	if options.DryRun {
		return a.asFailure(b.Err)
	}
	ctx, cancel := a.writer.StoreContext(r, 0)
	defer cancel()
	if unused := b.unusedPasswords(ctx); len(unused) > 0 {
		a.writer.CallStore(func() { a.BrokerSecurity.RemovePasswords(ctx, unused) })
	}
	if b.Err == nil && b.listeners {
		a.pool.Park(a.BrokerSecurity.Reload)
	}
	return a.asFailure(b.Err)
}

type brokerAlteration struct {
	*Admin
	*alteration
	change.Edit
	dryRun bool
	empty  *meta.KafkaBrokerConfig

	// passwords are those of the last attempt, by their new keys in the Secret. stored has the keys of
	// all attempts.
	passwords map[string]string
	stored    []string
	// listeners says that the request names a key of TLS, SASL or one listener. Setting a key to the
	// value that it has counts: that is how Kafka's users reload a key store.
	listeners bool
}

func (b *brokerAlteration) apply(before meta.Object) (meta.Object, error) {
	have, want, keys, err := b.values(before)
	if err == nil {
		b.passwords, err = b.takePasswords(want)
	}
	b.Keys = rules.ValueChange(have, want)
	b.listeners = b.name != "" && hasListenerKey(keys)
	switch {
	case err != nil || len(b.Keys) == 0:
		return before, err
	case before == nil:
		before = b.empty
	}
	return change.WithValues(before, want, config.AnyBrokerKey), nil
}

func (b *brokerAlteration) prepare(ctx context.Context, c rules.Change) (err error) {
	if b.listeners {
		err = b.checkListeners(ctx, rules.ValuesOf(c.After), b.passwords)
	}
	if err != nil || b.dryRun || len(b.passwords) == 0 {
		return err
	}
	b.stored = slices.AppendSeq(b.stored, maps.Keys(b.passwords))
	b.writer.CallStore(func() { err = b.BrokerSecurity.StorePasswords(ctx, b.passwords) })
	return err
}

// unusedPasswords returns the keys that this broker has generated, and to which nothing refers.
func (b *brokerAlteration) unusedPasswords(ctx context.Context) []string {
	references := func(resource meta.Object) []string {
		return slices.Collect(maps.Values(config.PasswordReferences(rules.ValuesOf(resource))))
	}
	candidates, used := b.stored, []string(nil)
	// After an outage or a timeout the resource may have been written all the same.
	if b.Written || errors.Is(b.Err, meta.ErrUnavailable) || ctx.Err() != nil {
		used = references(b.After)
	}
	if b.Written && b.InForce && b.name != "" {
		candidates = append(candidates, references(b.Before)...)
	}
	return slices.DeleteFunc(candidates, func(key string) bool {
		return !strings.HasPrefix(key, b.generatedPrefix()) || slices.Contains(used, key)
	})
}
