//go:build e2e

package e2e

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ask sends a request to both and compares the answers. Both may close the connection
// instead: then there is no answer, and the client has another connection.
func (w *dataWalk) ask(a *dataActor, what string, build func(side int) kmsg.Request) (answers [2]kmsg.Response, err error) {
	w.trace = append(w.trace, a.symbol+" "+what)
	w.requests++
	var requests [2]kmsg.Request
	for side := range sides {
		requests[side] = build(side)
		if err := write(a.conns[side], requests[side]); err != nil {
			return answers, fmt.Errorf("%s: %s: %w", sides[side], what, err)
		}
	}
	return w.receive(a, what, requests)
}

// receive compares the answers to requests that were sent.
func (w *dataWalk) receive(a *dataActor, what string, requests [2]kmsg.Request) (answers [2]kmsg.Response, err error) {
	var text [2]string
	for side := range sides {
		answers[side], err = await(a.conns[side], requests[side], walkPatience)
		switch {
		case err == nil:
			text[side] = w.text(side, answers[side])
		case closedBy(err):
			text[side] = "closed"
		case errors.Is(err, os.ErrDeadlineExceeded):
			text[side] = "no answer"
		default:
			return answers, fmt.Errorf("%s: %s: %w", sides[side], what, err)
		}
	}
	w.trace = append(w.trace, fmt.Sprintf("   <- %.900s", text[1]))
	if text[0] != text[1] && (w.refusedBoth(answers) || w.endsWithSegment(answers)) {
		for side := range sides {
			text[side] = w.text(side, answers[side])
		}
	}
	if text[0] != text[1] {
		if why := w.known(requests[0], answers); why != "" {
			return answers, errEnd{why}
		}
		return answers, w.differ(what, text)
	}
	if answers[0] == nil {
		a.session = dataSession{}
		return answers, w.dial(a)
	}
	return answers, nil
}

func closedBy(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, net.ErrClosed)
}

// differ says where two texts do.
func (w *dataWalk) differ(what string, text [2]string) error {
	from := 0
	for from < min(len(text[0]), len(text[1])) && text[0][from] == text[1][from] {
		from++
	}
	from = max(0, from-150)
	return fmt.Errorf("DIFFERENCE %s\n kaas …%.700s\nKafka …%.700s", what, text[0][from:], text[1][from:])
}

// text is an answer as it is compared.
func (w *dataWalk) text(side int, response kmsg.Response) string {
	again := response.AppendTo(nil)
	kind := response.RequestKind()
	kind.SetVersion(response.GetVersion())
	response = kind.ResponseKind()
	if err := response.ReadFrom(again); err != nil {
		panic(err) // it was read before
	}
	var records []string
	switch r := response.(type) {
	case *kmsg.ProduceResponse:
		w.evenProduced(side, r)
	case *kmsg.FetchResponse:
		records = w.evenFetched(side, r)
	case *kmsg.ListOffsetsResponse:
		w.evenListed(r)
	case *kmsg.OffsetForLeaderEpochResponse:
		evenEpochs(r)
	case *kmsg.DeleteRecordsResponse:
		evenDeleted(r)
	case *kmsg.DescribeProducersResponse:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				for k := range r.Topics[i].Partitions[j].ActiveProducers {
					p := &r.Topics[i].Partitions[j].ActiveProducers[k]
					p.LastTimestamp = w.evenTime(p.LastTimestamp)
				}
			}
		}
		times := slices.Clone(r.Topics)
		response = w.evenTxn(side, &kmsg.DescribeProducersResponse{Version: r.Version, Topics: times})
	default:
		response = w.evenTxn(side, response)
	}
	text, err := json.Marshal(response)
	if err != nil {
		panic(err)
	}
	return strings.Join(append([]string{string(text)}, records...), "\n      ")
}

// evenTime is 1 for what a broker stamped, which is about now: clients stamp nothing that is.
func (w *dataWalk) evenTime(ms int64) int64 {
	if ms > w.startMs-60_000 && ms < time.Now().UnixMilli()+60_000 {
		return 1
	}
	return ms
}

// timeBounds in a message follow the clock.
var timeBounds = regexp.MustCompile(`within \[-?\d+, -?\d+\]`)

func (w *dataWalk) evenMessage(message *string) {
	if message != nil {
		*message = timeBounds.ReplaceAllString(*message, "within bounds")
	}
}

func (w *dataWalk) evenProduced(side int, r *kmsg.ProduceResponse) {
	for i := range r.Topics {
		w.evenID(side, &r.Topics[i].TopicID)
		for j := range r.Topics[i].Partitions {
			p := &r.Topics[i].Partitions[j]
			if p.LogAppendTime = w.evenTime(p.LogAppendTime); w.restarted {
				p.LogAppendTime = -1 // of a repetition: what is kept is when it was written in kaas, and what it says in Kafka
			}
			w.evenMessage(p.ErrorMessage)
			if p.ErrorCode == 2 {
				p.ErrorMessage = nil // Kafka has one where the whole request fails
			}
			if (p.ErrorCode == 87 || p.ErrorCode == 10) && len(p.ErrorRecords) == 0 {
				p.ErrorMessage = nil // only kaas says why records can't be read, or are too large
			}
			for k := range p.ErrorRecords {
				w.evenMessage(p.ErrorRecords[k].ErrorMessage)
			}
		}
	}
	// Kafka answers in the order of a table, each topic once.
	slices.SortStableFunc(r.Topics, func(a, b kmsg.ProduceResponseTopic) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), slices.Compare(a.TopicID[:], b.TopicID[:]))
	})
	var topics []kmsg.ProduceResponseTopic
	for _, t := range r.Topics {
		if n := len(topics); n > 0 && topics[n-1].Topic == t.Topic && topics[n-1].TopicID == t.TopicID {
			topics[n-1].Partitions = append(topics[n-1].Partitions, t.Partitions...)
		} else {
			topics = append(topics, t)
		}
	}
	for i := range topics {
		slices.SortStableFunc(topics[i].Partitions, func(a, b kmsg.ProduceResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	}
	r.Topics = topics
	for i := range r.Brokers {
		r.Brokers[i].Port = 1
	}
}

// evenListed: Kafka answers in the order of a table, each topic once.
func (w *dataWalk) evenListed(r *kmsg.ListOffsetsResponse) {
	var topics []kmsg.ListOffsetsResponseTopic
	for _, t := range r.Topics {
		for i := range t.Partitions {
			t.Partitions[i].Timestamp = w.evenTime(t.Partitions[i].Timestamp)
		}
		if at := slices.IndexFunc(topics, func(o kmsg.ListOffsetsResponseTopic) bool { return o.Topic == t.Topic }); at >= 0 {
			topics[at].Partitions = append(topics[at].Partitions, t.Partitions...)
		} else if len(t.Partitions) > 0 {
			topics = append(topics, t)
		}
	}
	slices.SortFunc(topics, func(a, b kmsg.ListOffsetsResponseTopic) int { return cmp.Compare(a.Topic, b.Topic) })
	for i := range topics {
		slices.SortFunc(topics[i].Partitions, func(a, b kmsg.ListOffsetsResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	}
	r.Topics = topics
}

func evenDeleted(r *kmsg.DeleteRecordsResponse) {
	var topics []kmsg.DeleteRecordsResponseTopic
	for _, t := range r.Topics {
		if at := slices.IndexFunc(topics, func(o kmsg.DeleteRecordsResponseTopic) bool { return o.Topic == t.Topic }); at >= 0 {
			topics[at].Partitions = append(topics[at].Partitions, t.Partitions...)
		} else {
			topics = append(topics, t)
		}
	}
	slices.SortFunc(topics, func(a, b kmsg.DeleteRecordsResponseTopic) int { return cmp.Compare(a.Topic, b.Topic) })
	for i := range topics {
		slices.SortFunc(topics[i].Partitions, func(a, b kmsg.DeleteRecordsResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	}
	r.Topics = topics
}

func evenEpochs(r *kmsg.OffsetForLeaderEpochResponse) {
	var topics []kmsg.OffsetForLeaderEpochResponseTopic
	for _, t := range r.Topics {
		if at := slices.IndexFunc(topics, func(o kmsg.OffsetForLeaderEpochResponseTopic) bool { return o.Topic == t.Topic }); at >= 0 {
			topics[at].Partitions = append(topics[at].Partitions, t.Partitions...)
		} else {
			topics = append(topics, t)
		}
	}
	slices.SortFunc(topics, func(a, b kmsg.OffsetForLeaderEpochResponseTopic) int { return cmp.Compare(a.Topic, b.Topic) })
	r.Topics = topics
}

func (w *dataWalk) evenID(side int, id *[16]byte) {
	for i, t := range w.topics {
		if *id == t.ids[side] {
			*id = [16]byte{byte(i + 1)}
		}
	}
}

// evenFetched takes out of an answer what must differ, and the records, which it returns as they are compared.
func (w *dataWalk) evenFetched(side int, r *kmsg.FetchResponse) (records []string) {
	r.SessionID = min(r.SessionID, 1)
	for i := range r.Brokers {
		r.Brokers[i].Port = 1
	}
	for i := range r.Topics {
		w.evenID(side, &r.Topics[i].TopicID)
	}
	// Partitions of one topic may stand apart, and refused ones come first in Kafka's answer.
	slices.SortStableFunc(r.Topics, func(a, b kmsg.FetchResponseTopic) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), slices.Compare(a.TopicID[:], b.TopicID[:]))
	})
	var topics []kmsg.FetchResponseTopic
	for _, t := range r.Topics {
		if n := len(topics); n > 0 && topics[n-1].Topic == t.Topic && topics[n-1].TopicID == t.TopicID {
			topics[n-1].Partitions = append(topics[n-1].Partitions, t.Partitions...)
		} else {
			topics = append(topics, t)
		}
	}
	r.Topics = topics
	for i := range topics {
		slices.SortFunc(topics[i].Partitions, func(a, b kmsg.FetchResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
		for j := range topics[i].Partitions {
			p := &topics[i].Partitions[j]
			// Kafka's does not follow the log start over a transaction that is open.
			p.LastStableOffset = max(p.LastStableOffset, p.LogStartOffset)
			last := int64(-1)
			for _, h := range headersOf(p.RecordBatches) {
				records = append(records, fmt.Sprintf("%d-%d %s", i, p.Partition, w.batchText(side, h)))
				last = h.lastOffset()
			}
			// Kafka names those, too, that begin up to where its index is coarse.
			p.AbortedTransactions = slices.DeleteFunc(p.AbortedTransactions, func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool { return a.FirstOffset > last })
			if last < 0 {
				p.AbortedTransactions = nil
			}
			for k := range p.AbortedTransactions {
				p.AbortedTransactions[k].ProducerID = w.nth(side, p.AbortedTransactions[k].ProducerID)
			}
			p.RecordBatches = nil
		}
		// Where a whole request fails Kafka names all that it does, also twice.
		topics[i].Partitions = slices.CompactFunc(topics[i].Partitions, func(a, b kmsg.FetchResponseTopicPartition) bool {
			return a.Partition == b.Partition && a.ErrorCode == -1 && b.ErrorCode == -1
		})
	}
	return records
}

// batchText is a batch as it is compared: all of it, but for what a broker stamped.
func (w *dataWalk) batchText(side int, h dataHeader) string {
	sum := ""
	if !h.sound {
		sum = " BAD CHECKSUM"
	}
	payload := hex.EncodeToString(h.payload)
	if len(payload) > 80 {
		payload = fmt.Sprintf("%.40s…%x", payload, sumOf(h.payload))
	}
	return fmt.Sprintf("@%d %d bytes epoch %d magic %d attributes %#x +%d time %d %d producer %d %d %d records %d: %s%s",
		h.baseOffset, h.size, h.leaderEpoch, h.magic, h.attributes, h.lastDelta, w.evenTime(h.base), w.evenTime(h.max), w.nth(side, h.producer), h.epoch, h.sequence, h.count, payload, sum)
}

// refusedBoth makes alike what Kafka refuses by failing (UNKNOWN_SERVER_ERROR) and kaas by an error that says more.
func (w *dataWalk) refusedBoth(answers [2]kmsg.Response) (found bool) {
	var parts [2]map[string]*kmsg.ProduceResponseTopicPartition
	for side := range sides {
		r, ok := answers[side].(*kmsg.ProduceResponse)
		if !ok {
			return false
		}
		parts[side] = map[string]*kmsg.ProduceResponseTopicPartition{}
		for i := range r.Topics {
			id := r.Topics[i].TopicID
			w.evenID(side, &id)
			for j := range r.Topics[i].Partitions {
				p := &r.Topics[i].Partitions[j]
				parts[side][fmt.Sprint(r.Topics[i].Topic, id, p.Partition)] = p
			}
		}
	}
	for name, k := range parts[1] {
		one := parts[0][name]
		// A partition that is not there may hide bytes that are no batch from kaas, and offsets out of order
		// what else is wrong with a record.
		if one != nil && (k.ErrorCode == -1 && one.ErrorCode != 0 || k.ErrorCode == 2 && (one.ErrorCode == 3 || one.ErrorCode == 100) || k.ErrorCode == 32 && one.ErrorCode == 87) {
			one.ErrorCode, one.ErrorMessage, one.LogStartOffset, one.ErrorRecords = k.ErrorCode, k.ErrorMessage, k.LogStartOffset, k.ErrorRecords
			found = true
		}
	}
	return found
}

// endsWithSegment cuts answers to a fetch where the first of the two ends: Kafka begins a segment for a batch that
// it then refuses, or finds to be a repetition, and no answer goes on behind the end of a segment.
func (w *dataWalk) endsWithSegment(answers [2]kmsg.Response) (cut bool) {
	type named struct {
		topic     int
		partition int32
	}
	var parts [2]map[named]*kmsg.FetchResponseTopicPartition
	for side := range sides {
		r, ok := answers[side].(*kmsg.FetchResponse)
		if !ok {
			return false
		}
		parts[side] = map[named]*kmsg.FetchResponseTopicPartition{}
		for i := range r.Topics {
			at := slices.IndexFunc(w.topics, func(t *dataTopic) bool { return t.name == r.Topics[i].Topic || t.ids[side] == r.Topics[i].TopicID })
			for j := range r.Topics[i].Partitions {
				if p := &r.Topics[i].Partitions[j]; at >= 0 && w.topics[at].configs["segment.ms"] == "" {
					parts[side][named{at, p.Partition}] = p
				}
			}
		}
	}
	for name, p := range parts[0] {
		k := parts[1][name]
		if k == nil {
			continue
		}
		ours, theirs := headersOf(p.RecordBatches), headersOf(k.RecordBatches)
		if n := min(len(ours), len(theirs)); n > 0 && len(ours) != len(theirs) {
			bytes := 0
			for _, h := range theirs[:n] {
				bytes += h.size
			}
			p.RecordBatches, k.RecordBatches = p.RecordBatches[:min(bytes, len(p.RecordBatches))], k.RecordBatches[:bytes]
			cut = true
		}
	}
	return cut
}

// known says which deliberate difference this is: "" when it is none.
func (w *dataWalk) known(request kmsg.Request, answers [2]kmsg.Response) string {
	switch k := answers[1].(type) {
	case *kmsg.ProduceResponse:
		codes := map[int16]int{}
		for _, t := range k.Topics {
			for _, p := range t.Partitions {
				codes[p.ErrorCode]++
			}
		}
		if len(codes) == 1 && (codes[2] > 1 || codes[-1] > 1) {
			return "known: bytes that are no batch fail the whole request in Kafka"
		}
	}
	return ""
}
