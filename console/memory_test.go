package console

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/obs"
)

func TestFullShareRefusesAfterAShortWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(Options{Config: &config.Broker{HTTPConsoleMessagesEnable: true}, Memory: budget.New(128 << 20)})
		defer c.Close()
		for _, a := range []*budget.Allowance{c.memory.pages, c.memory.scans} {
			others := a.Hold()
			others.Set(a.LimitBytes())
		}
		form := func() *http.Request {
			return httptest.NewRequest(http.MethodPost, "/produce", strings.NewReader(strings.Repeat("a", consoleFormBytes)))
		}
		_, err := c.receiveForm(httptest.NewRecorder(), form())
		expect(t, "the error of the first form", err, nil)
		began, response := time.Now(), httptest.NewRecorder()
		c.Serve(response, form(), Caller{LoggedIn: true})
		expect(t, "the status", response.Code, http.StatusServiceUnavailable)
		expect(t, "the message", response.Body.String(), errNoMemory.Error()+"\n")
		expect(t, "the wait", time.Since(began), consoleTurnWait)
		_, err = c.render(t.Context(), nil, nil)
		expect(t, "the error of a page", err, errNoMemory)
		_, err = c.readMessages(t.Context(), Caller{}, "t", messageQuery{})
		expect(t, "the error of a scan", err, errNoMemory)
		expect(t, "the refusals", c.Memory.Console.Usage().Refusals, 3)
	})
}

func TestHistoryKeepsWithinTheShare(t *testing.T) {
	share := budget.New(256 << 20).Console
	held := budget.NewAllowance(share, budget.ConsoleHistory).Hold()
	before := testutil.LiveHeapBytes()
	var s *snapshot
	for second := range int64(60) {
		r := reply{answer: answer{Summary: &summary{Topics: map[string]Totals{}}}}
		for i := range consoleSeries {
			r.Summary.Topics[fmt.Sprint("topic-", i)] = Totals{BytesIn: second}
			r.Groups = append(r.Groups, groupRow{ID: fmt.Sprint("group-", i), Topics: make([]topicLag, 2)})
		}
		s = nextSnapshot(s, time.Unix(second, 0), []reply{r})
		s.fitHistory(&held)
	}
	grown := testutil.LiveHeapBytes() - before
	if used := share.UsedBytes(); grown > used*5/4 || grown < used/2 || used > share.LimitBytes() {
		t.Errorf("the heap has grown by %d bytes: %+v", grown, share.Usage())
	}
	expect(t, "the oldest total", s.history[0].total.bytesIn, consoleSeries)
	expect(t, "the newest rate", s.history[58].ratesOf("topic-1").bytesIn, 1)
}

type panickingBroker struct{ Broker }

func (panickingBroker) Partitions() []Partition { panic(contain.Injected("partitions")) }

func TestPanicsOfSharedWorkAreErrors(t *testing.T) {
	c := New(Options{Config: &config.Broker{}, Health: &obs.Health{}, Broker: panickingBroker{}, ProduceLatency: &Latency{}})
	defer c.Close()
	_, err := c.problems.get(t.Context(), 0, func() resourceProblems { panic(contain.Injected("problems")) })
	for _, err := range []error{err, c.snapshot().replies[0].err} {
		if !errors.Is(err, contain.ErrPanic) {
			t.Errorf("the error is %v", err)
		}
	}
}
