//go:build power

package power

import (
	"fmt"
	"testing"
	"time"

	"kaas/e2e/process"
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
				survivePowerFailures(newMachine(t, fileSystem), newLedger(seed))
			})
		}
	}
}

func survivePowerFailures(m *machine, l *ledger) {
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
	must(m.t, m.volume.CutPower())
	m.reboot()
	l.verify(m)
}

func (m *machine) hasRolledTwice(topic string) bool { return m.countSegments(topic) > 2 }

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
	m.halt()
	stop()
	m.reboot()
}
