//go:build power

package power

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/bench/rig"
	"kaas/e2e/process"
	"kaas/internal/testkit/clouddisk"
	"kaas/internal/testkit/harness"
)

// platform runs a broker, under this kernel or in a virtual machine.
type platform interface {
	// startBroker takes settings as KEY=VALUE.
	startBroker(settings []string) (address, httpAddress string)
	brokerRuns() bool
	// halt ends all that uses the volume, without a sync.
	halt()
	// countSegments looks at the first partition.
	countSegments(topic string) int
}

// machine is a broker on a volume.
type machine struct {
	platform
	t                    *testing.T
	volume               *clouddisk.Volume
	settings             []string
	address, httpAddress string
}

func newMachine(t *testing.T, fileSystem string) *machine {
	volume := newVolume(t, fileSystem)
	return &machine{platform: &host{t: t, volume: volume}, t: t, volume: volume}
}

func (m *machine) start() {
	m.address, m.httpAddress = m.startBroker(m.settings)
	m.awaitPartitions()
}

func (m *machine) awaitPartitions() {
	t := m.t
	client := m.client(kgo.RequestRetries(0))
	defer client.Close()
	process.Eventually(t, "the broker serves all partitions", func() bool {
		if !m.brokerRuns() {
			t.Fatal("the broker has ended")
		}
		if client.Ping(t.Context()) != nil {
			return false
		}
		ends, err := kadm.NewClient(client).ListEndOffsets(t.Context())
		return err == nil && ends.Error() == nil
	})
}

func (m *machine) reboot() {
	m.halt()
	must(m.t, m.volume.Remount())
	m.start()
}

func (m *machine) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(m.address), kgo.MetadataMinAge(100*time.Millisecond))...)
	must(m.t, err)
	return client
}

func (m *machine) createTopic(name string, partitions int32, key, value string) {
	client := m.client()
	defer client.Close()
	_, err := kadm.NewClient(client).CreateTopic(m.t.Context(), partitions, 1, map[string]*string{key: &value}, name)
	must(m.t, err)
}

func (m *machine) metric(name string) int64 {
	value, err := rig.Metric(m.httpAddress, name)
	must(m.t, err)
	return int64(value)
}

// host is the platform of the test itself.
type host struct {
	t      *testing.T
	volume *clouddisk.Volume
	broker *harness.Broker
}

func (h *host) startBroker(settings []string) (address, httpAddress string) {
	h.broker = harness.NewBroker(h.t, harness.Options{
		LogDir:   filepath.Join(h.volume.Dir, "data"),
		HTTP:     true,
		Settings: settings,
		MayCrash: true, // it runs on for a moment after its disk has lost power
	})
	h.broker.Launch()
	return h.broker.Address, h.broker.HTTPAddress
}

func (h *host) brokerRuns() bool { return !h.broker.Exited() }

func (h *host) halt() { h.broker.Kill() }

func (h *host) countSegments(topic string) int {
	segments, err := filepath.Glob(filepath.Join(h.broker.LogDir, topic+"-0", "*.log"))
	must(h.t, err)
	return len(segments)
}
