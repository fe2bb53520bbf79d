//go:build e2e

package e2e

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// shareSettings: with one network thread and one partition of state, what one request starts is stored before
// what a later request starts. No lock ends unless a group asks for it.
var shareSettings = []string{
	"num.network.threads=1", "share.coordinator.state.topic.num.partitions=1", "share.coordinator.append.linger.ms=0",
	"group.share.min.record.lock.duration.ms=1000", "group.share.max.record.lock.duration.ms=900000",
}

var longLocks = []string{"share.record.lock.duration.ms", "900000"}

const shareSteps = 80

// TestRandomShareAsKafka walks at random through ShareFetch and ShareAcknowledge, good and bad, from several members.
// KAAS_SEED=n repeats a walk, KAAS_WALKS=n says how many there are.
func TestRandomShareAsKafka(t *testing.T) {
	t.Parallel()
	needJava(t)
	testutil.Nightly(t, "some minutes")
	settings := slices.Concat(walkSettings, dataSettings, shareSettings)
	walkShare(t, [2]*harness.Broker{startBroker(t, settings...), startReference(t, settings...)}, walkSeeds(t, 200))
}

// The kind of a walk is its seed modulo shareKinds.
const (
	shareTwoPartitions = iota
	shareFewLocks
	shareTransactions
	shareDeletions
	shareKinds
)

type shareWalk struct {
	*sharePair
	random *rand.Rand
	kind   uint64
	fence  *shareFence

	members []*shareMember
	// keeper loads the partitions and keeps a session: Kafka unloads them when a group's last one disconnects.
	keeper     *shareMember
	partitions []int32
	start      int64 // of the log of partition 0
	ends       [2]int64
	bounds     []int64 // where the batches of partition 0 end
	marked     int64   // the end of the last transaction marker
	delivered  int64   // the end of the highest record that was delivered from partition 0
	txn        shareTransaction
	ended      bool // by a deliberate difference, after which nothing can be compared
}

// shareTransaction is the producer of a walk's transactions.
type shareTransaction struct {
	open      bool
	producers [2]int64
	epochs    [2]int16
	sequence  int32
}

func walkShare(t *testing.T, brokers [2]*harness.Broker, seeds []uint64) {
	unique := time.Now().UnixNano()
	fence := newShareFence(t, brokers, fmt.Sprint("share-fence-", unique))
	(&txnPair{groupPair: &groupPair{pair: fence.pair}}).awaitTransactions(t)
	failed := 0
	for _, seed := range seeds {
		if !t.Run(fmt.Sprint("KAAS_SEED=", seed), func(t *testing.T) {
			fence.t = t
			w := &shareWalk{random: rand.New(rand.NewPCG(seed, 3)), kind: seed % shareKinds, fence: fence, partitions: []int32{0}}
			w.run(t, brokers, fmt.Sprintf("share-%d-%d", unique, seed))
		}) {
			if failed++; failed == 8 {
				break
			}
		}
	}
}

func (w *shareWalk) rarely(times int) bool { return w.random.IntN(times) == 0 }

func (w *shareWalk) run(t *testing.T, brokers [2]*harness.Broker, name string) {
	configs := append([]string{"share.delivery.count.limit", pick(w.random, "2", "3", "5", "8"), "share.renew.acknowledge.enable", fmt.Sprint(!w.rarely(5))}, longLocks...)
	switch w.kind {
	case shareTwoPartitions:
		w.partitions = []int32{0, 1}
	case shareFewLocks:
		configs = append(configs, "share.partition.max.record.locks", "100")
	case shareTransactions:
		configs = append(configs, "share.isolation.level", pick(w.random, "read_committed", "read_committed", "read_uncommitted"))
	}
	w.sharePair = newSharePair(t, brokers, newPair(t, brokers, name, int32(len(w.partitions))), configs...)
	w.keeper = w.member("keeper")
	for i := range 3 {
		w.members = append(w.members, w.member(fmt.Sprint("m", i)))
	}
	w.load(make([]int64, len(w.partitions)))
	if w.walk(shareSteps) && w.rarely(3) {
		w.recreate()
	}
	w.deleteTopic()
}

// walk reports whether it has made all steps.
func (w *shareWalk) walk(steps int) bool {
	for i := 0; i < steps && !w.ended; i++ {
		w.step(pick(w.random, w.members...))
	}
	if !w.ended {
		w.describe(w.partitions...)
	}
	return !w.ended
}

func (w *shareWalk) step(m *shareMember) {
	switch n := w.random.IntN(100); {
	case n < 16:
		w.write(pick(w.random, w.partitions...), w.kind == shareTransactions && !w.rarely(3))
	case n < 55 || n < 85 && m.epochs[0] == 0 && !w.rarely(10):
		w.fetch(m)
	case n < 85:
		q := w.someRequest(m)
		q.acknowledge, q.open = true, w.rarely(40)
		w.addAcks(m, &q, shareRelease, shareRelease)
		w.ask(m, q)
	case n < 88:
		q := shareRequest{acknowledge: w.rarely(2), close: true, v1: w.rarely(4)}
		w.addAcks(m, &q, shareRelease)
		w.ask(m, q)
		m.held = [2][]int64{}
		w.fence.await()
	case n < 89:
		w.disconnect(m)
		w.fence.await()
	case n < 90:
		w.reset()
	case n < 93:
		w.describe(w.partitions...)
	case w.kind == shareTransactions:
		w.endTransaction()
	case w.kind == shareDeletions && n < 96:
		w.deleteRecords()
	}
}

// load sets the start offsets and makes both brokers load the partitions, which a fetch that does not wait would not see.
func (w *shareWalk) load(offsets []int64) {
	w.alter(offsets...)
	for _, p := range w.partitions {
		for w.write(p, false); w.ends[p] <= offsets[p]; {
			w.write(p, false)
		}
		q := shareRequest{open: true, maxRecords: 1, batchSize: 1, maxBytes: 1 << 20, waitMs: 10_000, recordLimit: true, parts: []sharePart{{partition: p}}}
		w.keeper.held[p] = nil
		if first := w.askPast(w.keeper, q); first.empty() && w.askPast(w.keeper, q).empty() { // the first may be before the log's start
			w.t.Fatal("neither broker delivers a record")
		}
		if w.ended {
			return
		}
		offset := w.keeper.held[p][0]
		w.ask(w.keeper, shareRequest{acknowledge: true, parts: []sharePart{{partition: p, acks: []shareAck{{offset, offset, []int8{pick(w.random, shareAccept, shareRelease)}}}}}})
	}
}

// reset alters the offsets. Kafka notices that only after all sessions have disconnected.
func (w *shareWalk) reset() {
	w.endTransaction()
	for _, m := range w.members {
		w.disconnect(m)
	}
	w.fence.await()
	w.disconnect(w.keeper)
	offsets := make([]int64, len(w.partitions))
	for i := range offsets {
		offsets[i] = w.random.Int64N(w.ends[i] + 5)
	}
	if w.kind == shareTransactions { // Kafka fails a fetch that starts inside an aborted batch
		offsets[0] = pick(w.random, w.bounds...)
	}
	w.delivered = offsets[0]
	w.load(offsets)
}

func (w *shareWalk) someRequest(m *shareMember) shareRequest {
	q := shareRequest{v1: w.rarely(5), open: m.epochs[0] == 0}
	if w.rarely(30) {
		q.open, q.skew = false, pick[int32](w.random, 1000, -1000)
	}
	return q
}

func (w *shareWalk) fetch(m *shareMember) {
	q := w.someRequest(m)
	q.open = q.open || w.rarely(30)
	q.maxRecords = pick[int32](w.random, 1, 2, 5, 10, 20, 50, 500, 500, math.MaxInt32)
	q.batchSize = pick[int32](w.random, 1, 5, 20, 500, 500)
	q.maxBytes, q.recordLimit = 1<<20, !q.v1 && w.rarely(2)
	if len(w.partitions) > 1 { // which partition Kafka serves first depends on its caches
		q.maxRecords = math.MaxInt32
	} else if w.rarely(6) {
		q.maxBytes = pick[int32](w.random, 0, 1, 300, 1000)
	}
	switch {
	case q.open && !w.rarely(15) || w.rarely(2):
		for _, p := range w.partitions {
			if q.open && !w.rarely(8) || w.rarely(3) {
				q.parts = append(q.parts, sharePart{partition: p})
			}
		}
	case w.kind == shareFewLocks || w.rarely(3):
		// Kafka acquires while the acknowledgements are being written, so whether it sees their effect is chance.
		q.maxRecords = 0
		if w.addAcks(m, &q, shareRelease); q.renew && !w.rarely(8) {
			q.maxBytes = 0
		}
	default:
		w.addAcks(m, &q, shareAccept)
	}
	if w.rarely(25) {
		q.parts = append(q.parts, w.unknownPart())
	}
	if w.rarely(15) {
		q.forgotten = []sharePart{pick(w.random, sharePart{partition: pick(w.random, w.partitions...)}, w.unknownPart())}
	}
	w.askPast(m, q)
}

func (w *shareWalk) unknownPart() sharePart {
	return pick(w.random, sharePart{topic: 1}, sharePart{partition: 7})
}

// ask is that of sharePair, but allows for endsAtHeldStart.
func (w *shareWalk) ask(m *shareMember, q shareRequest) {
	w.t.Helper()
	w.note("%s %s", m.id, q)
	answers := [2]shareAnswer{w.askOne(0, m, q), w.askOne(1, m, q)}
	if !w.endsAtHeldStart(q, answers) {
		w.compare(m, answers)
	}
}

// endsAtHeldStart ends the walk at the difference that compareDeletedLocks shows: only Kafka refuses
// an acknowledgement, and it names an offset that only kaas's start offset has passed.
func (w *shareWalk) endsAtHeldStart(q shareRequest, answers [2]shareAnswer) bool {
	if !w.deleted || answers[0].ackCode != 0 || answers[1].ackCode != kerr.InvalidRecordState.Code {
		return false
	}
	theirs := w.startOffset(1)
	if theirs > w.start {
		return false
	}
	// kaas's stored start offset may be one write behind. The keeper holds no record, so its
	// acknowledgement succeeds only before the current one.
	passed := func(a shareAck) bool {
		offset := max(a.first, theirs)
		probe := w.askOne(0, w.keeper, acknowledgement(offset, offset, shareAccept))
		return offset <= a.last && probe.code == 0 && probe.ackCode == 0
	}
	for _, p := range q.parts {
		if p.topic == 0 && p.partition == 0 && slices.ContainsFunc(p.acks, passed) {
			w.t.Logf("known: after a deletion Kafka's start offset stays at %d", theirs)
			w.ended = true
			return true
		}
	}
	return false
}

// askPast is ask with two more deliberate differences. After a read that finds only aborted records, kaas reads on for a
// while, and Kafka leaves that to the next request. And Kafka may deliver the deleted records of a batch that the log starts in.
func (w *shareWalk) askPast(m *shareMember, q shareRequest) shareAnswer {
	w.note("%s %s", m.id, q)
	answers := [2]shareAnswer{w.askOne(0, m, q), w.askOne(1, m, q)}
	if w.endsAtHeldStart(q, answers) {
		return answers[0]
	}
	if ours, theirs := answers[0].acquired[0], answers[1].acquired[0]; len(ours) > 0 && len(theirs) > 0 && theirs[0] < w.start && ours[0] == w.start {
		w.t.Log("known: Kafka delivers records before the log start offset")
		w.ended = true
		return answers[0]
	}
	if w.kind != shareTransactions && !w.deleted || answers[0].code != 0 {
		return w.compare(m, answers)
	}
	// After a deletion Kafka may go back before the log start offset, and need another request to leave it.
	// Only the first request has the acknowledgements, so then the records alone can be compared.
	q.open, q.skew, q.parts, q.forgotten = false, 0, nil, nil
	const tries = 1000 // more than a walk has aborted records
	for i := 0; i < tries && answers[0].empty() && w.delivered < w.marked && q.maxRecords > 0 && q.maxBytes > 0; i++ {
		if again := w.askOne(0, m, q); !again.empty() {
			answers[0] = again
		}
	}
	for i := 0; i < tries && !answers[0].empty() && answers[1].empty(); i++ {
		if answers[1] = w.askOne(1, m, q); slices.Equal(answers[0].acquired[0], answers[1].acquired[0]) {
			answers[1].text = answers[0].text
		}
	}
	for _, offset := range answers[0].acquired[0] {
		w.delivered = max(w.delivered, offset+1)
	}
	return w.compare(m, answers)
}

// addAcks acknowledges some of what the member was given. Types are drawn from the usual ones and more.
func (w *shareWalk) addAcks(m *shareMember, q *shareRequest, more ...int8) {
	types := append([]int8{shareAccept, shareAccept, shareReject, shareGap}, more...)
	if w.rarely(2) {
		types = more
	}
	if q.renew = !q.v1 && w.rarely(8); q.renew || w.rarely(30) {
		types = append(types, shareRenew)
	}
	for _, p := range w.partitions {
		part, held := sharePart{partition: p}, m.held[p]
		m.held[p] = nil
		for len(held) > 0 {
			n, most := 1, pick(w.random, 1, 3, 10, 1000, 1000)
			for n < min(len(held), most) && held[n] == held[n-1]+1 {
				n++
			}
			a := shareAck{held[0], held[n-1], []int8{pick(w.random, types...)}}
			for each := w.rarely(3); each && len(a.types) < n; {
				a.types = append(a.types, pick(w.random, types...))
			}
			if w.rarely(5) {
				m.held[p] = append(m.held[p], held[:n]...)
			} else {
				part.acks = append(part.acks, a)
			}
			held = held[n:]
		}
		if w.rarely(8) {
			part.acks = append(part.acks, w.badAck(p, types))
		}
		if len(part.acks) > 0 || w.rarely(3) {
			q.parts = append(q.parts, part)
		}
	}
	if w.rarely(25) {
		part := w.unknownPart()
		part.acks = []shareAck{{0, 0, []int8{shareAccept}}}
		q.parts = append(q.parts, part)
	}
}

func (w *shareWalk) badAck(partition int32, types []int8) shareAck {
	offset, one := w.random.Int64N(w.ends[partition]+3), []int8{pick(w.random, types...)}
	return pick(w.random,
		shareAck{offset, offset, one}, shareAck{offset, offset, one}, shareAck{offset, offset - 1, one},
		shareAck{w.ends[partition], math.MaxInt64, one}, shareAck{-1, -1, one}, shareAck{-2, -2, one},
		shareAck{offset, offset, nil}, shareAck{offset, offset + 2, []int8{1, 1}}, shareAck{offset, offset, []int8{pick[int8](w.random, -1, 5)}})
}

// write appends one batch.
func (w *shareWalk) write(partition int32, transactional bool) {
	values := make([]string, pick(w.random, 1, 1, 3, 8, 20, 45))
	for i := range values {
		values[i] = fmt.Sprint(w.ends[partition] + int64(i))
	}
	w.note("partition %d gets %d-%d, transactional %t", partition, w.ends[partition], w.ends[partition]+int64(len(values))-1, transactional)
	x := &w.txn
	for side, conn := range w.conns {
		if transactional && !x.open && x.sequence == 0 {
			w.retry(func() int16 {
				r := exchange(w.t, conn, &kmsg.InitProducerIDRequest{Version: 5, TransactionalID: &w.group, TransactionTimeoutMillis: walkTimeoutMs, ProducerID: -1, ProducerEpoch: -1}).(*kmsg.InitProducerIDResponse)
				x.producers[side], x.epochs[side] = r.ProducerID, r.ProducerEpoch
				return r.ErrorCode
			})
		}
		q := w.produce(side, 12, -1, partition, rawBatch(time.Now().UnixMilli(), func(b []byte) {
			if transactional {
				b[22] |= 0x10
				binary.BigEndian.PutUint64(b[43:], uint64(x.producers[side]))
				binary.BigEndian.PutUint16(b[51:], uint16(x.epochs[side]))
				binary.BigEndian.PutUint32(b[53:], uint32(x.sequence))
			}
		}, values...)).(*kmsg.ProduceRequest)
		if transactional {
			q.TransactionID = &w.group
		}
		w.retry(func() int16 {
			return exchange(w.t, conn, q).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
		})
	}
	w.ends[partition] += int64(len(values))
	if w.bounds = append(w.bounds, w.ends[0]); transactional {
		x.open, x.sequence = true, x.sequence+int32(len(values))
	}
}

// retry repeats a request of the walk's own until it has no error.
func (w *shareWalk) retry(ask func() int16) {
	w.t.Helper()
	eventually(w.t, walkPatience, func() error { return kerr.ErrorForCode(ask()) })
}

func (w *shareWalk) endTransaction() {
	x := &w.txn
	if !x.open {
		return
	}
	commit := w.rarely(3)
	w.aborted = w.aborted || !commit
	w.note("marker at %d, commit %t", w.ends[0], commit)
	for side, conn := range w.conns {
		w.retry(func() int16 {
			return exchange(w.t, conn, &kmsg.EndTxnRequest{Version: 5, TransactionalID: w.group, ProducerID: x.producers[side], ProducerEpoch: x.epochs[side], Commit: commit}).(*kmsg.EndTxnResponse).ErrorCode
		})
	}
	(&txnPair{groupPair: &groupPair{pair: w.pair}}).settle(w.t, w.group)
	w.txn = shareTransaction{}
	w.ends[0]++
	w.marked = w.ends[0]
}

func (w *shareWalk) deleteRecords() {
	w.start = max(w.start, pick(w.random, pick(w.random, w.bounds...), w.random.Int64N(w.ends[0]+1)))
	w.deleteBefore(w.start)
}

func (w *shareWalk) deleteTopic() {
	w.endTransaction()
	for side, conn := range w.conns {
		r := exchange(w.t, conn, &kmsg.DeleteTopicsRequest{Version: 3, TopicNames: []string{w.topic}, TimeoutMillis: 10_000})
		must(w.t, kerr.ErrorForCode(r.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode))
		eventually(w.t, walkPatience, func() error {
			r := exchange(w.t, conn, &kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{{Topic: &w.topic}}})
			if r.(*kmsg.MetadataResponse).Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
				return fmt.Errorf("%s still has the topic", sides[side])
			}
			return nil
		})
	}
}

// recreate replaces the topic while members hold its records. They acknowledge those, and go on with the new topic.
func (w *shareWalk) recreate() {
	w.deleteTopic()
	w.note("the topic is created again; the old one is topic 2")
	w.pair = newPair(w.t, w.brokers, w.topic, int32(len(w.partitions)))
	w.topics = [][2][16]byte{w.ids, w.topics[1], w.topics[0]}
	for _, m := range w.members {
		q := shareRequest{acknowledge: true}
		w.addAcks(m, &q, shareRelease)
		for i := range q.parts {
			q.parts[i].topic = 2 - q.parts[i].topic
		}
		w.ask(m, q)
		w.ask(m, shareRequest{open: true, maxRecords: 5, maxBytes: 1 << 20, parts: []sharePart{{topic: 2}}})
		w.disconnect(m)
	}
	w.start, w.ends, w.bounds, w.marked, w.delivered = 0, [2]int64{}, nil, 0, 0
	w.load(make([]int64, len(w.partitions)))
	w.walk(shareSteps / 4)
}

// shareFence waits for the records of an ended session, which Kafka releases after its response. It accepts
// records of another group, whose writes are stored behind that release.
type shareFence struct {
	*sharePair
	holder *shareMember
}

func newShareFence(t *testing.T, brokers [2]*harness.Broker, name string) *shareFence {
	f := &shareFence{sharePair: newSharePair(t, brokers, newPair(t, brokers, name, 1), longLocks...)}
	f.holder = f.member("holder")
	f.alter(0)
	return f
}

// await writes twice, because Kafka may answer writes that it has stored together in any order.
func (f *shareFence) await() {
	for range 2 {
		if len(f.holder.held[0]) == 0 {
			(&cleaned{t: f.t, pair: f.pair}).put(rawBatch(time.Now().UnixMilli(), nil, make([]string, 20)...))
			f.ask(f.holder, shareRequest{maxRecords: 20, batchSize: 20, maxBytes: 1 << 20, waitMs: 10_000, parts: []sharePart{{}}})
		}
		offset := f.holder.held[0][0]
		f.holder.held[0] = f.holder.held[0][1:]
		f.ask(f.holder, shareRequest{acknowledge: true, parts: []sharePart{{acks: []shareAck{{offset, offset, []int8{shareAccept}}}}}})
	}
	f.trace = nil
}
