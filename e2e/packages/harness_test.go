//go:build packages

package packages

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

const repository = "../.."

var must = process.Must

var distDir string

func TestMain(m *testing.M) {
	var err error
	if distDir, err = os.MkdirTemp("", "kaas-dist-"); err == nil {
		m.Run()
		err = os.RemoveAll(distDir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// architectures are those of make dist. For another one than the host's, all dependencies are compiled again.
var architectures = testutil.Size([]string{runtime.GOARCH}, []string{"amd64", "arm64"})

// With the default flags the build reuses what make build compiled.
var makeDist = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("make", "-C", repository, "dist", "ARCHS="+strings.Join(architectures, " "), "CLIENTS="+strings.Join(clients, " "), "DIST="+distDir).CombinedOutput()
})

// packageFile returns the path of one file of `make dist`.
func packageFile(t *testing.T, arch, suffix string) string {
	t.Helper()
	if out, err := makeDist(); err != nil {
		t.Fatalf("make dist: %v\n%s", err, out)
	}
	return filepath.Join(distDir, "kaas_"+checkoutVersion(t)+"_linux_"+arch+suffix)
}

func checkoutVersion(t *testing.T) string {
	t.Helper()
	return run(t, repository, "git", "describe", "--tags", "--always", "--dirty")
}

func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	return host.output(t, cmd)
}

func expectVersion(t *testing.T, line, version string) {
	t.Helper()
	if !strings.HasPrefix(line, "kaas "+version+" (") {
		t.Errorf("kaas version prints %q, want version %s", line, version)
	}
}

// namespace runs functions on one thread. Processes and sockets that they create belong to the
// thread's mount and network namespaces.
type namespace chan func()

// host runs functions in the namespaces of the test.
var host namespace

func newNamespace(t *testing.T) namespace {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("mount and network namespaces need root")
	}
	n := make(namespace)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		for f := range n {
			f()
		}
	}()
	t.Cleanup(func() { close(n) })
	must(t, n.do(func() error { return unix.Unshare(unix.CLONE_NEWNS | unix.CLONE_NEWNET) }))
	n.mount(t, "", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
	must(t, n.do(enableLoopback))
	return n
}

func enableLoopback() error {
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return errors.Join(unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, request), unix.Close(fd))
}

func (n namespace) do(f func() error) error {
	if n == nil {
		return f()
	}
	result := make(chan error)
	n <- func() { result <- f() }
	return <-result
}

func (n namespace) mount(t *testing.T, source, target, kind string, flags uintptr, options string) {
	t.Helper()
	if err := n.do(func() error { return unix.Mount(source, target, kind, flags, options) }); err != nil {
		t.Fatalf("mount %s on %s: %v", kind, target, err)
	}
}

// dial takes only IP addresses: for a name, the socket could be created on another thread.
func (n namespace) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = n.do(func() error {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

func (n namespace) output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := n.do(cmd.Run); err != nil {
		t.Fatalf("%v: %v\n%s%s", cmd.Args, err, &stdout, &stderr)
	}
	return strings.TrimSpace(stdout.String())
}

// startBroker runs the command of an installation in the namespace, and waits until it listens.
func (n namespace) startBroker(t *testing.T, cmd *exec.Cmd, address string) *harness.Broker {
	t.Helper()
	b := harness.BrokerAt(t, address)
	b.Dial = n.dial
	b.Probe = (*harness.Broker).Listens
	must(t, n.do(func() error { return b.Exec(cmd) }))
	b.AwaitReady()
	return b
}

// roundTrip produces one record and expects the topic to hold the earlier values followed by it.
func roundTrip(t *testing.T, b *harness.Broker, value string, earlier ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := b.Client(t, kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("installed"),
		kgo.ConsumeTopics("installed"), kgo.MetadataMinAge(100*time.Millisecond))
	defer client.Close()
	must(t, client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
	var got []string
	for !slices.Contains(got, value) {
		fetches := client.PollFetches(ctx)
		must(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if want := append(earlier, value); !slices.Equal(got, want) {
		t.Fatalf("consumed %q, want %q", got, want)
	}
}

// roundTripOnHost runs an installed binary on a loopback address, in a directory of its own.
func roundTripOnHost(t *testing.T, program string, args ...string) {
	t.Helper()
	address := harness.FreeAddress(t)
	cmd := exec.Command(program, slices.Concat([]string{"broker"}, args, []string{
		"--override", "listeners=PLAINTEXT://" + address, "--override", "http.address=", "--override", "log.dirs=data"})...)
	cmd.Dir, cmd.Env = t.TempDir(), []string{}
	b := host.startBroker(t, cmd, address)
	roundTrip(t, b, "first")
	b.StopCleanly()
}
