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
	for mode, start := range map[string]func(dir string) *configured{
		"standalone": func(dir string) *configured { return startIn(t, dir) },
		"cluster":    func(dir string) *configured { return f.startBroker("log.dirs=" + dir) },
	} {
		run := func(volume, dir string) {
			c := start(dir)
			check(mode+" on "+volume, c.Addr("PLAINTEXT"))
			c.end()
		}
		dir := t.TempDir()
		run("a new volume", dir)
		snapshot := copyOfVolume(t, dir)
		run("the same volume", dir)
		run("a snapshot", snapshot)
	}
	dev, _, err := startFromEnv(t, true, t.TempDir(), appsPlaintext)
	testutil.Must(t, err)
	check("dev", dev.Addr("APPS"))
}
