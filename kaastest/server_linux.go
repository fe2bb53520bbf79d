package kaastest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"slices"
	"strings"

	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
	"kaas/server"
)

// These are the defaults of a broker with users.
const (
	loginListener   = "listeners=SASL_PLAINTEXT://127.0.0.1:0"
	loginMechanisms = "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
)

type embedded struct{ *server.Embedded }

func (e embedded) Restart() error { return e.Embedded.Restart(context.Background()) }

// startServer returns the broker and the address of its first listener.
func startServer(wanted setup, out io.Writer, level slog.Level) (runningServer, string, error) {
	logLevel := new(slog.LevelVar)
	logLevel.Set(level)
	logger := obs.NewLogger(out, true, logLevel)
	cfg, err := wanted.brokerConfig(logger)
	if err != nil {
		return nil, "", err
	}
	if wanted.schemaRegistry {
		server.EnableEmbeddedSchemaRegistry(cfg)
	}
	ctx := context.Background()
	options := server.Options{Config: cfg, Logger: logger, LogLevel: logLevel, Version: "kaastest"}
	e, err := server.StartEmbedded(ctx, options)
	if err != nil {
		return nil, "", err
	}
	if err := errors.Join(wanted.createUsers(ctx, e), wanted.createTopics(ctx, e)); err != nil {
		return nil, "", errors.Join(err, e.Close())
	}
	return embedded{e}, e.Addr(cfg.Listeners[0].Name).String(), nil
}

func (s setup) brokerConfig(logger *slog.Logger) (*config.Broker, error) {
	cfg, warnings, err := s.loadWithLogins()
	if err != nil {
		return nil, errors.New(fromOption(err.Error()))
	}
	if cfg.ProfilingPprofEnable || cfg.ProfilingPyroscopeServerAddress != "" {
		return nil, errors.New("profiling.pprof.enable and profiling.pyroscope.server.address " +
			"would change the test's process; use the profile flags of go test")
	}
	for _, warning := range warnings {
		// Nobody reads the log of a test that passes.
		if warning.IsUnknownKey() {
			return nil, errors.New(strings.Replace(fromOption(warning.Message), ": it has no effect", "", 1))
		}
		logger.Warn(fromOption(warning.Message))
	}
	return cfg, nil
}

// load applies the settings of WithConfig on top of the defaults.
func (s setup) load(defaults ...string) (*config.Broker, []config.Warning, error) {
	settings := server.EmbeddedSettings(defaults...)
	for _, setting := range s.settings {
		if setting.key == "" || strings.Contains(setting.key, "=") {
			return nil, nil, errors.New("WithConfig: a key is empty or has a =; give key and value separately")
		}
		settings = append(settings, setting.key+"="+setting.value)
	}
	return config.LoadEphemeral(nil, nil, settings)
}

// loadWithLogins is load with the defaults that users need, if there are any.
func (s setup) loadWithLogins() (*config.Broker, []config.Warning, error) {
	if len(s.users) == 0 {
		return s.load()
	}
	// With the mechanisms, the error would be about a key that the test has not set.
	if cfg, _, err := s.load(loginListener); err == nil && !cfg.Authenticates() {
		return nil, nil, errors.New("WithUser has no effect, because no listener has SASL_PLAINTEXT " +
			"or SASL_SSL; change or remove the key listeners")
	}
	return s.load(loginListener, loginMechanisms)
}

// fromOption corrects where a message says that a key was set.
func fromOption(message string) string {
	return strings.ReplaceAll(message, "--override", "WithConfig")
}

func (s setup) createUsers(ctx context.Context, e *server.Embedded) error {
	for i, u := range s.users {
		var err error
		switch {
		case u.name == "" || u.password == "":
			err = errors.New("a user needs a name and a password")
		case slices.ContainsFunc(s.users[:i], func(other user) bool { return other.name == u.name }):
			err = errors.New("the user is given twice")
		default:
			err = e.CreateUser(ctx, config.InitialUser{Name: u.name, Password: u.password})
		}
		if err != nil {
			return fmt.Errorf("WithUser(%q): %w", u.name, err)
		}
	}
	return nil
}

func (s setup) createTopics(ctx context.Context, e *server.Embedded) error {
	for i, t := range s.topics {
		if slices.ContainsFunc(s.topics[:i], func(other topic) bool { return other.name == t.name }) {
			return fmt.Errorf("WithTopic(%q): the topic is given twice", t.name)
		}
		if err := t.create(ctx, e); err != nil {
			return fmt.Errorf("WithTopic(%q): %w", t.name, err)
		}
	}
	return nil
}

func (t topic) create(ctx context.Context, e *server.Embedded) error {
	if t.partitions < 1 || t.partitions > math.MaxInt32 {
		return fmt.Errorf("%d is not a number of partitions; give 1 or more", t.partitions)
	}
	if meta.IsInternalTopicName(t.name) {
		return errors.New("the broker creates this topic itself; remove the option")
	}
	overrides := map[string]string{}
	for _, setting := range t.config {
		key, value, ok := strings.Cut(setting, "=")
		if !ok {
			return fmt.Errorf("%q is not a key=value", setting)
		}
		overrides[key] = value
	}
	wanted := config.InitialTopic{Name: t.name, Partitions: int32(t.partitions), Config: overrides}
	return e.CreateTopic(ctx, wanted)
}
