//go:build e2e

package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/testkit/harness"
)

// shareAnswers compares ShareFetch and ShareAcknowledge. The brokers need shareSettings and a cleaner that runs.
func shareAnswers(t *testing.T, brokers [2]*harness.Broker) {
	t.Run("walks", func(t *testing.T) { walkShare(t, brokers, []uint64{0, 1, 2, 3}) })
	t.Run("lock timeouts", func(t *testing.T) { compareLockTimeouts(t, brokers) })
	t.Run("deleted locks", func(t *testing.T) { compareDeletedLocks(t, brokers) })
	t.Run("compaction", func(t *testing.T) { compareShareCompaction(t, brokers) })
}

// waitingFetch is answered as soon as partition 0 has records for it.
func waitingFetch(maxRecords int32) shareRequest {
	return shareRequest{maxRecords: maxRecords, batchSize: 500, maxBytes: 1 << 20, waitMs: 20_000, parts: []sharePart{{}}}
}

func acknowledgement(first, last int64, types ...int8) shareRequest {
	return shareRequest{acknowledge: true, parts: []sharePart{{acks: []shareAck{{first, last, types}}}}}
}

// compareLockTimeouts lets a batch's lock end twice, which is the group's delivery limit. A late machine gets the same answers.
func compareLockTimeouts(t *testing.T, brokers [2]*harness.Broker) {
	p := newPair(t, brokers, "share-locks", 1)
	s := newSharePair(t, brokers, p, "share.record.lock.duration.ms", "1000", "share.delivery.count.limit", "2")
	s.alter(0)
	(&cleaned{t: t, pair: p}).put(rawBatch(time.Now().UnixMilli(), nil, "a", "b", "c"))
	first, second := s.member("first"), s.member("second")
	mustContain(t, s.ask(first, waitingFetch(10)).text, "0-2x1")
	mustContain(t, s.ask(second, waitingFetch(10)).text, "0-2x2")
	// The next batch's locks end after those of the first.
	(&cleaned{t: t, pair: p}).put(rawBatch(time.Now().UnixMilli(), nil, "d"))
	mustContain(t, s.ask(first, waitingFetch(10)).text, "acquired 3-3x1,")
	mustContain(t, s.ask(second, waitingFetch(10)).text, "acquired 3-3x2,")
	mustContain(t, s.ask(first, acknowledgement(3, 3, shareAccept)).text, "error 121")
}

// compareDeletedLocks shows a deliberate difference. Locks on deleted records hold back Kafka's start
// offset, while kaas forgets them. Both brokers ignore an acknowledgement before their start offset,
// so only Kafka refuses the second one of a later record.
func compareDeletedLocks(t *testing.T, brokers [2]*harness.Broker) {
	p := newPair(t, brokers, "share-deleted-locks", 1)
	s := newSharePair(t, brokers, p, longLocks...)
	s.alter(0)
	log := &cleaned{t: t, pair: p}
	log.put(rawBatch(time.Now().UnixMilli(), nil, "a", "b", "c"))
	m := s.member("holder")
	mustContain(t, s.ask(m, waitingFetch(10)).text, "acquired 0-2x1,")
	s.deleteBefore(3)
	log.put(rawBatch(time.Now().UnixMilli(), nil, "d"))
	// The brokers notice the deletion when they read the released record.
	s.ask(m, acknowledgement(0, 0, shareRelease))
	for side := range sides {
		answer := s.askOne(side, m, waitingFetch(10))
		if answer.empty() {
			answer = s.askOne(side, m, waitingFetch(10))
		}
		mustContain(t, answer.text, "acquired 3-3x1,")
	}
	accept := acknowledgement(3, 3, shareAccept)
	mustContain(t, s.ask(m, accept).text, "0/0: error 0")
	// A write stores the start offset as it was before, so one more is needed.
	log.put(rawBatch(time.Now().UnixMilli(), nil, "e"))
	mustContain(t, s.ask(m, waitingFetch(10)).text, "acquired 4-4x1,")
	s.ask(m, acknowledgement(4, 4, shareRelease))

	wantStart := [2]int64{4, 3}
	wantCode := [2]int16{0, kerr.InvalidRecordState.Code}
	for side, name := range sides {
		if got := s.startOffset(side); got != wantStart[side] {
			t.Errorf("%s has start offset %d, want %d", name, got, wantStart[side])
		}
		if got := s.askOne(side, m, accept).ackCode; got != wantCode[side] {
			t.Errorf("%s answers the second acknowledgement with %d, want %d", name, got, wantCode[side])
		}
	}
}

// compareShareCompaction lets the cleaner remove records that are released, held, and not yet delivered.
func compareShareCompaction(t *testing.T, brokers [2]*harness.Broker) {
	p := newPair(t, brokers, "share-compacted", 1, "cleanup.policy", "compact", "segment.bytes", "1048576", "min.cleanable.dirty.ratio", "0.001")
	s := newSharePair(t, brokers, p, longLocks...)
	s.alter(0)
	c := &cleaned{t: t, brokers: brokers, pair: p, stamp: time.Now().UnixMilli()}
	put := func(keys string) {
		var records []keyValue
		for _, key := range keys {
			records = append(records, keyValue{fmt.Sprint(key), []byte("value")})
		}
		c.put(keyedBatch(t, c.stamp, 0, records))
	}
	// The last batch replaces the records with small letters.
	for _, keys := range []string{"abc", "dAe", "fgh", "BCi", "jkl", "mno", "pDq", "abcdefghijklmnopq"} {
		put(keys)
	}
	a, b := s.member("a"), s.member("b")
	for range 3 {
		s.ask(a, waitingFetch(3))
	}
	s.ask(a, acknowledgement(0, 5, shareRelease))
	c.fill()
	c.awaitCleaner()
	mustContain(t, s.ask(b, waitingFetch(1)).text, "acquired 3-5x2,")
	s.ask(a, acknowledgement(6, 8, shareRelease))
	mustContain(t, s.ask(b, waitingFetch(1)).text, "acquired 9-11x1,")
	mustContain(t, s.ask(b, waitingFetch(1)).text, "acquired 18-20x1,")
	s.ask(b, acknowledgement(9, 15, shareAccept))
	s.ask(b, acknowledgement(3, 5, shareGap, shareAccept, shareGap))
	s.describe(0)
	s.ask(b, acknowledgement(9, 20, shareAccept))
	s.ask(b, waitingFetch(1))
	s.ask(b, acknowledgement(21, 37, shareAccept))
	s.describe(0)
}
