package server

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	"kaas/internal/loopback"
	"kaas/meta/config"
)

// schemaRegistryPort is the port of Confluent's registry, which clients expect.
const schemaRegistryPort = "8081"

// EnableSchemaRegistry is the flag --schema-registry. It leaves configured addresses alone.
// Otherwise it takes the host and the encryption of the first listener that requires a login, or
// of the first listener. So the registry is no more exposed than the broker is.
func EnableSchemaRegistry(cfg *config.Broker) { enableSchemaRegistry(cfg, schemaRegistryPort) }

// EnableEmbeddedSchemaRegistry is EnableSchemaRegistry on a free port.
func EnableEmbeddedSchemaRegistry(cfg *config.Broker) { enableSchemaRegistry(cfg, "0") }

func enableSchemaRegistry(cfg *config.Broker, port string) {
	if len(cfg.RegistryListeners()) > 0 {
		return
	}
	first := slices.IndexFunc(cfg.Listeners, func(l config.Listener) bool { return requiresLogin(cfg, l) })
	model := cfg.Listeners[max(first, 0)]
	address := schemaAddress{secure: model.Encrypts(), host: model.Host, port: port}
	cfg.SetRegistryListeners([]string{address.String()})
}

// schemaAddress is one entry of schema.registry.listeners.
type schemaAddress struct {
	secure     bool
	host, port string
}

func schemaAddresses(cfg *config.Broker) []schemaAddress {
	texts := cfg.RegistryListeners()
	addresses := make([]schemaAddress, len(texts))
	for i, text := range texts {
		scheme, rest, _ := strings.Cut(text, "://")
		host, port, _ := net.SplitHostPort(rest) // the configuration has checked it
		addresses[i] = schemaAddress{secure: scheme == "https", host: host, port: port}
	}
	return addresses
}

func (a schemaAddress) isSecure() bool { return a.secure }

func (a schemaAddress) hostPort() string { return net.JoinHostPort(a.host, a.port) }

func (a schemaAddress) String() string {
	if a.secure {
		return "https://" + a.hostPort()
	}
	return "http://" + a.hostPort()
}

// reserveSchemaPorts replaces each port 0 in the configuration, from which clients learn the
// address. The caller closes the reservations, also after an error.
func reserveSchemaPorts(cfg *config.Broker) (reservations []io.Closer, err error) {
	texts := cfg.RegistryListeners()
	for i, address := range schemaAddresses(cfg) {
		if address.port != "0" {
			continue
		}
		port, reservation, err := loopback.ReservePort()
		if err != nil {
			return reservations, fmt.Errorf("%s: %w", config.RegistryListenersKey, err)
		}
		reservations = append(reservations, reservation)
		address.port = strconv.Itoa(port)
		texts[i] = address.String()
		cfg.SetRegistryListeners(texts)
	}
	return reservations, nil
}

// chooseSchemaPorts changes the configuration, so it comes before any goroutine that reads it.
func (s *Server) chooseSchemaPorts(context.Context) error {
	reservations, err := reserveSchemaPorts(s.config)
	for _, reservation := range reservations {
		s.onStop("a port of the schema registry", func(context.Context) error { return reservation.Close() })
	}
	return err
}

// SchemaRegistryURL returns where a process on this host reaches the schema registry of a started
// broker, or "" if the registry is off.
func (s *Server) SchemaRegistryURL() string {
	addresses := schemaAddresses(s.config)
	if len(addresses) == 0 {
		return ""
	}
	first := addresses[0]
	if first.host == "" || net.ParseIP(first.host).IsUnspecified() {
		first.host = "localhost"
	}
	return first.String()
}
