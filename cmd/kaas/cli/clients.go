package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"kaas/broker/traffic"
	"kaas/codec/extension"
	"kaas/internal/parallel"
)

// brokerListTimeout is how long one broker may take to list the cluster before another is asked.
const brokerListTimeout = 2 * time.Second

var errNoClientList = errors.New("this cluster does not list its clients: " +
	"its brokers are Apache Kafka, or a release of kaas without this command")

// ClientsView is what kaas clients shows.
type ClientsView struct {
	traffic.Query
	By traffic.By
}

// Check refuses flags that no cluster would take.
func (v ClientsView) Check() error {
	if v.By != "" && !slices.Contains(traffic.Groupings, v.By) {
		return fmt.Errorf("--by takes user, client-id or host; got %q", v.By)
	}
	if slices.ContainsFunc(v.ProducerIDs, func(id int64) bool { return id < 0 }) {
		return errors.New("--producer-id must not be negative; a record with the id -1 comes from a " +
			"producer without idempotence, and cannot be traced")
	}
	return nil
}

// clientReport is the answers of all brokers. It has either Clients or Producers.
type clientReport struct {
	Time      time.Time          `json:"time"`
	Clients   []traffic.Row      `json:"clients,omitzero"`
	Producers []traffic.Producer `json:"producers,omitzero"`
	Notices   []string           `json:"notices,omitempty"`
	// Errors say which brokers are missing.
	Errors []string `json:"errors,omitempty"`

	answered int
	failed   failures
}

func (r *clientReport) fail(err error) {
	r.failed.add(err)
	r.Errors = append(r.Errors, err.Error())
}

// ListClients prints the clients of the brokers that answer, and fails if one does not.
func (s *Session) ListClients(ctx context.Context, view ClientsView) error {
	report, err := s.firstClientReport(ctx, view)
	if err != nil {
		return err
	}
	for _, id := range view.ProducerIDs {
		if !slices.ContainsFunc(report.Producers, func(p traffic.Producer) bool { return p.ProducerID == id }) {
			report.failed.add(fmt.Errorf("producer id %d: no recent write with it is known", id))
		}
	}
	width, _ := terminalSize(s.Out)
	report.failed.add(s.print(report, view.table(report, width)))
	s.warn(report.Notices)
	return report.failed.err()
}

// firstClientReport fails if there is nothing to show.
func (s *Session) firstClientReport(ctx context.Context, view ClientsView) (*clientReport, error) {
	if view.Topic != "" {
		if _, err := s.topic(ctx, view.Topic); err != nil {
			return nil, err
		}
	}
	report := s.clientReport(ctx, view)
	if report.answered > 0 {
		return report, nil
	}
	err := report.failed.err()
	if errors.Is(err, extension.ErrUnknown) {
		return nil, errNoClientList
	}
	return nil, err
}

func (s *Session) clientReport(ctx context.Context, view ClientsView) *clientReport {
	report := &clientReport{Time: time.Now()}
	brokers, err := s.brokerIDs(ctx)
	if err != nil {
		report.fail(failure("list of brokers", "", err, ""))
	}
	results := make([]traffic.Result, len(brokers))
	errs := parallel.Map(len(brokers), max(len(brokers), 1), func(i int) (err error) {
		results[i], err = untilDone(ctx, func() (traffic.Result, error) {
			return traffic.List(ctx, retrying{s.client.Broker(int(brokers[i]))}, view.Query)
		})
		return err
	})
	var rows []traffic.Row
	var ownOnly, endedDropped bool
	for i, result := range results {
		if errs[i] != nil {
			report.fail(missingClients(brokers[i], errs[i]))
			continue
		}
		report.answered++
		rows = append(rows, traffic.Rows(view.Query, result)...)
		report.Producers = append(report.Producers, result.Producers...)
		ownOnly = ownOnly || result.OwnOnly
		endedDropped = endedDropped || result.EndedDropped
	}
	if len(view.ProducerIDs) == 0 {
		report.Clients = orEmpty(traffic.Arrange(rows, view.By))
	} else {
		report.Producers = orEmpty(report.Producers)
		slices.SortStableFunc(report.Producers, func(a, b traffic.Producer) int {
			return cmp.Or(cmp.Compare(a.ProducerID, b.ProducerID), a.Since.Compare(b.Since))
		})
	}
	report.Notices = traffic.Caveats(traffic.Sum(rows), ownOnly, endedDropped)
	return report
}

func missingClients(broker int32, err error) error {
	message := ""
	if refused, ok := errors.AsType[*extension.Error](err); ok {
		message = refused.Message
	}
	return failure("clients of broker", fmt.Sprint(broker), err, message)
}

// brokerIDs gives up early on a broker that hangs, because the next request goes to another one.
func (s *Session) brokerIDs(ctx context.Context) ([]int32, error) {
	for wait := brokerListTimeout; ; wait *= 2 {
		attempt, cancel := context.WithTimeout(ctx, wait)
		ids, err := untilDone(attempt, func() ([]int32, error) {
			metadata, err := s.admin.BrokerMetadata(attempt)
			return metadata.Brokers.NodeIDs(), err
		})
		cancel()
		if err == nil && len(ids) == 0 {
			return nil, errors.New("the cluster lists no broker")
		}
		if !errors.Is(err, context.DeadlineExceeded) || !pause(ctx) {
			return ids, err
		}
	}
}

// untilDone returns when ctx ends, even if the request does not: franz-go does not watch its context
// during a handshake.
func untilDone[T any](ctx context.Context, request func() (T, error)) (T, error) {
	type answer struct {
		value T
		err   error
	}
	answered := make(chan answer, 1)
	go func() {
		value, err := request()
		answered <- answer{value, err}
	}()
	select {
	case a := <-answered:
		return a.value, a.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}
