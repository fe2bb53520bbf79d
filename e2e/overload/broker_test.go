//go:build overload

package overload

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/bench/rig"
	"kaas/e2e/process"
)

// container is a broker under limits of memory and open files.
type container struct {
	*process.Process
	t             *testing.T
	cgroup        *process.Cgroup
	clock         steppedClock
	address, http string
	command       []string
}

func startContainer(t *testing.T, limitBytes int64, openFiles int,
	more ...func(*container) []string) *container {
	dir := t.TempDir()
	c := &container{t: t, cgroup: process.MemoryCgroup(t, limitBytes), clock: patchClock(t)}
	var err error
	c.address, err = process.FreeAddress()
	process.Must(t, err)
	c.http, err = process.FreeAddress()
	process.Must(t, err)
	properties := filepath.Join(dir, "server.properties")
	settings := []string{
		"listeners=PLAINTEXT://" + c.address,
		"http.address=" + c.http,
		"log.dirs=" + filepath.Join(dir, "data"),
		"log.cleaner.backoff.ms=500",
		"group.initial.rebalance.delay.ms=0",
		"socket.listen.backlog.size=2000",
		"profiling.pprof.enable=true",
	}
	for _, lines := range more {
		settings = append(settings, lines(c)...)
	}
	process.Must(t, os.WriteFile(properties, []byte(strings.Join(settings, "\n")), 0o600))
	files := fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, openFiles)
	c.command = c.cgroup.Command("sh", "-c", files, c.clock.binary, "broker", properties)
	t.Cleanup(func() {
		c.Kill()
		if t.Failed() {
			t.Logf("the broker's log:\n%s", c.Said)
		}
	})
	c.start()
	if found := c.metric("kaas_memory_limit_bytes"); found != limitBytes {
		t.Fatalf("the broker found a limit of %d bytes, want %d", found, limitBytes)
	}
	return c
}

func (c *container) start() {
	var err error
	c.Process, err = process.Start("", c.command[0], c.command[1:]...)
	process.Must(c.t, err)
	process.Eventually(c.t, "the broker's readiness", func() bool {
		c.mustRun()
		status, err := c.get("/readyz", time.Second)
		return err == nil && status == http.StatusOK
	})
}

func (c *container) mustRun() {
	c.t.Helper()
	select {
	case <-c.Ended():
		c.t.Fatal("the broker has ended")
	default:
	}
}

// get uses a new connection, as a probe does.
func (c *container) get(path string, timeout time.Duration) (status int, err error) {
	client := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + c.http + path)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return response.StatusCode, err
}

func (c *container) metric(name string) int64 {
	c.t.Helper()
	value, err := rig.Metric(c.http, name)
	process.Must(c.t, err)
	return value
}

// share returns a figure of a share, such as "used_bytes".
func (c *container) share(name, figure string) int64 {
	c.t.Helper()
	return c.metric(fmt.Sprintf("kaas_memory_share_%s{share=%q}", figure, name))
}
