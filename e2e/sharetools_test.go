//go:build e2e

package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
)

type shareToolSession struct {
	*testing.T
	b *harness.Broker
}

// TestShareGroupTools follows one share group through kafka-console-share-consumer, kafka-groups and each action of
// kafka-share-groups. The topic jobs has job-0 to job-5, an hour apart.
func TestShareGroupTools(t *testing.T) {
	t.Parallel()
	s := shareToolSession{t, startBrokerWithoutDisk(t, quickShareGroups...)}
	s.b.CreateTopic(t, "jobs", 1, map[string]*string{"retention.ms": ptr("-1")})
	client := s.b.Client(t)
	for i := range 6 {
		must(t, client.ProduceSync(testContext(t), &kgo.Record{Topic: "jobs", Value: fmt.Append(nil, "job-", i), Timestamp: time.Date(2025, 1, 1, i, 0, 0, 0, time.UTC)}).FirstErr())
	}
	var offsets kadm.Offsets
	offsets.AddOffset("jobs", 0, 0, -1)
	eventually(t, time.Minute, func() error { return s.b.Admin(t).CommitAllOffsets(testContext(t), "simple", offsets) })
	s.tool("kafka-configs --alter --entity-type groups --entity-name workers --add-config share.auto.offset.reset=earliest")

	s.consume("--release", "Delivery:1 job-0", "Delivery:1 job-1", "Delivery:1 job-2", "Delivery:1 job-3", "Delivery:1 job-4", "Delivery:1 job-5")
	s.await("--describe --group workers", `workers jobs 0 0 6`)
	s.await("--describe --group workers --state", `workers \S+ \(\d+\) Empty 0`)
	mustBeRows(t, s.tool("kafka-share-groups --list"), "workers")
	mustBeRows(t, s.tool("kafka-share-groups --list --state Empty"), "workers Empty")
	mustBeRows(t, s.tool("kafka-groups --list"), "workers Share share", "simple Classic")
	mustBeRows(t, s.tool("kafka-groups --list --share"), "workers Share share")
	mustBeRows(t, s.tool("kafka-consumer-groups --list"), "simple")
	s.refused("--describe --group simple", "not a share group")

	s.reset("--to-datetime 2025-01-01T04:00:00.000Z --dry-run", 4, 0)
	s.reset("--to-datetime 2025-01-01T04:00:00.000Z --execute", 4, 4)
	s.consume("", "Delivery:1 job-4", "Delivery:1 job-5")
	s.await("--describe --group workers --offsets --verbose", `workers jobs 0 0 [4-6] 0`) // the stored start offset trails the acknowledgements
	s.reset("--to-earliest --execute", 0, 0)
	s.reset("--to-offset 5 --execute", 5, 5)
	s.consume("--reject", "Delivery:1 job-5")
	s.await("--describe --group workers", `workers jobs 0 [56] 0`)
	s.reset("--to-earliest --execute", 0, 0)
	s.reset("--to-latest --execute", 6, 6)

	live := s.b.Client(t, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.ClientID("live"))
	s.await("--describe --group workers --members --verbose", `workers \S+ /127\.\S+ live 1 \d+ jobs:0`)
	s.await("--describe --group workers --state --verbose", `workers \S+ \(\d+\) Stable \d+ \d+ 1`)
	s.refused("--reset-offsets --group workers --topic jobs --to-earliest --execute", "not empty")
	s.refused("--delete-offsets --group workers --topic jobs", "not empty")
	s.refused("--delete --group workers", "not empty")
	live.Close()

	s.await("--describe --group workers --state", `workers \S+ \(\d+\) Empty 0`)
	mustBeRows(t, s.tool("kafka-share-groups --delete-offsets --group workers --topic jobs"), "jobs Successful")
	mustContain(t, s.tool("kafka-share-groups --describe --group workers"), "has no offset information")
	mustContain(t, s.tool("kafka-share-groups --delete --group workers"), "was successful")
	mustBeRows(t, s.tool("kafka-groups --list"), "simple Classic")
	s.refused("--describe --group workers", "not found")
	s.consume("", "Delivery:1 job-0") // the group's config has outlived it, and its state has not
}

func (s shareToolSession) tool(command string) string {
	s.Helper()
	words := strings.Fields(command)
	return kafkaTool(s.T, nil, words[0], append(words[1:], "--bootstrap-server", s.b.Address)...)
}

func (s shareToolSession) consume(flag string, wanted ...string) {
	s.Helper()
	mustBeRows(s.T, s.tool(fmt.Sprint("kafka-console-share-consumer --topic jobs --group workers --timeout-ms 60000 --formatter-property print.delivery=true --max-messages ", len(wanted), " ", flag)), wanted...)
}

// await repeats kafka-share-groups until its one row matches.
func (s shareToolSession) await(arguments, row string) {
	s.Helper()
	eventually(s.T, 30*time.Second, func() error {
		if out := s.tool("kafka-share-groups " + arguments); !regexp.MustCompile("^" + row + "$").MatchString(strings.Join(rows(out), "\n")) {
			return fmt.Errorf("%s should show %s:\n%s", arguments, row, out)
		}
		return nil
	})
}

func (s shareToolSession) reset(arguments string, shown, start int) {
	s.Helper()
	s.await("--describe --group workers --state", `.* Empty 0`)
	mustBeRows(s.T, s.tool("kafka-share-groups --reset-offsets --group workers --topic jobs "+arguments), fmt.Sprint("workers jobs 0 ", shown))
	s.await("--describe --group workers", fmt.Sprint("workers jobs 0 ", start, 6-start))
}

func (s shareToolSession) refused(arguments, reason string) {
	s.Helper()
	answer := runTool(s.T, "", "kafka-share-groups", append(strings.Fields(arguments), "--bootstrap-server", s.b.Address)...)
	if !strings.Contains(strings.ToLower(answer.Stdout+answer.Stderr), reason) {
		s.Errorf("%s should say %q: %+v", arguments, reason, answer)
	}
}
