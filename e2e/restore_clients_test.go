//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/process"
)

// printedBy starts a consumer, and returns what it prints.
func printedBy(t *testing.T, program string, arguments ...string) *process.Tail {
	t.Helper()
	printed := &process.Tail{}
	command := exec.CommandContext(t.Context(), program, arguments...)
	command.Stdout, command.Stderr, command.WaitDelay = printed, printed, time.Second
	must(t, command.Start())
	t.Cleanup(func() { _ = command.Wait() }) // killed: the exit status says nothing
	return printed
}

func printedByFranz(ctx context.Context, client *kgo.Client) *process.Tail {
	printed := &process.Tail{}
	go func() {
		for ctx.Err() == nil {
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { fmt.Fprintf(printed, "%s\n", r.Value) })
		}
	}()
	return printed
}

// Clients keep running while the same backup is restored twice. The consumers have read the lost
// records, and would go to the end of the log if their position were out of range.
func TestClientsGoOnAcrossRestores(t *testing.T) {
	if targetIsKafka() || clusterMode() {
		t.Skip("the test restores a standalone broker")
	}
	needJava(t)
	directory, kaas := t.TempDir(), os.Getenv("KAAS_BIN")
	data, backup := filepath.Join(directory, "data"), filepath.Join(t.TempDir(), "backup")
	b := startOne(t, directory, false, nil, "log.dirs="+data, "offsets.topic.num.partitions=1")
	b.CreateTopic(t, "orders", 1, nil)
	producer := b.Client(t, kgo.DefaultProduceTopic("orders"), kgo.StopProducerOnDataLossDetected())
	consumers := map[string]*process.Tail{
		"Java": printedBy(t, fromRoot(t, "e2e/kafka/tool"), "kafka-console-consumer",
			"--bootstrap-server", b.Address, "--topic", "orders", "--partition", "0", "--offset", "0"),
		"librdkafka": printedBy(t, needKcat(t), "-b", b.Address, "-C", "-t", "orders", "-o", "0", "-u", "-E"),
		"franz-go": printedByFranz(t.Context(), b.Client(t, kgo.ConsumeTopics("orders"),
			kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))),
	}
	last := int64(-1)
	produce := func(name string, count int) (values []string) {
		for i := range count {
			r := kgo.StringRecord(fmt.Sprintf("<%s %d>", name, i))
			must(t, producer.ProduceSync(t.Context(), r).FirstErr())
			if r.Offset <= last || r.Offset >= 1<<53 {
				t.Fatalf("offset %d follows %d", r.Offset, last)
			}
			values, last = append(values, string(r.Value)), r.Offset
		}
		eventually(t, 90*time.Second, func() error {
			for client, printed := range consumers {
				for _, value := range values {
					if text := printed.String(); strings.Count(text, value) != 1 {
						return fmt.Errorf("%s has not read %s once:\n%s", client, value, lastLines(text))
					}
				}
			}
			return nil
		})
		return values
	}
	command := func(arguments ...string) string {
		return run(t, nil, kaas, append(arguments, "-b", b.Address)...)
	}
	drain := func() string {
		return command("consume", "orders", "--group", "batch", "--from-beginning", "--exit") +
			command("consume", "orders", "--share-group", "queue", "--exit")
	}
	expectLag := func(want int) {
		t.Helper()
		for _, group := range []string{"batch", "queue"} {
			described := strings.Join(strings.Fields(command("groups", "describe", group, "-o", "json")), "")
			if !strings.Contains(described, fmt.Sprintf(`"lag":%d,`, want)) {
				t.Errorf("want a lag of %d: %s", want, described)
			}
		}
	}

	produce("kept", 10)
	command("groups", "reset", "queue", "--share", "--topic", "orders", "--to-earliest", "--execute")
	drain()
	run(t, nil, kaas, "backup", backup, "--config", b.ConfigFile())
	produce("lost", 50)
	for round := range 2 {
		b.Kill()
		must(t, os.RemoveAll(data))
		run(t, nil, kaas, "restore", backup, "--config", b.ConfigFile())
		b.Start()
		if round == 1 { // the consumers return before the first record
			expectLag(0)
			time.Sleep(3 * time.Second)
		}
		values := produce(fmt.Sprint("round ", round), 70)
		expectLag(len(values))
		if got, want := drain(), strings.Repeat(strings.Join(values, "\n")+"\n", 2); got != want {
			t.Errorf("the groups have read:\n%s", got)
		}
	}
	b.StopCleanly()
	run(t, nil, kaas, "doctor", data)
}
