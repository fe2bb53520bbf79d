package server

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"kaas/auth/sasl"
	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/kube/cache"
	"kaas/meta/config"
	"kaas/obs"
)

// passwordPollInterval is how soon an edit of the Secret takes effect.
const passwordPollInterval = 10 * time.Second

// dynamicSecurity checks and applies changes of the TLS and SASL keys. It implements
// admin.BrokerSecurity.
type dynamicSecurity struct {
	server *Server
	secret cache.ConfigSecret
	// changed wakes follow. It has room for one signal.
	changed chan struct{}

	// secretMu orders reads and writes of the Secret, so that an older read never replaces a newer one.
	secretMu sync.Mutex

	reloadMu sync.Mutex
	// applied are the TLS and SASL values, with their passwords, that the listeners were told last.
	// +checklocks:reloadMu
	applied map[string]string
}

func newDynamicSecurity(s *Server) *dynamicSecurity {
	return &dynamicSecurity{server: s, changed: make(chan struct{}, 1),
		secret: cache.ConfigSecret{Store: cmp.Or(s.adminResources, s.resources), Name: s.config.PasswordSecretName()}}
}

// start fails if a password is missing. Falling back to the static value could let in a user whom
// the dynamic one has locked out.
func (d *dynamicSecurity) start(ctx context.Context) error {
	if err := d.refresh(ctx); err != nil {
		return fmt.Errorf("dynamic broker configuration: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { d.follow(ctx) })
	d.server.onStop("the reload of TLS and SASL settings", bounded(limits.StopStepTimeout, func() error { cancel(); running.Wait(); return nil }))
	return nil
}

// signal tells follow that the dynamic configuration may have changed. It does not block.
func (d *dynamicSecurity) signal() {
	parallel.Signal(d.changed)
}

// follow applies changes that come from resources. It has a goroutine of its own, because the
// Secret and the key stores may be slow to read.
func (d *dynamicSecurity) follow(ctx context.Context) {
	warnings := obs.Limited{Every: limits.ResourceCacheWarningInterval}
	ticker := time.NewTicker(passwordPollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.changed:
		case <-ticker.C:
		}
		if err := d.refresh(ctx); err != nil && ctx.Err() == nil {
			warnings.Warn(d.server.logger, "the passwords of the dynamic broker configuration cannot be read; those in use are kept", "error", err)
		}
		if d.server.networkUp.Load() && d.server.config.CheckPasswords() == nil {
			d.reload(false)
		}
	}
}

// refresh reads the Secret if the configuration refers to it.
func (d *dynamicSecurity) refresh(ctx context.Context) error {
	cfg := d.server.config
	if len(config.PasswordReferences(cfg.DynamicValues(config.ForBroker))) == 0 {
		return nil
	}
	if err := d.readSecret(ctx); err != nil {
		return err
	}
	return cfg.CheckPasswords()
}

func (d *dynamicSecurity) readSecret(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, limits.SecretRequestTimeout)
	defer cancel()
	d.secretMu.Lock()
	defer d.secretMu.Unlock()
	passwords, err := d.secret.Read(ctx)
	if err == nil {
		d.server.config.SetPasswords(passwords)
	}
	return err
}

func (d *dynamicSecurity) Check(ctx context.Context, values, added map[string]string) error {
	cfg := d.server.config
	if len(config.PasswordReferences(values)) > 0 {
		if err := d.readSecret(ctx); err != nil {
			return err
		}
	}
	passwords := map[string]string{}
	maps.Copy(passwords, cfg.Passwords())
	maps.Copy(passwords, added)
	next, err := cfg.WithDynamic(values, passwords)
	if err != nil {
		return err
	}
	return cmp.Or(d.server.checkTLS(next), checkJAAS(next))
}

func checkJAAS(cfg *config.Broker) error {
	const key = "sasl.jaas.config"
	for _, l := range cfg.Listeners {
		if !l.Authenticates() {
			continue
		}
		listener := cfg.ForListener(l.Name)
		for _, mechanism := range listener.List("sasl.enabled.mechanisms") {
			if c := listener.ForMechanism(mechanism); c.Get(key) != "" {
				if err := sasl.CheckJAAS(mechanism, c.Get(key)); err != nil {
					return fmt.Errorf("%s: %w", c.KeyName(key), err)
				}
			}
		}
	}
	return nil
}

// checkResource is Check for a KafkaBrokerConfig of this broker. Values that are in force already
// pass, so that a file in the middle of a rotation does not hold up other changes.
func (d *dynamicSecurity) checkResource(values map[string]string) error {
	if maps.Equal(listenerValues(values), listenerValues(d.server.config.DynamicValues(config.ForBroker))) {
		return nil
	}
	return d.Check(context.Background(), values, nil)
}

func listenerValues(values map[string]string) map[string]string {
	values = maps.Clone(values)
	maps.DeleteFunc(values, func(key, _ string) bool { return !config.IsListenerKey(key) })
	return values
}

func (d *dynamicSecurity) StorePasswords(ctx context.Context, passwords map[string]string) error {
	if err := d.secret.Change(ctx, passwords, nil); err != nil {
		return err
	}
	return d.readSecret(ctx)
}

func (d *dynamicSecurity) RemovePasswords(ctx context.Context, keys []string) {
	if err := d.secret.Change(ctx, nil, keys); err != nil {
		d.server.logger.Warn("passwords that are not in use stay in the Secret", slog.Any("keys", keys), slog.Any("error", err))
	}
}

func (d *dynamicSecurity) Reload() {
	d.server.applyServingConfig()
	d.reload(true)
}

func (d *dynamicSecurity) reload(evenIfUnchanged bool) {
	d.reloadMu.Lock()
	defer d.reloadMu.Unlock()
	cfg := d.server.config
	values := listenerValues(cfg.DynamicValues(config.ForBroker))
	for name, key := range config.PasswordReferences(values) {
		values[name] = cfg.Passwords()[key]
	}
	if evenIfUnchanged || !maps.Equal(values, d.applied) {
		d.server.reloadTLS()
		d.server.reloadLogins()
		d.applied = values
	}
}
