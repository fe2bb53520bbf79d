package harness

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"kaas/e2e/process"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

const (
	exitTimeout  = time.Minute
	pollInterval = 10 * time.Millisecond
	// panicExitCode is the exit code of a Go program that has panicked.
	panicExitCode = 2
)

// Broker is a broker under test. It has at most one process at a time, and keeps its addresses and
// its data from one process to the next.
type Broker struct {
	// Options apply to the next start. A test may change them, except for SASL, HTTP and
	// SchemaRegistry.
	Options
	// Address is that of the plaintext listener. The other two are empty without their option.
	Address, SASLAddress, HTTPAddress string
	// SchemaRegistryURL is http://host:port, or empty without the option.
	SchemaRegistryURL string
	// Cluster is nil for a standalone broker.
	Cluster *Cluster

	t          testing.TB
	configFile string
	log        process.Tail // of all processes

	// These belong to the latest process.
	command   *exec.Cmd
	exited    chan struct{} // closed when command.ProcessState is set
	latestLog *process.Tail
}

// StartBroker starts a broker and waits until it is ready.
func StartBroker(t testing.TB, options Options) *Broker {
	t.Helper()
	b := NewBroker(t, options)
	b.Start()
	return b
}

// NewBroker returns a broker with free addresses that is not started yet.
func NewBroker(t testing.TB, options Options) *Broker {
	t.Helper()
	b := &Broker{
		Options:    options.withDefaults(t),
		Address:    FreeAddress(t),
		t:          t,
		configFile: filepath.Join(t.TempDir(), "server.properties"),
	}
	if options.Kafka {
		// e2e/kafka/broker looks for the directory "plugins" beside the file.
		b.configFile = filepath.Join(b.Dir, "server.properties")
	}
	if options.SASL {
		b.SASLAddress = FreeAddress(t)
	}
	if options.HTTP {
		b.HTTPAddress = FreeAddress(t)
	}
	if options.SchemaRegistry {
		b.SchemaRegistryURL = "http://" + FreeAddress(t)
	}
	return b
}

// BrokerAt returns a broker that the test configures and starts by other means, such as
// [Broker.Exec].
func BrokerAt(t testing.TB, address string) *Broker {
	return &Broker{Options: Options{}.withDefaults(t), Address: address, t: t}
}

// ConfigFile writes the current settings to server.properties and returns its path.
func (b *Broker) ConfigFile() string {
	b.t.Helper()
	listeners := "listeners=PLAINTEXT://" + b.Address
	if b.SASL {
		listeners += ",SASL_PLAINTEXT://" + b.SASLAddress
	}
	lines := []string{listeners, "log.dirs=" + b.LogDir}
	if !b.Kafka {
		// An empty address turns HTTP off. On the default port, two brokers would collide.
		lines = append(lines, "http.address="+b.HTTPAddress)
	}
	if b.SchemaRegistry {
		lines = append(lines, "schema.registry.listeners="+b.SchemaRegistryURL)
	}
	text := strings.Join(append(lines, b.Settings...), "\n") + "\n"
	text = strings.ReplaceAll(text, "{address}", b.Address)

	// A process may be reading the file, and another goroutine writing it, so it is replaced whole.
	next, err := os.CreateTemp(filepath.Dir(b.configFile), "next-")
	testutil.Must(b.t, err)
	_, err = next.WriteString(text)
	testutil.Must(b.t, errors.Join(err, next.Close()))
	testutil.Must(b.t, os.Rename(next.Name(), b.configFile))
	return b.configFile
}

// Start starts a process and waits until it is ready. After Stop or Kill, that is a restart.
func (b *Broker) Start() {
	b.t.Helper()
	b.Launch()
	b.AwaitReady()
}

// Launch starts a process and does not wait for it.
func (b *Broker) Launch() {
	b.t.Helper()
	environment := os.Environ()
	var program []string
	if b.Kafka {
		root, err := kubeenv.ModuleRoot()
		testutil.Must(b.t, err)
		program = []string{filepath.Join(root, "e2e", "kafka", "broker")}
		// The optimizing compiler doubles the CPU of a start, and tests are too short to gain from it.
		environment = append(environment, "KAFKA_OPTS=-XX:TieredStopAtLevel=1 "+os.Getenv("KAFKA_OPTS"))
	} else {
		program = []string{b.binary(b.t), "broker"}
	}
	line := slices.Concat(b.Wrapper, program, []string{b.ConfigFile()}, b.Flags)
	command := exec.Command(line[0], line[1:]...)
	command.Dir = b.Dir
	command.Env = append(environment, b.Env...)
	testutil.Must(b.t, b.Exec(command))
}

// Exec makes a command the broker's process. It starts the command on the calling thread, so the
// process inherits that thread's namespaces.
func (b *Broker) Exec(command *exec.Cmd) error {
	if b.command != nil && !b.Exited() {
		return errors.New("the broker's previous process is still running")
	}
	latestLog := &process.Tail{}
	output := io.MultiWriter(&b.log, latestLog)
	command.Stdout, command.Stderr = output, output
	command.WaitDelay = 5 * time.Second // a grandchild may keep the pipe open
	if command.SysProcAttr == nil {
		command.SysProcAttr = &syscall.SysProcAttr{}
	}
	command.SysProcAttr.Pdeathsig = syscall.SIGKILL
	if err := command.Start(); err != nil {
		return err
	}
	if b.command == nil {
		b.t.Cleanup(b.cleanUp)
	}
	exited := make(chan struct{})
	b.command, b.exited, b.latestLog = command, exited, latestLog
	go func() {
		_ = command.Wait() // command.ProcessState has the outcome
		close(exited)
	}()
	return nil
}

func (b *Broker) cleanUp() {
	b.Kill()
	if b.t.Failed() {
		b.t.Logf("the log of the broker at %s:\n%s", b.Address, b.Log())
	}
}

// AwaitReady waits until the probe succeeds. It fails the test at once if the process exits.
func (b *Broker) AwaitReady() {
	b.t.Helper()
	deadline := time.Now().Add(b.StartTimeout)
	for {
		err := b.Probe(b)
		if b.Exited() {
			b.t.Fatalf("the broker at %s ended at its start: %v", b.Address, b.command.ProcessState)
		}
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			b.t.Fatalf("the broker at %s is not ready after %v: %v", b.Address, b.StartTimeout, err)
		}
		select {
		case <-b.exited:
		case <-time.After(pollInterval):
		}
	}
}

// Stop sends SIGTERM and returns the exit code.
func (b *Broker) Stop() int {
	b.t.Helper()
	b.Signal(syscall.SIGTERM)
	return b.AwaitExit()
}

// StopCleanly sends SIGTERM and requires the exit code 0.
func (b *Broker) StopCleanly() {
	b.t.Helper()
	if b.Stop() != 0 {
		b.t.Fatalf("the broker at %s after SIGTERM: %v", b.Address, b.command.ProcessState)
	}
}

// Kill sends SIGKILL, unless the process has exited, and waits until it is gone. The test fails if
// the process had panicked.
func (b *Broker) Kill() {
	if err := b.command.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		b.t.Errorf("kill the broker at %s: %v", b.Address, err)
	}
	<-b.exited
	if b.command.ProcessState.ExitCode() == panicExitCode && !b.Kafka && !b.MayCrash {
		b.t.Errorf("the broker at %s has crashed:\n%s", b.Address, b.LatestLog())
	}
}

// AwaitExit waits for a minute until the process exits, and returns its exit code.
func (b *Broker) AwaitExit() int {
	b.t.Helper()
	select {
	case <-b.exited:
	case <-time.After(exitTimeout):
		b.t.Fatalf("the broker at %s is still running after %v", b.Address, exitTimeout)
	}
	return b.command.ProcessState.ExitCode()
}

// Exited reports whether the latest process is gone.
func (b *Broker) Exited() bool {
	select {
	case <-b.exited:
		return true
	default:
		return false
	}
}

// Signal sends a signal to the process, which must be running.
func (b *Broker) Signal(signal syscall.Signal) {
	b.t.Helper()
	testutil.Must(b.t, b.command.Process.Signal(signal))
}

// Pid returns the id of the latest process.
func (b *Broker) Pid() int { return b.command.Process.Pid }

// Log returns the last 64 KiB of what all of the broker's processes have printed.
func (b *Broker) Log() string { return b.log.String() }

// LatestLog is Log for the latest process alone.
func (b *Broker) LatestLog() string { return b.latestLog.String() }

// Spawn starts a program other than a broker in a directory, or in the test's if that is empty.
func Spawn(t testing.TB, name, dir, program string, arguments ...string) *process.Process {
	t.Helper()
	p, err := process.Start(dir, program, arguments...)
	testutil.Must(t, err)
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("the log of %s:\n%s", name, p.Said)
		}
	})
	return p
}
