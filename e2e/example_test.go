//go:build e2e

package e2e

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// CONTRIBUTING.md shows this test as its example.
func TestRecordSurvivesAKill(t *testing.T) {
	b := startBroker(t) // takes more lines of server.properties
	b.CreateTopic(t, "orders", 1, nil)
	must(t, b.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	b.Kill()
	b.Start()
	if end := endOffsets(t, b, "orders")[0]; end != 1 {
		t.Errorf("the log ends at %d, want 1", end)
	}
}
