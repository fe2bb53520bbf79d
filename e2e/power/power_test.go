//go:build power

package power

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/bench/rig"
	"kaas/e2e/process"
	"kaas/internal/testkit/clouddisk"
	"kaas/internal/testkit/testutil"
)

func TestAcknowledgedRecordsSurvivePowerFailures(t *testing.T) {
	rounds := 1
	if testutil.IsNightly() {
		rounds = 8
	}
	for round, seed := range testutil.Seeds(t, rounds) {
		for _, fileSystem := range []string{"ext4", "xfs"} {
			t.Run(fmt.Sprint(fileSystem, "-", round), func(t *testing.T) {
				t.Logf("KAAS_SEED=%d", seed)
				survivePowerFailures(t, fileSystem, newLedger(seed))
			})
		}
	}
}

func survivePowerFailures(t *testing.T, fileSystem string, l *ledger) {
	m := &machine{t: t, volume: newVolume(t, fileSystem)}
	m.start()
	m.createTopic(smallTopic, smallPartitions, "segment.bytes", "1048576")
	m.createTopic(largeTopic, 2, "segment.bytes", "2097152")
	m.createTopic(controlTopic, 1, "flush.messages", "9223372036854775807")

	// The syncs of large batches and of rolls also commit the file system's own journal. That could
	// hide a write-back that is not durable, so the first load has neither.
	m.cutUnderLoad(&load{ledger: l}, 6)
	l.verify(m)

	m.cutUnderLoad(&load{ledger: l, mixed: true}, 2)
	// What recovery has replayed must survive too.
	must(t, m.volume.CutPower())
	m.reboot()
	l.verify(m)
}

// machine is a broker on a volume.
type machine struct {
	t                    *testing.T
	volume               *clouddisk.Volume
	broker               *process.Process
	address, httpAddress string
}

func (m *machine) logDir() string { return filepath.Join(m.volume.Dir, "data") }

func (m *machine) start() {
	t, binary := m.t, os.Getenv("KAAS_BIN")
	if binary == "" {
		t.Fatal("KAAS_BIN must name the built broker; run the tests with `make power`")
	}
	var err error
	m.address, err = process.FreeAddress()
	must(t, err)
	m.httpAddress, err = process.FreeAddress()
	must(t, err)
	broker, err := process.Start("", binary, "broker", "--override", "log.dirs="+m.logDir(),
		"--override", "listeners=PLAINTEXT://"+m.address, "--override", "http.address="+m.httpAddress)
	must(t, err)
	m.broker = broker
	t.Cleanup(func() {
		broker.Kill()
		if t.Failed() {
			t.Logf("the output of a broker:\n%.4000s", broker.Said)
		}
	})
	client := m.client(kgo.RequestRetries(0))
	defer client.Close()
	process.Eventually(t, "the broker serves all partitions", func() bool {
		select {
		case <-broker.Ended():
			t.Fatal("the broker ended at its start")
		default:
		}
		if client.Ping(t.Context()) != nil {
			return false
		}
		ends, err := kadm.NewClient(client).ListEndOffsets(t.Context())
		return err == nil && ends.Error() == nil
	})
}

func (m *machine) reboot() {
	m.broker.Kill()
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
	return value
}

func (m *machine) hasRolledTwice(topic string) bool {
	segments, err := filepath.Glob(filepath.Join(m.logDir(), topic+"-0", "*.log"))
	must(m.t, err)
	return len(segments) > 2
}

// cutUnderLoad cuts the power when the journal has switched its halves at least so often, and has
// just begun to overwrite one. The records of that half are then in their logs alone.
func (m *machine) cutUnderLoad(l *load, leastTurns int64) {
	const turnsMetric, bytesMetric = "kaas_commit_journal_turns_total", "kaas_commit_journal_bytes_total"
	t, began := m.t, time.Now()
	stop := l.start(m)
	defer stop()
	for enough := false; !enough; {
		if l.turns.Load() > 1000 {
			t.Fatal("no segments roll")
		}
		rolled := !l.mixed || m.hasRolledTwice(smallTopic) && m.hasRolledTwice(largeTopic)
		process.Eventually(t, "the journal switches its halves", func() bool {
			must(t, l.firstError())
			turns := m.metric(turnsMetric)
			return l.turns.Swap(turns) < turns
		})
		enough = rolled && l.turns.Load() >= leastTurns
	}
	atTurn := m.metric(bytesMetric)
	process.Eventually(t, "the reused half is written", func() bool { return m.metric(bytesMetric) > atTurn })
	must(t, l.firstError())
	l.cut.Store(true)
	must(t, m.volume.CutPower())
	t.Logf("cut after %.1f s, %d switches and %d MB of journal", time.Since(began).Seconds(), l.turns.Load(), atTurn/1e6)
	m.broker.Kill()
	stop()
	m.reboot()
}
