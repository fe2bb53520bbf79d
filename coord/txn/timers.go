package txn

import (
	"maps"
	"slices"

	"kaas/coord"
)

// txnExpirationsPerTurn tombstones, so that a look over a million ids neither holds the shard nor fills the memory.
const txnExpirationsPerTurn = 2_000

// abortTimedOut aborts transactions that are open for longer than their producer
// has asked for.
func (m *Machine) abortTimedOut(t *coord.Turn) {
	t.Schedule(&m.timeouts, t.NowMs+m.config.AbortTimedOutIntervalMs)
	for _, id := range slices.Sorted(maps.Keys(m.ongoing)) {
		x := m.ongoing[id]
		if x.startedAtMs+int64(x.timeoutMs) >= t.NowMs {
			continue
		}
		m.logger.Info("a transaction is aborted because it timed out", "transactionalId", id, "producerId", x.producerID, "epoch", x.epoch,
			"startMs", x.startMs, "timeoutMs", x.timeoutMs)
		if m.fence(t, x) == 0 { // else it did not fit, is logged, and tried again by the next look
			m.counts.TimedOut.Add(1)
		}
	}
}

// removeExpired forgets ids that were not used for transactional.id.expiration.ms,
// in turns of bounded size.
func (m *Machine) removeExpired(t *coord.Turn) {
	if len(m.expiryLeft) == 0 {
		for id, x := range m.transactions {
			if m.expired(t, x) {
				m.expiryLeft = append(m.expiryLeft, id)
			}
		}
		slices.Sort(m.expiryLeft)
	}
	n := min(len(m.expiryLeft), txnExpirationsPerTurn)
	for _, id := range m.expiryLeft[:n] {
		if x := m.transactions[id]; x != nil && m.expired(t, x) {
			if err := t.Emit(tombstone(id)); err != nil {
				m.logger.Error("a tombstone does not fit into max.message.bytes of the transaction log", "transactionalId", id, "error", err)
			}
		}
	}
	if m.expiryLeft = m.expiryLeft[n:]; len(m.expiryLeft) > 0 {
		t.Schedule(&m.expiry, t.NowMs)
		return
	}
	m.expiryLeft = nil
	t.Schedule(&m.expiry, t.NowMs+m.config.RemoveExpiredIntervalMs)
}

func (m *Machine) expired(t *coord.Turn, x *transaction) bool {
	return x.state != Ongoing && !x.state.prepared() && x.updatedAtMs <= t.NowMs-m.config.ExpirationMs
}
