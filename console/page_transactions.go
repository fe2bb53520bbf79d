package console

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"kaas/auth"
)

// consoleTransactions is the number of transactional ids that the console shows of one broker.
const consoleTransactions = 5000

type transaction struct {
	ID, State          string
	ProducerID         int64
	Epoch              int16
	TimeoutMs, StartMs int64
	Partitions         map[string][]int32 `json:",omitempty"`
	// Coordinator is set by the broker that builds the page.
	Coordinator int32 `json:"-"`
}

func (c *Console) listTransactions(ctx context.Context, a *answer) {
	found, err := c.Broker.Transactions(ctx, consoleTransactions)
	if err != nil {
		a.Incomplete = "some of its transactions are missing: " + err.Error()
	} else if len(found) == consoleTransactions {
		a.Incomplete = fmt.Sprintf("only %d of its transactional ids are shown, the open ones first", len(found))
	}
	for _, x := range found {
		partitions := map[string][]int32{}
		for _, t := range x.Topics {
			partitions[t.Topic] = t.Partitions
		}
		a.Transactions = append(a.Transactions, transaction{x.TransactionalID, x.State, x.ProducerID, x.ProducerEpoch, int64(x.TimeoutMillis), x.StartTimestamp, partitions, 0})
	}
}

// openSeconds is NaN if no transaction is open.
func (x transaction) openSeconds() float64 {
	if x.StartMs < 0 || x.State != "Ongoing" && !strings.HasPrefix(x.State, "Prepare") {
		return math.NaN()
	}
	return max(time.Since(time.UnixMilli(x.StartMs)), 0).Seconds()
}

func (x transaction) tone() string {
	switch open := x.openSeconds(); {
	case math.IsNaN(open):
		return "muted"
	case open*1000 > float64(x.TimeoutMs):
		return "bad"
	}
	return "good"
}

func (c *Console) transactions(p *page) error {
	p.section("Transactions", "transactions")
	var rows []transaction
	for _, r := range p.noticeFailures(c.askAll(question{Kind: "transactions"})) {
		for _, x := range only(r.Transactions, func(x transaction) bool { return p.may(auth.OperationDescribe, auth.ResourceTransactionalID, x.ID) }) {
			x.Coordinator, x.Partitions = r.node, p.visiblePartitions(x.Partitions)
			rows = append(rows, x)
		}
	}
	rows = matching(rows, p.Query, func(x transaction) string { return x.ID + " " + x.State })
	oldest := func(x transaction) int64 {
		if math.IsNaN(x.openSeconds()) {
			return math.MaxInt64
		}
		return x.StartMs
	}
	slices.SortFunc(rows, func(a, b transaction) int { return cmp.Or(cmp.Compare(oldest(a), oldest(b)), cmp.Compare(a.ID, b.ID)) })
	producer := countColumn("Producer", func(x transaction) int64 { return x.ProducerID })
	producer.text = func(x transaction) string { return fmt.Sprint(x.ProducerID) }
	p.Tables = []*table{pagedTable("transactions", "", p.Query, rows,
		textColumn("Transactional id", func(x transaction) string { return x.ID }),
		textColumn("State", func(x transaction) string { return x.State }).toned(transaction.tone),
		numberColumn("Open for", formatSeconds, transaction.openSeconds),
		numberColumn("Timeout", formatSeconds, func(x transaction) float64 { return float64(x.TimeoutMs) / 1000 }),
		producer,
		countColumn("Epoch", func(x transaction) int64 { return int64(x.Epoch) }),
		countColumn("Coordinator", func(x transaction) int64 { return int64(x.Coordinator) }),
		textColumn("Partitions", func(x transaction) string { return formatPartitions(x.Partitions) })).ifEmpty(p.noMatchOr(p.noneOr("No transactional ids yet.")))}
	return nil
}
