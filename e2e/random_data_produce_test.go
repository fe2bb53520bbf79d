//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// writtenPart is what a produce request writes to one partition.
type writtenPart struct {
	topic     *dataTopic // nil: one that is not there
	partition int32
	batch     *dataBatch
	none      bool // empty records
}

func (p *writtenPart) String() string {
	name := "nowhere"
	if p.topic != nil {
		name = p.topic.name[:6]
	}
	return fmt.Sprintf("%s-%d: %v", name, p.partition, p.batch)
}

// produceRequest asks a side to write parts; apart: each part names its topic anew.
func (w *dataWalk) produceRequest(side int, version, acks int16, id *string, parts []writtenPart, apart bool) *kmsg.ProduceRequest {
	q := kmsg.NewPtrProduceRequest()
	q.Version, q.Acks, q.TimeoutMillis, q.TransactionID = version, acks, 10_000, id
	for _, p := range parts {
		name, topicID := "nowhere", [16]byte{9}
		if p.topic != nil {
			name, topicID = p.topic.name, p.topic.ids[side]
		}
		at := slices.IndexFunc(q.Topics, func(t kmsg.ProduceRequestTopic) bool { return t.Topic == name })
		if at < 0 || apart {
			one := kmsg.NewProduceRequestTopic()
			one.Topic, one.TopicID = name, topicID
			q.Topics, at = append(q.Topics, one), len(q.Topics)
		}
		one := kmsg.NewProduceRequestTopicPartition()
		one.Partition, one.Records = p.partition, []byte{}
		if !p.none {
			one.Records = p.batch.encode(w.producerID(side, p.batch.producer))
		}
		q.Topics[at].Partitions = append(q.Topics[at].Partitions, one)
	}
	return q
}

// produce writes parts to both.
func (w *dataWalk) write(a *dataActor, version, acks int16, id *string, parts []writtenPart, apart bool) ([2]kmsg.Response, error) {
	what := fmt.Sprintf("Produce v%d acks %d id %s", version, acks, quoted(id))
	for i := range parts {
		what += "\n      " + parts[i].String()
		if t := parts[i].topic; t != nil && parts[i].partition >= 0 && int(parts[i].partition) < len(t.logs) {
			t.logs[parts[i].partition].unread = true
		}
	}
	build := func(side int) kmsg.Request { return w.produceRequest(side, version, acks, id, parts, apart) }
	if acks != 0 {
		answers, err := w.ask(a, what, build)
		if err == nil && acks == 1 {
			err = w.visible(a)
		}
		if err == nil && answers[0] != nil && refusesAll(answers[0].(*kmsg.ProduceResponse)) {
			return answers, nil
		}
		return answers, stricter(err, parts)
	}
	var requests [2]kmsg.Request
	for side := range sides {
		if err := write(a.conns[side], build(side)); err != nil {
			return [2]kmsg.Response{}, fmt.Errorf("%s: %s: %w", sides[side], what, err)
		}
		requests[side] = w.topics[0].lookup(5, -1, -1) // answered behind the one that is not
		if err := write(a.conns[side], requests[side]); err != nil && !closedBy(err) {
			return [2]kmsg.Response{}, fmt.Errorf("%s: %s: %w", sides[side], what, err)
		}
	}
	w.trace = append(w.trace, a.symbol+" "+what)
	w.requests++
	_, err := w.receive(a, what+", and ListOffsets", requests)
	if err == nil {
		err = w.visible(a)
	}
	return [2]kmsg.Response{}, stricter(err, parts)
}

// visible returns when all that was written can be read: in Kafka at once, in kaas with its commit, which ListOffsets waits for.
func (w *dataWalk) visible(a *dataActor) error {
	for _, t := range w.topics {
		if _, err := w.at(a, 0, t.lookup(4, -1, -1)); err != nil {
			return err
		}
	}
	return nil
}

func refusesAll(r *kmsg.ProduceResponse) bool {
	for _, t := range r.Topics {
		if slices.ContainsFunc(t.Partitions, func(p kmsg.ProduceResponseTopicPartition) bool { return p.ErrorCode == 0 }) {
			return false
		}
	}
	return true
}

// stricter ends a walk at a batch that only Kafka takes: one with wrong offset deltas, or a compressed one with a wrong record
// length (docs/reference/differences.md). The logs can't be compared any more.
func stricter(err error, parts []writtenPart) error {
	if err != nil && strings.HasPrefix(err.Error(), "DIFFERENCE") && slices.ContainsFunc(parts, func(p writtenPart) bool { return p.batch.stricter }) {
		return errEnd{"known: kaas refuses wrong offset deltas and record lengths in every batch"}
	}
	return err
}

func (w *dataWalk) someAcks() int16 { return pick(w.random, int16(-1), -1, -1, -1, 1, 1, 0) }

func (w *dataWalk) produceVersion() int16 { return pick(w.random, w.version(3, 13), 13, 12, 9) }

func (w *dataWalk) version(from, to int16) int16 { return from + int16(w.random.IntN(int(to-from)+1)) }

// produceBatch writes one batch, of which some are bad.
func produceBatch(w *dataWalk, a *dataActor) error {
	topic, partition := w.somePartition()
	d := w.someBatch(topic)
	if w.rarely(3) {
		w.spoil(d)
	}
	acks := w.someAcks()
	if w.rarely(30) {
		acks = pick(w.random, int16(2), -2, 32767)
	}
	parts := []writtenPart{{topic: topic, partition: partition, batch: d, none: w.rarely(60)}}
	if w.rarely(30) {
		parts[0].partition = pick(w.random, int32(9), -1, 2)
	}
	if w.rarely(40) {
		parts[0].topic = nil
	}
	var id *string
	if w.rarely(30) {
		id = ptr(w.txns[0].id)
	}
	_, err := w.write(a, w.produceVersion(), acks, id, parts, false)
	return err
}

// produceToMany writes to several partitions at once, some of which may be the same, or not there.
func produceToMany(w *dataWalk, a *dataActor) error {
	var parts []writtenPart
	again, acks := w.rarely(5), w.someAcks()
	for range 2 + w.random.IntN(4) {
		topic, partition := w.somePartition()
		p := writtenPart{topic: topic, partition: partition, batch: w.someBatch(topic)}
		if w.rarely(6) && !again && acks != 0 { // see known: here there would be no code
			w.spoil(p.batch)
		}
		if w.rarely(12) {
			p.topic = nil
		}
		if w.rarely(12) {
			p.partition = pick(w.random, int32(2), 3, -1)
		}
		if !again && slices.ContainsFunc(parts, func(other writtenPart) bool { return other.topic == p.topic && other.partition == p.partition }) {
			continue
		}
		parts = append(parts, p)
	}
	version := w.produceVersion()
	if again { // Kafka writes the last batch that is none of those which it refuses before, but answers with what it refuses
		version = max(7, version)
	}
	_, err := w.write(a, version, acks, nil, parts, w.rarely(5))
	return err
}

// dataWriter is an idempotent producer, which got its id from nobody.
type dataWriter struct {
	id        int64
	epoch     int16
	sequences map[string]int32       // the next of a partition
	written   map[string][]dataBatch // the last ones
	// newest is the last batch of each partition. It can be of an older epoch, and so not in written.
	newest map[string]appendedBatch
}

type appendedBatch struct {
	batch  dataBatch
	offset int64
}

// dataTransaction is a transactional producer.
type dataTransaction struct {
	id        string
	producer  int64 // by its order
	epoch     int16
	sequences map[string]int32
}

// makeProducers begins two idempotent and two transactional ones.
func (w *dataWalk) makeProducers() error {
	for i := range int64(2) {
		w.writers = append(w.writers, &dataWriter{
			id: unknownProducer + 1 + i, sequences: map[string]int32{},
			written: map[string][]dataBatch{}, newest: map[string]appendedBatch{},
		})
	}
	for i := range 2 {
		x := &dataTransaction{id: fmt.Sprintf("x%d-%s", i, w.unique)}
		w.txns = append(w.txns, x)
		if err := w.begin(w.actors[0], x); err != nil {
			return err
		}
	}
	return nil
}

// begin is InitProducerId.
func (w *dataWalk) begin(a *dataActor, x *dataTransaction) error {
	answers, err := w.askAgain(a, "InitProducerId "+x.id[:2], func(int) kmsg.Request {
		q := kmsg.NewPtrInitProducerIDRequest()
		q.Version, q.TransactionalID, q.TransactionTimeoutMillis = 4, &x.id, walkTimeoutMs
		return q
	})
	if err != nil {
		return err
	}
	r := answers[0].(*kmsg.InitProducerIDResponse)
	x.producer, x.epoch, x.sequences = w.nth(0, r.ProducerID), r.ProducerEpoch, map[string]int32{}
	return w.settled(a)
}

// askAgain asks until no coordinator writes markers.
func (w *dataWalk) askAgain(a *dataActor, what string, build func(side int) kmsg.Request) (answers [2]kmsg.Response, err error) {
	w.trace = append(w.trace, a.symbol+" "+what)
	w.requests++
	var text [2]string
	for side := range sides {
		for deadline := time.Now().Add(walkPatience); ; time.Sleep(2 * time.Millisecond) { // a poll of another process
			if answers[side], err = w.at(a, side, build(side)); err != nil {
				return answers, fmt.Errorf("%s: %w", what, err)
			}
			text[side] = w.text(side, answers[side])
			if !slices.ContainsFunc(comeAgain, func(code string) bool { return strings.Contains(text[side], code) }) || time.Now().After(deadline) {
				break
			}
		}
	}
	w.trace = append(w.trace, fmt.Sprintf("   <- %.900s", text[1]))
	if text[0] != text[1] {
		return answers, w.differ(what, text)
	}
	return answers, nil
}

// settled returns when no transaction of the walk is being ended any more.
func (w *dataWalk) settled(a *dataActor) error {
	q := &kmsg.DescribeTransactionsRequest{}
	for _, x := range w.txns {
		q.TransactionalIDs = append(q.TransactionalIDs, x.id)
	}
	for side := range sides {
		for deadline := time.Now().Add(walkPatience); ; time.Sleep(2 * time.Millisecond) { // a poll of another process
			r, err := w.at(a, side, q)
			if err != nil {
				return err
			}
			if text := w.text(side, r); !strings.Contains(text, `"Prepare`) {
				break
			}
			if time.Now().After(deadline) {
				return fmt.Errorf("%s does not settle", sides[side])
			}
		}
	}
	return nil
}

// produceInSequence writes as an idempotent producer: the next batch, one again, one too
// far on, of another epoch, of a new producer.
func produceInSequence(w *dataWalk, a *dataActor) error {
	topic, partition := w.somePartition()
	x := pick(w.random, w.writers...)
	key := fmt.Sprint(topic.name, partition)
	d := w.someBatch(topic)
	d.producer, d.epoch, d.sequence = x.id, x.epoch, x.sequences[key]
	written := x.written[key]
	switch w.random.IntN(16) {
	case 0, 1, 2:
		if len(written) > 0 { // again
			again := pick(w.random, written...)
			d = &again
		}
	case 3:
		d.sequence += pick(w.random, int32(1), 2, 100)
	case 4:
		d.sequence = max(0, d.sequence-pick(w.random, int32(1), 2, 3))
	case 5:
		d.epoch--
	case 6, 7:
		x.epoch++
		d.epoch, d.sequence = x.epoch, pick(w.random, int32(0), 0, 1)
	case 8:
		x.id += 1000 // a new one may begin anywhere
		x.epoch = pick(w.random, int16(0), 3)
		clear(x.sequences)
		clear(x.written)
		clear(x.newest)
		d.producer, d.epoch, d.sequence = x.id, x.epoch, pick(w.random, int32(0), 0, 7, 1<<31-1, 1<<31-2)
	case 9:
		w.spoil(d)
	}
	version := w.produceVersion()
	answers, err := w.write(a, version, pick(w.random, int16(-1), -1, -1, 1), nil, []writtenPart{{topic: topic, partition: partition, batch: d}}, false)
	if err != nil || answers[0] == nil {
		return err
	}
	answer := answers[0].(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if d.producer == x.id && answer.ErrorCode == 0 {
		if newest, found := x.newest[key]; !found || answer.BaseOffset > newest.offset {
			x.newest[key] = appendedBatch{*d, answer.BaseOffset}
		}
		if d.epoch != x.epoch {
			return nil
		}
		if next := int32((int64(d.sequence) + int64(d.count)) & 0x7fffffff); next != x.sequences[key] && !slices.ContainsFunc(written, func(o dataBatch) bool { return o.sequence == d.sequence }) {
			x.sequences[key] = next
			x.written[key] = append(written, *d)
		}
		if len(x.written[key]) > 8 {
			x.written[key] = x.written[key][1:]
		}
	}
	return nil
}

// produceInTransaction writes to some partitions in a transaction.
func produceInTransaction(w *dataWalk, a *dataActor) error {
	x := pick(w.random, w.txns...)
	var parts []writtenPart
	for range pick(w.random, 1, 1, 2, 3) {
		topic, partition := w.somePartition()
		if slices.ContainsFunc(parts, func(other writtenPart) bool { return other.topic == topic && other.partition == partition }) {
			continue
		}
		d := w.someBatch(topic)
		d.attributes |= 0x10
		d.producer, d.epoch, d.sequence = x.producer, x.epoch, x.sequences[fmt.Sprint(topic.name, partition)]
		switch w.random.IntN(24) {
		case 0:
			d.attributes &^= 0x10
		case 1:
			d.sequence += 3
		case 2:
			d.epoch--
		case 3:
			w.spoil(d)
		case 4:
			d.producer = pick(w.random, unknownProducer+7, w.txns[0].producer, w.txns[1].producer, -1)
		}
		parts = append(parts, writtenPart{topic: topic, partition: partition, batch: d})
	}
	id := &x.id
	if w.rarely(30) {
		id = pick(w.random, nil, ptr(w.txns[0].id), ptr("nobody"))
	}
	answers, err := w.write(a, w.version(12, 13), -1, id, parts, false)
	if err != nil || answers[0] == nil {
		return err
	}
	r := answers[0].(*kmsg.ProduceResponse)
	for _, p := range parts {
		for _, t := range r.Topics {
			if t.Topic != p.topic.name && t.TopicID != p.topic.ids[0] {
				continue
			}
			for _, one := range t.Partitions {
				if one.Partition == p.partition && one.ErrorCode == 0 && p.batch.producer == x.producer {
					x.sequences[fmt.Sprint(p.topic.name, p.partition)] = p.batch.sequence + p.batch.count
				}
			}
		}
	}
	return nil
}

func endTransaction(w *dataWalk, a *dataActor) error {
	x := pick(w.random, w.txns...)
	version, commit := pick(w.random, int16(5), 5, 5, 5, 4), w.rarely(2)
	for _, t := range w.topics {
		for i := range t.logs {
			t.logs[i].unread = true
		}
	}
	answers, err := w.askAgain(a, fmt.Sprintf("EndTxn v%d %s commit %v", version, x.id[:2], commit), func(side int) kmsg.Request {
		return &kmsg.EndTxnRequest{Version: version, TransactionalID: x.id, ProducerID: w.producerID(side, x.producer), ProducerEpoch: x.epoch, Commit: commit}
	})
	if err != nil {
		return err
	}
	if err := w.settled(a); err != nil {
		return err
	}
	switch r := answers[0].(*kmsg.EndTxnResponse); {
	case r.ErrorCode != 0:
		return w.begin(a, x)
	case version >= 5:
		x.producer, x.epoch, x.sequences = w.nth(0, r.ProducerID), r.ProducerEpoch, map[string]int32{}
	}
	return nil
}

func describeDataProducers(w *dataWalk, a *dataActor) error {
	q := &kmsg.DescribeProducersRequest{}
	for _, t := range w.topics {
		q.Topics = append(q.Topics, kmsg.DescribeProducersRequestTopic{Topic: t.name, Partitions: []int32{0, 1, 9}})
	}
	_, err := w.ask(a, "DescribeProducers", func(int) kmsg.Request { return q })
	return err
}
