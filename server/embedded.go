package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"kaas/internal/limits"
	"kaas/internal/loopback"
	"kaas/meta/config"
)

// EmbeddedSettings puts before the settings what keeps a broker from meeting any other: a free
// loopback port, and no HTTP server.
func EmbeddedSettings(settings ...string) []string {
	return slices.Concat([]string{"listeners=PLAINTEXT://127.0.0.1:0", "http.address="}, settings)
}

// Embedded is a broker in the process of a test: that of package kaastest, and of this package's
// tests. It changes nothing in the process, unless profiling is configured. It keeps its ports and
// data until Close. Its methods must not be called concurrently.
type Embedded struct {
	// Server is replaced by Restart.
	*Server
	options   Options
	ports     []io.Closer
	temporary EphemeralDirs
	closed    bool
}

// StartEmbedded returns when the broker accepts connections. After an error nothing is left of it.
func StartEmbedded(ctx context.Context, o Options) (_ *Embedded, err error) {
	e := &Embedded{options: o}
	defer func() {
		if err != nil {
			err = errors.Join(err, e.release())
		}
	}()
	cfg := o.Config.Clone()
	if cfg.Ephemeral {
		if cfg, e.temporary, err = MakeEphemeralDirs(cfg); err != nil {
			return nil, err
		}
	}
	if err := e.reservePorts(cfg.Listeners); err != nil {
		return nil, err
	}
	reservations, err := reserveSchemaPorts(cfg)
	e.ports = append(e.ports, reservations...)
	if err != nil {
		return nil, err
	}
	e.options.Config, e.options.embedded = cfg, true
	if err := e.start(ctx); err != nil {
		return nil, err
	}
	return e, nil
}

// reservePorts replaces each port 0. Otherwise a parallel test could take a port during Restart.
func (e *Embedded) reservePorts(listeners []config.Listener) error {
	for i := range listeners {
		if listeners[i].Port != 0 {
			continue
		}
		port, reservation, err := loopback.ReservePort()
		if err != nil {
			return fmt.Errorf("listener %s: %w", listeners[i].Name, err)
		}
		listeners[i].Port = int32(port)
		e.ports = append(e.ports, reservation)
	}
	return nil
}

func (e *Embedded) start(ctx context.Context) error {
	options := e.options
	options.Config = options.Config.Clone()
	e.Server = New(options)
	return e.Start(ctx)
}

func (e *Embedded) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), limits.StopTimeout)
	defer cancel()
	return e.Shutdown(ctx)
}

// Restart stops the broker, and starts a new one on the same directories and ports.
func (e *Embedded) Restart(ctx context.Context) error {
	if e.closed {
		return errors.New("the broker is closed, and its data is gone")
	}
	if err := e.stop(); err != nil {
		return err
	}
	return e.start(ctx)
}

// Close stops the broker, and removes the data of an ephemeral one. A second call does nothing.
func (e *Embedded) Close() error {
	e.closed = true
	return errors.Join(e.stop(), e.release())
}

func (e *Embedded) release() error {
	errs := []error{e.temporary.Remove()}
	for _, port := range e.ports {
		errs = append(errs, port.Close())
	}
	e.ports, e.temporary = nil, nil
	return errors.Join(errs...)
}

// CreateTopic returns when the topic is served. Restart does not create it again.
func (e *Embedded) CreateTopic(ctx context.Context, topic config.InitialTopic) error {
	return e.ensureTopic(ctx, topic)
}

// CreateUser returns when the user can log in. Restart does not create it again.
func (e *Embedded) CreateUser(ctx context.Context, user config.InitialUser) error {
	return e.ensureUser(ctx, user)
}
