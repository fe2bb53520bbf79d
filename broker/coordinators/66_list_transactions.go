package coordinators

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/txn"
	"kaas/internal/boundedregex"
	"kaas/internal/limits"
)

// ListTransactions (key 66), v0 to v2. Kafka: KafkaApis.handleListTransactionsRequest.
//
//   - All transactional ids whose coordinator is this broker, by name, with
//     TransactionalId Describe; filters by state (a name that nobody knows is returned
//     and matches nothing) and producer id; v1: by duration (KIP-994); v2: by a
//     pattern of the id, RE2 syntax, matched whole (KIP-1152), INVALID_REGULAR_EXPRESSION.
//     The pattern is compiled and matched on the worker pool, within the limits of
//     package boundedregex and limits.RegexMatchMs.
//   - While a shard is loading, the reply is COORDINATOR_LOAD_IN_PROGRESS.
func (c *Coordinators) listTransactionsAPI() codec.API {
	return codec.API{
		Key: 66, Name: "ListTransactions", MinVersion: 0, MaxVersion: 2, Class: codec.TwoPhase, Handle: codec.Decoded(c.listTransactions),
		Refuse: refuseRead(func(code int16) kmsg.Response { return listTransactionsFailed(code) }),
	}
}

func listTransactionsFailed(code int16) *kmsg.ListTransactionsResponse {
	response := kmsg.NewPtrListTransactionsResponse()
	response.ErrorCode = code
	return response
}

func (c *Coordinators) listTransactions(r *codec.Request, request *kmsg.ListTransactionsRequest) {
	slices.Sort(request.ProducerIDFilters) // once, not by each shard
	response := kmsg.NewPtrListTransactionsResponse()
	filter := txn.Filter{ProducerIDs: request.ProducerIDFilters, StatesGiven: len(request.StateFilters) > 0, DurationMs: -1}
	if request.Version >= 1 {
		filter.DurationMs = request.DurationFilterMillis
	}
	for _, name := range request.StateFilters {
		if state, known := txn.StateNamed(name); known {
			if !slices.Contains(filter.States, state) {
				filter.States = append(filter.States, state)
			}
		} else {
			response.UnknownStateFilters = append(response.UnknownStateFilters, name)
		}
	}
	session := *r.Session // read here, on the loop that owns it
	listShards(r, c.transactions, func(m *txn.Machine, t *coord.Turn, done func([]kmsg.ListTransactionsResponseTransactionState, error)) {
		m.List(t, filter, done)
	}, func(states []kmsg.ListTransactionsResponseTransactionState, code int16) {
		response.ErrorCode = code
		response.TransactionStates = slices.DeleteFunc(states, func(x kmsg.ListTransactionsResponseTransactionState) bool {
			return !c.authorizer.Authorize(session.Principal, session.RemoteHost, auth.OperationDescribe, auth.ResourceTransactionalID, x.TransactionalID)
		})
		slices.SortFunc(response.TransactionStates, func(a, b kmsg.ListTransactionsResponseTransactionState) int {
			return cmp.Compare(a.TransactionalID, b.TransactionalID)
		})
		pattern := request.TransactionalIDPattern
		if pattern == nil || *pattern == "" {
			r.Respond(response)
		} else if !c.submitWork(codec.Guarded(r, c.logger, func(r *codec.Request) { c.respondMatching(r, response, *pattern) })) {
			r.Respond(listTransactionsFailed(refusedCode))
		}
	})
}

// respondMatching answers with the transactions whose id matches. The response has no field for a
// message, so the reason of a refusal is logged.
func (c *Coordinators) respondMatching(r *codec.Request, response *kmsg.ListTransactionsResponse, expression string) {
	var err error
	if response.TransactionStates, err = matchingTransactions(response.TransactionStates, expression); err != nil {
		c.refusedPatterns.Warn(c.logger, "the pattern of a ListTransactions request is refused", "remote", r.Session.RemoteHost, "error", err)
		response = listTransactionsFailed(kerr.InvalidRegularExpression.Code)
	}
	r.Respond(response)
}

func matchingTransactions(all []kmsg.ListTransactionsResponseTransactionState, expression string) ([]kmsg.ListTransactionsResponseTransactionState, error) {
	pattern, err := boundedregex.Compile(expression)
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(limits.RegexMatchMs * time.Millisecond)
	expired := func() bool { return time.Now().After(deadline) }
	matching := all[:0]
	for _, x := range all {
		matches, done := pattern.MatchUntil(x.TransactionalID, expired)
		if !done {
			return nil, fmt.Errorf("matching it against %d transactional ids takes more than %d ms", len(all), limits.RegexMatchMs)
		}
		if matches {
			matching = append(matching, x)
		}
	}
	return matching, nil
}
