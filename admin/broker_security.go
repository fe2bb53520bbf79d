package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/meta/config"
)

// A password that a client sets goes into a Secret under a new key, and the KafkaBrokerConfig gets
// a reference to that key. The Secret is written first and cleaned up last. So the write of the
// KafkaBrokerConfig changes a file name and its password together, and a crash leaves at most an
// unused entry.

// BrokerSecurity is what a change of the TLS and SASL keys needs of the running broker. All
// methods may block. Passwords are given by their key in the Secret.
type BrokerSecurity interface {
	// Check returns an error if the listeners could not be served with these values of this broker.
	Check(ctx context.Context, values, passwords map[string]string) error
	// StorePasswords adds passwords to the Secret.
	StorePasswords(ctx context.Context, passwords map[string]string) error
	// RemovePasswords removes passwords from the Secret. It logs a failure, which leaves unused entries.
	RemovePasswords(ctx context.Context, keys []string)
	// Reload makes the listeners read their configuration and their files again.
	Reload()
}

// generatedPrefix begins the keys of the Secret that this broker has made and may remove.
func (a *Admin) generatedPrefix() string { return fmt.Sprintf("generated.broker-%d.", a.Config.NodeID) }

// takePasswords replaces the passwords among values by references, and returns them.
func (a *Admin) takePasswords(values map[string]string) (map[string]string, error) {
	passwords := map[string]string{}
	for name, value := range values {
		if k := config.AnyBrokerKey(name); k == nil || !k.Sensitive() {
			continue
		}
		if _, ok := config.ReferencedPassword(value); ok {
			continue
		}
		if config.HasProviderReference(value) {
			return nil, fail(kerr.InvalidRequest, "The value of %s refers to a config provider. Providers are read only when the broker starts; send the value itself.", name)
		}
		key := a.generatedPrefix() + rand.Text()
		passwords[key], values[name] = value, config.PasswordReference(key)
	}
	return passwords, nil
}

func hasListenerKey(keys map[string]*string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(keys)), config.IsListenerKey)
}

// checkListeners refuses values with which the listeners could not be served.
func (a *Admin) checkListeners(ctx context.Context, values, passwords map[string]string) (err error) {
	if a.BrokerSecurity == nil {
		return fail(kerr.InvalidRequest, "This broker does not change the settings of listeners while it runs.")
	}
	a.pool.Park(func() { err = a.BrokerSecurity.Check(ctx, values, passwords) })
	if err == nil || a.Backend.Transient(err) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return fail(kerr.InvalidRequest, "%s", err)
}
