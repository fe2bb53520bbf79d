package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/console/records"
	"kaas/internal/clock"
)

// TransactionStates are the states that a coordinator reports.
var TransactionStates = []string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "PrepareEpochFence"}

type transactionSummary struct {
	ID          string `json:"transactionalId"`
	State       string `json:"state"`
	ProducerID  int64  `json:"producerId"`
	Coordinator int32  `json:"coordinator"`
}

type transactionDescription struct {
	transactionSummary
	ProducerEpoch int16 `json:"producerEpoch"`
	TimeoutMs     int32 `json:"timeoutMs"`
	// StartMs is null unless a transaction is open.
	StartMs    *int64             `json:"startMs"`
	Partitions map[string][]int32 `json:"partitions"`
}

// ListTransactions prints the transactional ids in the given states, or all.
func (s *Session) ListTransactions(ctx context.Context, states []string) error {
	for i, state := range states {
		at := slices.IndexFunc(TransactionStates, func(known string) bool { return strings.EqualFold(known, state) })
		if at < 0 {
			return fmt.Errorf("--state takes %s; got %q", strings.Join(TransactionStates, ", "), state)
		}
		states[i] = TransactionStates[at]
	}
	listed, err := s.listTransactions(ctx, nil, states)
	if err != nil && len(listed) == 0 {
		return err
	}
	list, rows := []transactionSummary{}, table{heading: "TRANSACTIONAL-ID STATE PRODUCER COORDINATOR"}
	for _, x := range listed.Sorted() {
		list = append(list, transactionSummary{x.TxnID, x.State, x.ProducerID, x.Coordinator})
		rows.add(x.TxnID, x.State, x.ProducerID, x.Coordinator)
	}
	return errors.Join(err, s.print(list, rows))
}

// listTransactions waits for coordinators that are loading.
func (s *Session) listTransactions(ctx context.Context, producers []int64, states []string) (kadm.ListedTransactions, error) {
	for {
		listed, err := s.admin.ListTransactions(ctx, producers, states)
		if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && kerr.IsRetriable(shards.Errs[0].Err) && pause(ctx) {
			continue
		}
		return listed, failure("transactions", "", err, "")
	}
}

func (s *Session) transaction(ctx context.Context, id string) (transactionDescription, error) {
	described, err := records.RetryCoordinator(ctx, s.Timeout, func() (kadm.DescribedTransactions, error) {
		return s.admin.DescribeTransactions(ctx, id)
	})
	x, found := described[id]
	d := transactionDescription{transactionSummary{id, x.State, x.ProducerID, x.Coordinator}, x.ProducerEpoch, x.TimeoutMillis, nil, sortedPartitions(x.Topics)}
	if x.StartTimestamp >= 0 && (x.State == "Ongoing" || strings.HasPrefix(x.State, "Prepare")) {
		d.StartMs = &x.StartTimestamp
	}
	return d, failure("transactional id", id, cmp.Or(x.Err, err, answered(found)), "")
}

func (s *Session) transactions(ctx context.Context, ids []string) (list []transactionDescription, rows table, failed failures) {
	list, rows = []transactionDescription{}, table{heading: "TRANSACTIONAL-ID STATE PRODUCER EPOCH COORDINATOR TIMEOUT OPEN-FOR PARTITIONS"}
	for _, id := range distinct(ids) {
		x, err := s.transaction(ctx, id)
		if failed.add(err) {
			continue
		}
		var partitions []string
		for _, topic := range slices.Sorted(maps.Keys(x.Partitions)) {
			for _, partition := range x.Partitions[topic] {
				partitions = append(partitions, fmt.Sprint(topic, "-", partition))
			}
		}
		age := ""
		if x.StartMs != nil {
			age = ageOf(*x.StartMs)
		}
		list = append(list, x)
		rows.add(id, x.State, x.ProducerID, x.ProducerEpoch, x.Coordinator, clock.FromMillis(x.TimeoutMs).String(), age, partitions)
	}
	return list, rows, failed
}

func ageOf(timeMs int64) string {
	return max(time.Since(time.UnixMilli(timeMs)), 0).Round(time.Second).String()
}

// DescribeTransactions prints what the coordinators know of transactional ids.
func (s *Session) DescribeTransactions(ctx context.Context, ids []string) error {
	list, rows, failed := s.transactions(ctx, ids)
	if len(list) > 0 || s.JSON {
		failed.add(s.print(list, rows))
	}
	return failed.err()
}

// AbortTransactions aborts the open transactions of these ids, which also fences their producers.
// Without execute it only says what it would do.
func (s *Session) AbortTransactions(ctx context.Context, ids []string, execute bool) error {
	err := s.changeEach("transaction", ids, func(id string) (string, error) {
		switch x, err := s.transaction(ctx, id); {
		case err != nil:
			return "", err
		case x.State != "Ongoing":
			return "", fmt.Errorf("transaction %s is %s; only an Ongoing one can be aborted", id, x.State)
		case !execute:
			return "would be aborted", nil
		default:
			return "aborted", failure("transaction", id, s.fence(ctx, x), "")
		}
	})
	if !execute && err == nil {
		s.notice("nothing was changed; add --execute to abort, which also fences the producer")
	}
	return err
}

// fence does what a new producer with the same transactional id does.
func (s *Session) fence(ctx context.Context, x transactionDescription) error {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID, request.TransactionTimeoutMillis = &x.ID, x.TimeoutMs
	for {
		response, err := request.RequestWith(ctx, s.client)
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if !errors.Is(err, kerr.ConcurrentTransactions) || !pause(ctx) {
			return err
		}
	}
}
