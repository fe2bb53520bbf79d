package harness

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

// Options say how a broker runs. The zero value is a standalone kaas with one plaintext listener
// and an empty log directory.
type Options struct {
	// Binary is the path of kaas. The default is KAAS_BIN.
	Binary string
	// Kafka runs Apache Kafka instead of kaas.
	Kafka bool
	// Dir is the working directory. The default is a new temporary one.
	Dir string
	// LogDir is the value of log.dirs. The default is "data" in Dir.
	LogDir string
	// SASL adds a SASL_PLAINTEXT listener.
	SASL bool
	// HTTP turns on the HTTP server, which has /readyz, /metrics and the console.
	HTTP bool
	// SchemaRegistry turns on the schema registry, without TLS.
	SchemaRegistry bool

	// Settings are lines of server.properties. They win over those that the options above give.
	// In a setting, {address} stands for the address of the plaintext listener.
	Settings []string
	// Flags follow the configuration file on the command line.
	Flags []string
	// Env has KEY=VALUE pairs that are added to the test's environment.
	Env []string
	// Wrapper is a command that executes the broker's command line under its own process id.
	Wrapper []string

	// Probe returns nil once the broker has started. The default is [Broker.Ping].
	Probe func(*Broker) error
	// StartTimeout bounds the wait for Probe. The default is a minute.
	StartTimeout time.Duration
	// Dial connects Kafka clients and [Broker.Listens] to a broker in another network namespace.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// MayCrash keeps a panic of the broker from failing the test.
	MayCrash bool
}

func (o Options) withDefaults(t testing.TB) Options {
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	if o.LogDir == "" {
		o.LogDir = filepath.Join(o.Dir, "data")
	}
	if o.Probe == nil {
		o.Probe = (*Broker).Ping
	}
	if o.StartTimeout == 0 {
		o.StartTimeout = time.Minute
	}
	return o
}

func (o Options) binary(t testing.TB) string {
	t.Helper()
	if o.Binary != "" {
		return o.Binary
	}
	return Binary(t)
}

// Binary returns the absolute path of the kaas under test, which KAAS_BIN names.
func Binary(t testing.TB) string {
	t.Helper()
	path := os.Getenv("KAAS_BIN")
	if path == "" {
		t.Fatal("KAAS_BIN must name the built broker; use a target that `make help` lists")
	}
	path, err := filepath.Abs(path)
	testutil.Must(t, err)
	return path
}

// FreeAddress returns a loopback address that a process can listen on later.
func FreeAddress(t testing.TB) string {
	t.Helper()
	address, err := process.FreeAddress()
	testutil.Must(t, err)
	return address
}

// Overrides returns an --override flag for each KEY=VALUE setting.
func Overrides(settings ...string) []string {
	var flags []string
	for _, setting := range settings {
		flags = append(flags, "--override", setting)
	}
	return flags
}
