//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// dataSession is what a client knows of its session.
type dataSession struct {
	ids     [2]int32
	epoch   int32
	version int16
}

// someFetch asks for some partitions, in and out of their bounds.
func (w *dataWalk) someFetch(version int16) *kmsg.FetchRequest {
	r := w.random
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.ReplicaID, q.MaxWaitMillis, q.MinBytes, q.MaxBytes = version, -1, pick(r, int32(0), 0, 0, 4, -1), pick(r, int32(1), 1, 0, 200, -1, 1<<31-1), 50<<20
	q.IsolationLevel = int8(r.IntN(2))
	q.SessionEpoch = -1
	if w.rarely(60) {
		q.IsolationLevel = pick(r, int8(2), -1)
	}
	for range 1 + r.IntN(4) {
		topic, partition := w.somePartition()
		asked := kmsg.NewFetchRequestTopicPartition()
		asked.Partition, asked.LogStartOffset, asked.CurrentLeaderEpoch, asked.LastFetchedEpoch = partition, pick(r, int64(-1), -1, 0, 7), -1, -1
		log := &topic.logs[partition]
		asked.FetchOffset = w.someOffset(log)
		asked.PartitionMaxBytes = pick(r, int32(1<<20), 1<<20, 1<<20, 1<<31-1, 1, 0, 100, 500, 3000, 300_000) // below 0 a read fails in Kafka
		if w.rarely(4) {
			asked.CurrentLeaderEpoch = pick(r, int32(0), 0, 0, 1, 9, -1, -2)
		}
		if w.rarely(6) {
			asked.LastFetchedEpoch = pick(r, int32(0), 0, 1, 9, -2)
		}
		name := topic.name
		if w.rarely(25) {
			asked.Partition = pick(r, int32(2), 9, -1)
		}
		if w.rarely(40) {
			name = "nowhere"
		}
		at := slices.IndexFunc(q.Topics, func(t kmsg.FetchRequestTopic) bool { return t.Topic == name })
		if at < 0 || w.rarely(12) {
			one := kmsg.NewFetchRequestTopic()
			one.Topic = name
			q.Topics, at = append(q.Topics, one), len(q.Topics)
		}
		q.Topics[at].Partitions = append(q.Topics[at].Partitions, asked)
	}
	return q
}

// someOffset of a log: its bounds, in and around them, and between.
func (w *dataWalk) someOffset(log *dataLog) int64 {
	r := w.random
	switch r.IntN(12) {
	case 0, 1, 2, 3:
		return log.start
	case 4:
		return log.end
	case 5:
		return log.stable
	case 6:
		return pick(r, log.end+1, log.end+100, log.end-1)
	case 7:
		return pick(r, log.start-1, -1, -2, 1<<62, 0)
	}
	return log.start + int64(r.IntN(int(log.end-log.start)+1))
}

// sideFetch is a fetch as a side is asked.
func (w *dataWalk) sideFetch(side int, q *kmsg.FetchRequest) *kmsg.FetchRequest {
	again := *q
	again.Topics, again.ForgottenTopics = slices.Clone(q.Topics), slices.Clone(q.ForgottenTopics)
	for i := range again.Topics {
		again.Topics[i].TopicID = w.idOf(side, again.Topics[i].Topic)
	}
	for i := range again.ForgottenTopics {
		again.ForgottenTopics[i].TopicID = w.idOf(side, again.ForgottenTopics[i].Topic)
	}
	return &again
}

func (w *dataWalk) idOf(side int, name string) [16]byte {
	for _, t := range w.topics {
		if t.name == name {
			return t.ids[side]
		}
	}
	return [16]byte{7}
}

func fetchText(q *kmsg.FetchRequest) string {
	text := fmt.Sprintf("Fetch v%d wait %d min %d max %d isolation %d session epoch %d", q.Version, q.MaxWaitMillis, q.MinBytes, q.MaxBytes, q.IsolationLevel, q.SessionEpoch)
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			text += fmt.Sprintf("\n      %.6s-%d from %d max %d epochs %d %d", t.Topic, p.Partition, p.FetchOffset, p.PartitionMaxBytes, p.CurrentLeaderEpoch, p.LastFetchedEpoch)
		}
	}
	for _, t := range q.ForgottenTopics {
		text += fmt.Sprintf("\n      without %.6s %v", t.Topic, t.Partitions)
	}
	return text
}

// fetchAnyhow fetches without a session. An answer that ends within a batch, which kaas
// never sends, takes from Kafka's max_bytes what it does not use, so one of several
// partitions has either room for all or for the first batch.
func fetchAnyhow(w *dataWalk, a *dataActor) error {
	q := w.someFetch(w.version(4, 18))
	q.MaxBytes = pick(w.random, int32(50<<20), 50<<20, 50<<20, 1<<31-1, 1, 0)
	if len(q.Topics) == 1 && len(q.Topics[0].Partitions) == 1 {
		q.MaxBytes = pick(w.random, int32(50<<20), 1, 0, 100, 1000, 100_000)
	}
	_, err := w.ask(a, fetchText(q), func(side int) kmsg.Request { return w.sideFetch(side, q) })
	return err
}

// fetchSession goes on with the session of a client, or begins one.
func fetchSession(w *dataWalk, a *dataActor) error {
	s := &a.session
	if s.epoch == 0 {
		s.version = w.version(7, 18)
	}
	version := s.version
	if w.rarely(25) {
		version = w.version(7, 18)
	}
	q := w.someFetch(version)
	q.SessionEpoch = s.epoch
	q.IsolationLevel &= 1 // Kafka fails with the partitions of the request, kaas with those of the session
	q.MaxBytes = pick(w.random, int32(50<<20), 50<<20, 50<<20, 1)
	ids := s.ids
	switch w.random.IntN(24) {
	case 0, 1:
		q.SessionEpoch = 0
	case 2:
		q.SessionEpoch = -1
	case 3:
		q.SessionEpoch += pick(w.random, int32(1), 2, -1, 1<<30)
	case 4:
		ids[0], ids[1] = ids[0]^1, ids[1]^1
	}
	if s.epoch > 0 {
		if w.rarely(2) { // nothing new
			q.Topics = nil
		}
		for _, t := range w.topics {
			one := kmsg.NewFetchRequestForgottenTopic()
			one.Topic = t.name
			for i := range int32(3) {
				if w.rarely(9) {
					one.Partitions = append(one.Partitions, i)
				}
			}
			if len(one.Partitions) > 0 {
				q.ForgottenTopics = append(q.ForgottenTopics, one)
			}
		}
	}
	answers, err := w.ask(a, fetchText(q), func(side int) kmsg.Request {
		one := w.sideFetch(side, q)
		one.SessionID = ids[side]
		return one
	})
	if err != nil || answers[0] == nil || answers[0].(*kmsg.FetchResponse).ErrorCode != 0 {
		return err
	}
	for side := range sides {
		s.ids[side] = answers[side].(*kmsg.FetchResponse).SessionID
	}
	s.epoch, s.version = q.SessionEpoch+1, version
	if s.ids[0] == 0 {
		*s = dataSession{}
	}
	return nil
}

// fetchThatWaits waits for records that another client writes, as many as it wants.
func fetchThatWaits(w *dataWalk, a *dataActor) error {
	topic, partition := w.somePartition()
	log := &topic.logs[partition]
	if topic.configs["segment.ms"] == "" || a == w.actors[0] { // where a segment ends Kafka waits no longer
		return nil
	}
	if err := w.readBack(); err != nil { // where it ends
		return err
	}
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.ReplicaID, q.MaxWaitMillis, q.MinBytes, q.MaxBytes, q.SessionEpoch = w.version(4, 18), -1, walkTimeoutMs, pick(w.random, int32(1), 1, 100, 400), 50<<20, -1
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = partition, log.end, 1<<20
	q.Topics = []kmsg.FetchRequestTopic{{Topic: topic.name, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	what := fetchText(q)
	w.trace = append(w.trace, a.symbol+" "+what)
	w.requests++
	var requests [2]kmsg.Request
	for side := range sides {
		requests[side] = w.sideFetch(side, q)
		if err := write(a.conns[side], requests[side]); err != nil {
			return fmt.Errorf("%s: %s: %w", sides[side], what, err)
		}
	}
	for bytes, tries := 0, 0; bytes < int(q.MinBytes); tries++ {
		if tries == 6 { // the topic takes nothing of that
			a.session = dataSession{}
			return w.dial(a)
		}
		d := w.someBatch(topic)
		answers, err := w.write(w.actors[0], 9, -1, nil, []writtenPart{{topic: topic, partition: partition, batch: d}}, false)
		if err != nil {
			return err
		}
		if answers[0].(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0 {
			bytes += 61 + len(d.payload)
		}
	}
	_, err := w.receive(a, what, requests)
	return err
}

// readBack reads all of the logs that may have changed, at both isolation levels, and compares.
func (w *dataWalk) readBack() error {
	for _, topic := range w.topics {
		for partition := range topic.logs {
			log := &topic.logs[partition]
			if !log.unread {
				continue
			}
			log.unread = false
			for isolation := range int8(2) {
				if err := w.readLog(topic, int32(partition), isolation); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// readLog reads a log from its start to its end.
func (w *dataWalk) readLog(topic *dataTopic, partition int32, isolation int8) error {
	log := &topic.logs[partition]
	var text [2]string
	a := w.actors[0]
	for side := range sides {
		if _, err := w.at(a, side, topic.lookup(4, -1, -1)); err != nil { // covers what was appended before
			return err
		}
		lines := []string{}
		aborted := map[string]bool{}
		log.batches[side] = nil
		for offset, end := int64(-1), int64(0); offset < end; {
			p, err := w.fetchOne(a, side, topic, partition, offset, isolation)
			if err != nil {
				return err
			}
			if p.ErrorCode == 1 && offset == -1 {
				end = 1 << 62
				if log.start, err = w.startOf(a, side, topic, partition); err != nil {
					return err
				}
				offset = log.start
				continue
			}
			end = p.HighWatermark
			if isolation == 1 {
				end = p.LastStableOffset
			}
			log.end, log.stable = p.HighWatermark, p.LastStableOffset
			for _, t := range p.AbortedTransactions {
				if t.FirstOffset >= p.LastStableOffset {
					continue // as far as Kafka's index is coarse
				}
				line := fmt.Sprintf("aborted %d from %d", w.nth(side, t.ProducerID), t.FirstOffset)
				if !aborted[line] {
					aborted[line], lines = true, append(lines, line)
				}
			}
			headers := headersOf(p.RecordBatches)
			if p.ErrorCode != 0 || len(headers) == 0 && offset < end {
				lines = append(lines, fmt.Sprintf("at %d: error %d, %d bytes", offset, p.ErrorCode, len(p.RecordBatches)))
				break
			}
			for _, h := range headers {
				if h.lastOffset() >= offset {
					lines = append(lines, w.batchText(side, h))
					log.batches[side] = append(log.batches[side], h)
					offset = h.lastOffset() + 1
					w.records += int(h.count)
				}
			}
		}
		slices.Sort(lines)                      // entries of aborted transactions come with one fetch or another
		log.stable = max(log.stable, log.start) // see evenFetched
		text[side] = fmt.Sprintf("start %d stable %d end %d\n      %s", log.start, log.stable, log.end, strings.Join(lines, "\n      "))
	}
	if text[0] != text[1] {
		return w.differ(fmt.Sprintf("what is in %s-%d, isolation %d", topic.name[:6], partition, isolation), text)
	}
	return nil
}

func (w *dataWalk) startOf(a *dataActor, side int, topic *dataTopic, partition int32) (int64, error) {
	r, err := w.at(a, side, topic.lookup(4, partition, -2))
	if err != nil {
		return 0, err
	}
	return r.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset, nil
}

func (w *dataWalk) fetchOne(a *dataActor, side int, topic *dataTopic, partition int32, offset int64, isolation int8) (*kmsg.FetchResponseTopicPartition, error) {
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.ReplicaID, q.MaxWaitMillis, q.MinBytes, q.MaxBytes, q.IsolationLevel, q.SessionEpoch = 12, -1, 0, 0, 50<<20, isolation, -1
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = partition, offset, 10<<20
	one := kmsg.NewFetchRequestTopic()
	one.Topic, one.Partitions = topic.name, []kmsg.FetchRequestTopicPartition{asked}
	q.Topics = []kmsg.FetchRequestTopic{one}
	r, err := w.at(a, side, q)
	if err != nil {
		return nil, err
	}
	return &r.(*kmsg.FetchResponse).Topics[0].Partitions[0], nil
}
