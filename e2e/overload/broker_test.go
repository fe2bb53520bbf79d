//go:build overload

package overload

import (
	"fmt"
	"os"
	"testing"
	"time"

	"kaas/bench/rig"
	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
)

// container is a broker under limits of memory and open files.
type container struct {
	*harness.Broker
	t      *testing.T
	cgroup *process.Cgroup
	clock  steppedClock
}

func startContainer(t *testing.T, limitBytes int64, openFiles int, settings ...string) *container {
	c := &container{t: t, cgroup: process.MemoryCgroup(t, limitBytes), clock: patchClock(t)}
	limitFiles := fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, openFiles)
	wrapper := []string{"sh", "-c", limitFiles}
	if os.Getenv("GOMAXPROCS") != "" {
		// The kernel shares the cores by thread. Beside dozens of event loops, the process of the
		// clients would get so little that the broker closes them as too slow.
		wrapper = append(wrapper, "nice", "-n", "10")
	}
	c.Broker = harness.NewBroker(t, harness.Options{
		Binary:  c.clock.binary,
		Wrapper: c.cgroup.Command(wrapper...),
		HTTP:    true,
		Settings: append([]string{
			"log.cleaner.backoff.ms=500",
			"group.initial.rebalance.delay.ms=0",
			"socket.listen.backlog.size=2000",
			"profiling.pprof.enable=true",
		}, settings...),
		Probe: func(*harness.Broker) error { return check(c.HTTPAddress, "/readyz", time.Second) },
	})
	c.Start()
	if found := c.metric("kaas_memory_limit_bytes"); found != limitBytes {
		t.Fatalf("the broker found a limit of %d bytes, want %d", found, limitBytes)
	}
	return c
}

func (c *container) mustRun() {
	c.t.Helper()
	if c.Exited() {
		c.t.Fatal("the broker has ended")
	}
}

func (c *container) metric(name string) int64 {
	c.t.Helper()
	value, err := rig.Metric(c.HTTPAddress, name)
	process.Must(c.t, err)
	return int64(value)
}

// share returns a figure of a share, such as "used_bytes".
func (c *container) share(name, figure string) int64 {
	c.t.Helper()
	return c.metric(fmt.Sprintf("kaas_memory_share_%s{share=%q}", figure, name))
}
