//go:build linux

package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/broker/traffic"
	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

func TestClientsShowWhoWritesAndReads(t *testing.T) {
	t.Parallel()
	broker := kaastest.Start(t, kaastest.WithTopic("orders", 1), kaastest.WithTopic("quiet", 1))
	newClient := func(options ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(broker.Address()))...)
		testutil.Must(t, err)
		t.Cleanup(client.Close)
		return client
	}
	job := newClient(kgo.ClientID("job\x1b[2J"+strings.Repeat("x", 200)), kgo.ProducerBatchCompression(kgo.NoCompression()))
	record := &kgo.Record{Topic: "orders", Value: make([]byte, 100<<10)}
	testutil.Must(t, job.ProduceSync(t.Context(), record).FirstErr())
	job.Close()
	testutil.Must(t, newClient(kgo.ClientID("reader"), kgo.ConsumeTopics("orders")).PollFetches(t.Context()).Err())

	shows := func(view ClientsView, texts ...string) {
		t.Helper()
		testutil.Eventually(t, func() error {
			out, err := listClients(t, Options{Bootstrap: broker.Address(), Timeout: time.Minute}, view)
			out += fmt.Sprint("error: ", err)
			for _, text := range append(texts, "!\x1b") {
				if text, absent := strings.CutPrefix(text, "!"); strings.Contains(out, text) == absent {
					return fmt.Errorf("%+v: %q (wanted: %v) in\n%s", view, text, !absent, out)
				}
			}
			return nil
		})
	}
	const jobID, success = `job\x1b[2Jxxx`, "error: <nil>"
	shows(ClientsView{}, jobID, " ended\n", "reader", "User:ANONYMOUS", "127.0.0.1", "kgo/", success)
	shows(ClientsView{By: traffic.ByHost}, "127.0.0.1", "!reader", success)
	shows(ClientsView{Query: traffic.Query{Topic: "orders"}}, jobID, "reader", "100.1KiB", success)
	shows(ClientsView{Query: traffic.Query{Topic: "quiet"}}, "!reader", success)
	shows(ClientsView{Query: traffic.Query{Topic: "absent"}}, "topic absent: it does not exist")
	shows(ClientsView{Query: traffic.Query{ProducerIDs: []int64{record.ProducerID}}}, jobID, "!reader", success)
	shows(ClientsView{Query: traffic.Query{ProducerIDs: []int64{7}}}, "!job", "producer id 7: no recent write")
}

func TestWatchSurvivesARestart(t *testing.T) {
	t.Parallel()
	broker := kaastest.Start(t)
	var answers []bool
	out := eachWrite(func(line string) error {
		var report clientReport
		testutil.Must(t, json.Unmarshal([]byte(line), &report))
		if strings.Count(line, "\n") != 1 {
			t.Errorf("a refresh is not one line: %s", line)
		}
		answers = append(answers, len(report.Errors) == 0 && len(report.Clients) > 0)
		if len(answers) == 1 {
			return broker.Restart()
		}
		if slices.Contains(answers[1:], true) {
			return errClosedPipe
		}
		return nil
	})
	o := Options{Bootstrap: broker.Address(), Timeout: time.Minute, JSON: true, Out: out, Err: io.Discard}
	err := RunAdmin(t.Context(), o, func(ctx context.Context, s *Session) error {
		return s.watchClients(ctx, ClientsView{}, time.Millisecond)
	})
	if fmt.Sprint(err) != errClosedPipe.Error() {
		t.Errorf("got %v after %v", err, answers)
	}
}
