//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/process"
)

// runningClient is e2e/conformance/RunningClient.java, or the same with another library.
type runningClient struct {
	library, role string
	complaints    process.Tail
	ended         atomic.Bool
	stop          func()

	mu sync.Mutex
	// +checklocks:mu
	numbers []int64
}

// name is that of a consumer's group, or of a producer's topic.
func (c *runningClient) name() string { return c.library + "-" + c.role }

func (c *runningClient) produces() bool { return c.role == "produce" }

func (c *runningClient) topic() string {
	if c.produces() {
		return c.name()
	}
	return "orders"
}

func (c *runningClient) add(number int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.numbers = append(c.numbers, number)
}

func (c *runningClient) printed() []int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.numbers)
}

// start runs the client. goClients is the program of tools/goclients.
func (c *runningClient) start(t *testing.T, address, goClients string) {
	t.Helper()
	ctx, cancel := context.WithCancel(testContext(t))
	work := func() error { return c.runFranz(ctx, address) }
	if c.library != "franz-go" {
		command := c.command(t, address, goClients)
		work = func() error { return c.runCommand(ctx, command) }
	}
	c.ended.Store(false)
	var running sync.WaitGroup
	running.Go(func() {
		fmt.Fprintln(&c.complaints, "ended:", work())
		c.ended.Store(true)
	})
	c.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(c.stop)
}

func (c *runningClient) command(t *testing.T, address, goClients string) *exec.Cmd {
	t.Helper()
	arguments := []string{address, c.topic(), c.role, c.name()}
	script := func(program, name string) *exec.Cmd {
		return exec.Command(program, slices.Insert(arguments, 0, fromRoot(t, "e2e/clients/"+name))...)
	}
	switch c.library {
	case "Java":
		return javaCommand(t, javaClassPath(t), "-Xmx128M", "RunningClient", arguments...)
	case "librdkafka":
		return script(installedClients(t)+"/venv/bin/python", "confluent_running.py")
	case "kafkajs":
		command := script(needProgram(t, "node", "micromamba install nodejs=26"), "kafkajs_running.js")
		command.Env = append(os.Environ(), "NODE_PATH="+installedClients(t)+"/node_modules")
		return command
	}
	return exec.Command(goClients, "-client", c.library, "-broker", address, "-topic", c.topic(), "run", c.role, c.name())
}

func (c *runningClient) runCommand(ctx context.Context, command *exec.Cmd) error {
	command.Stderr = &c.complaints
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = command.Process.Kill() }) // it may have ended
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		if number, err := strconv.ParseInt(lines.Text(), 10, 64); err == nil {
			c.add(number)
		} else {
			fmt.Fprintln(&c.complaints, lines.Text())
		}
	}
	return errors.Join(lines.Err(), command.Wait())
}

func (c *runningClient) runFranz(ctx context.Context, address string) error {
	options := []kgo.Opt{kgo.SeedBrokers(address), kgo.WithContext(ctx), kgo.MetadataMinAge(200 * time.Millisecond)}
	if !c.produces() {
		options = append(options, kgo.ConsumerGroup(c.name()), kgo.ConsumeTopics(c.topic()))
	}
	switch c.role {
	case "classic":
		options = append(options, kgo.AutoCommitInterval(500*time.Millisecond))
	case "consumer":
		options = append(options, kgo.ServerSideBalancer(), kgo.AutoCommitInterval(500*time.Millisecond))
	case "uncommitted":
		options = append(options, kgo.ServerSideBalancer(), kgo.DisableAutoCommit())
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	for n := int64(0); ctx.Err() == nil; n++ {
		if c.produces() {
			err = client.ProduceSync(ctx, &kgo.Record{Topic: c.topic(), Value: fmt.Append(nil, n)}).FirstErr()
			if err == nil {
				c.add(n)
			}
			time.Sleep(100 * time.Millisecond) // paces the load
		} else {
			fetches := client.PollFetches(ctx)
			fetches.EachRecord(func(r *kgo.Record) { c.add(r.Offset) })
			err = fetches.Err()
		}
		if err != nil { // franz-go has no error after which it stops trying
			fmt.Fprintln(&c.complaints, err)
		}
	}
	return ctx.Err()
}
