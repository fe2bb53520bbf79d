//go:build e2e

package e2e

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestCommandLineDrainsShareGroups(t *testing.T) {
	t.Parallel()
	const lock = 3 * time.Second
	b := startOne(t, t.TempDir(), targetIsKafka(), nil, "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
		"group.share.min.heartbeat.interval.ms=100", "group.share.heartbeat.interval.ms=100", "group.share.assignment.interval.ms=0",
		"group.share.min.record.lock.duration.ms=1000", fmt.Sprint("group.share.record.lock.duration.ms=", lock.Milliseconds()))
	// Each test has a topic and a group with its name.
	test := func(name, jobs string, run func(c commandLine, drain string)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := commandLine{t, []string{"--bootstrap", b.Address}}
			c.ok("", "topics create -p 2 "+name)
			if jobs != "" {
				c.ok(jobs, "produce -p 0 "+name)
				c.ok("", "groups reset --share --to-earliest --execute "+name+" --topic "+name)
			}
			run(c, "consume --exit "+name+" --share-group "+name)
		})
	}
	test("empty", "", func(c commandLine, drain string) {
		c.prints(drain, "")
		c.ok("a\nb\n", "produce empty -p 1")
		c.prints(drain, "a\nb\n")
		c.fails("", "groups reset empty --all-topics --shift-by 1 --execute", "use --to-offset")
	})
	test("purged", "a\nb\n", func(c commandLine, drain string) {
		c.ok("", "topics trim purged -p 0 --before-offset 2 --execute")
		c.prints(drain, "")
	})
	test("gap", "released\naccepted\n", func(c commandLine, drain string) {
		worker := b.Client(c.t, kgo.ShareGroup("gap"), kgo.ConsumeTopics("gap"), kgo.FetchMaxWait(100*time.Millisecond))
		records := worker.PollFetches(testContext(c.t)).Records()
		if len(records) != 2 {
			c.t.Fatalf("the worker got %d records", len(records))
		}
		worker.MarkAcks(kgo.AckAccept, records[1])
		must(c.t, worker.FlushAcks(testContext(c.t)))
		worker.Close()
		c.ok("", "topics trim gap -p 0 --before-offset 1 --execute")
		c.prints(drain, "")
	})
	if !targetIsKafka() { // Kafka counts every delivery
		test("unwritten", "a\nb\n", func(c commandLine, drain string) {
			full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
			must(c.t, err)
			defer full.Close()
			const deliveryLimit = 5
			for range deliveryLimit + 1 {
				cmd := c.command("", drain)
				var stderr strings.Builder
				cmd.Stdout, cmd.Stderr = full, &stderr
				if cmd.Run() == nil {
					c.t.Fatal("a run that could write nothing has succeeded")
				}
				mustContain(c.t, stderr.String(), "no space left on device")
			}
			c.prints(drain, "a\nb\n")
		})
	}
	jobs := strings.Repeat(strings.Repeat("x", 4000)+"\n", 100) // more than a pipe holds
	test("slow", jobs, func(c commandLine, drain string) {
		cmd := c.command("", drain)
		pipe, err := cmd.StdoutPipe()
		must(c.t, err)
		must(c.t, cmd.Start())
		out := bufio.NewReader(pipe)
		_, err = out.Peek(1)
		must(c.t, err)
		time.Sleep(lock * 3 / 2) // the first job outlasts the locks
		printed, err := io.ReadAll(out)
		must(c.t, err)
		must(c.t, cmd.Wait())
		if string(printed) != jobs {
			c.t.Errorf("got %d of 100 jobs", strings.Count(string(printed), "\n"))
		}
	})
}
