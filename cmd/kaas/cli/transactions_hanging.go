package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// A transaction hangs if it is open in a partition and no coordinator will end it there (KIP-664). It
// stops read_committed consumers and compaction at its first offset.

// Hanging says where to look for such transactions.
type Hanging struct {
	Topics []string // none: all
	// OlderThan is the least age of the producer's last record.
	OlderThan time.Duration
	// Producers are the ids whose transactions may be aborted.
	Producers []int64
}

// confirm refuses a producer that the user has not named. A coordinator also leaves out the running
// transactions that the user may not describe, so its silence is no instruction to abort.
func (h Hanging) confirm(x hangingTransaction) error {
	if slices.Contains(h.Producers, x.ProducerID) {
		return nil
	}
	return fmt.Errorf("producer %d in %s-%d: not aborted; make sure that it is not running, and add --producer-id %[1]d", x.ProducerID, x.Topic, x.Partition)
}

type hangingTransaction struct {
	Topic            string `json:"topic"`
	Partition        int32  `json:"partition"`
	StartOffset      int64  `json:"startOffset"`
	ProducerID       int64  `json:"producerId"`
	ProducerEpoch    int16  `json:"producerEpoch"`
	CoordinatorEpoch int32  `json:"coordinatorEpoch"`
	LastTimestampMs  int64  `json:"lastTimestampMs"`
	Aborted          bool   `json:"aborted"`
}

// openTransactions returns what the leaders have, and an error for those that cannot tell.
func (s *Session) openTransactions(ctx context.Context, where kadm.TopicsSet, olderThan time.Duration) (open []hangingTransaction, _ error) {
	if len(where) == 0 { // that would mean all
		return nil, nil
	}
	var failed failures
	described, err := s.admin.DescribeProducers(ctx, where)
	failed.add(failure("producers", "", err, ""))
	for _, p := range described.SortedPartitions() {
		failed.add(partitionFailure(p.Topic, p.Partition, p.Err))
		for _, x := range p.ActiveProducers.Sorted() {
			if x.CurrentTxnStartOffset >= 0 && time.Since(time.UnixMilli(x.LastTimestamp)) >= olderThan {
				open = append(open, hangingTransaction{x.Topic, x.Partition, x.CurrentTxnStartOffset, x.ProducerID, x.ProducerEpoch, x.CoordinatorEpoch, x.LastTimestamp, false})
			}
		}
	}
	return open, failed.err()
}

// findHanging returns no transaction unless every coordinator has answered.
func (s *Session) findHanging(ctx context.Context, h Hanging) (_ []hangingTransaction, incomplete error) {
	topics, err := s.admin.ListTopicsWithInternal(ctx, distinct(h.Topics)...)
	for _, t := range topics.Sorted() {
		err = errors.Join(err, failure("topic", t.Topic, t.Err, ""))
	}
	if err != nil {
		return nil, err
	}
	open, incomplete := s.openTransactions(ctx, topics.TopicsSet(), h.OlderThan)
	if len(open) == 0 {
		return nil, incomplete
	}
	known, err := s.coordinated(ctx, open)
	if err != nil {
		return nil, err
	}
	var again kadm.TopicsSet
	open = slices.DeleteFunc(open, func(x hangingTransaction) bool { return slices.Contains(known[x.ProducerID][x.Topic], x.Partition) })
	for _, x := range open {
		again.Add(x.Topic, x.Partition)
	}
	// One that has ended since the leaders were asked is unknown to its coordinator too.
	still, err := s.openTransactions(ctx, again, h.OlderThan)
	return slices.DeleteFunc(still, func(x hangingTransaction) bool { return !slices.Contains(open, x) }), errors.Join(incomplete, err)
}

// coordinated returns, by producer id, the partitions in which a coordinator has a transaction.
func (s *Session) coordinated(ctx context.Context, open []hangingTransaction) (map[int64]map[string][]int32, error) {
	var producers []int64
	for _, x := range open {
		producers = append(producers, x.ProducerID)
	}
	listed, err := s.listTransactions(ctx, producers, nil)
	if err != nil {
		return nil, err
	}
	known := map[int64]map[string][]int32{}
	for id, x := range listed {
		described, err := s.transaction(ctx, id)
		if err != nil && !errors.Is(err, kerr.TransactionalIDNotFound) {
			return nil, err
		}
		known[x.ProducerID] = described.Partitions
	}
	return known, nil
}

// HangingTransactions prints the hanging transactions. With abort it first ends those of h.Producers.
func (s *Session) HangingTransactions(ctx context.Context, h Hanging, abort bool) error {
	list, err := s.findHanging(ctx, h)
	var failed failures
	if failed.add(err) && len(list) == 0 {
		return err
	}
	rows := table{heading: "TOPIC PARTITION START-OFFSET PRODUCER EPOCH LAST-RECORD-AGE STATE"}
	for i, x := range list {
		state := "hanging"
		if abort && !failed.add(h.confirm(x)) && !failed.add(s.writeAbortMarker(ctx, x)) {
			list[i].Aborted, state = true, "aborted"
		}
		rows.add(x.Topic, x.Partition, x.StartOffset, x.ProducerID, x.ProducerEpoch, ageOf(x.LastTimestampMs), state)
	}
	if failed.add(s.print(orEmpty(list), rows)); len(list) > 0 && !abort {
		s.notice("nothing was changed; kaas transactions abort --hanging --producer-id ID --execute ends these. " +
			"A running transaction looks the same to a user who may not describe its transactional id")
	}
	return failed.err()
}

func (s *Session) writeAbortMarker(ctx context.Context, x hangingTransaction) error {
	marker := kadm.TxnMarkers{ProducerID: x.ProducerID, ProducerEpoch: x.ProducerEpoch, CoordinatorEpoch: max(x.CoordinatorEpoch, 0)}
	marker.Topics.Add(x.Topic, x.Partition)
	responses, err := s.admin.WriteTxnMarkers(ctx, marker)
	if written := responses.SortedPartitions(); err == nil {
		if err = answered(len(written) == 1); err == nil {
			err = written[0].Err
		}
	}
	return partitionFailure(x.Topic, x.Partition, err)
}
