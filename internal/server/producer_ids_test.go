package server

import (
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
)

// Producers of the cluster that had the address before may still be running.
func TestNewClusterGivesOutNewProducerIDs(t *testing.T) {
	f := newFakeCluster(t)
	highest := int64(0)
	check := func(mode string, address net.Addr) {
		client, err := kgo.NewClient(kgo.SeedBrokers(address.String()))
		testutil.Must(t, err)
		defer client.Close()
		id, _, err := client.ProducerID(t.Context())
		if err != nil || id <= highest {
			t.Errorf("%s: producer id %d after %d: %v", mode, id, highest, err)
		}
		highest = id
	}
	check("standalone", startIn(t, t.TempDir()).Addr("PLAINTEXT"))
	check("cluster", f.startBroker().Addr("PLAINTEXT"))
	dev, _, err := startFromEnv(t, true, t.TempDir(), appsPlaintext)
	testutil.Must(t, err)
	check("dev", dev.Addr("APPS"))
}
