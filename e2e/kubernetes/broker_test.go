//go:build kubernetes

package kubernetes

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
)

// baseSettings let clients of the plaintext listener do everything. Users log in at the SASL listener.
var baseSettings = []string{
	"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
}

// startBroker starts a standalone broker whose resource directory already has these files.
func startBroker(t *testing.T, files map[string]string) *harness.Broker {
	t.Helper()
	b := harness.NewBroker(t, harness.Options{SASL: true, Settings: baseSettings})
	must(t, os.MkdirAll(resourceDir(b), 0o755))
	for name, text := range files {
		writeResource(t, b, name, text)
	}
	b.Start()
	return b
}

func resourceDir(b *harness.Broker) string { return filepath.Join(b.LogDir, "resources") }

func writeResource(t *testing.T, b *harness.Broker, name, text string) {
	t.Helper()
	// As git and kubectl's users do: a new file in the old one's place.
	path := filepath.Join(resourceDir(b), name)
	must(t, os.WriteFile(path+".new", []byte(text), 0o644))
	must(t, os.Rename(path+".new", path))
}

// resourceFiles returns the broker's resources by the name of their file.
func resourceFiles(t *testing.T, b *harness.Broker) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(resourceDir(b))
	must(t, err)
	out := map[string]string{}
	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), ".yaml") {
			text, err := os.ReadFile(filepath.Join(resourceDir(b), entry.Name()))
			must(t, err)
			out[entry.Name()] = string(text)
		}
	}
	return out
}

func minuteContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

var must, eventually = process.Must, process.Eventually
