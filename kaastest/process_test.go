//go:build linux

package kaastest_test

import (
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/panjf2000/gnet/v2/pkg/logging"
	"github.com/panjf2000/gnet/v2/pkg/pool/goroutine"

	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

// process is what a broker must leave as it was.
type process struct {
	temporaryDir            string
	settings                string
	goroutines, descriptors []string
}

// observeProcess also gives the test a temporary directory of its own.
func observeProcess(t *testing.T) process {
	// The first socket opens the runtime's poller, which stays.
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	testutil.Must(t, listener.Close())
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	return process{dir, processSettings(t), goroutines(), descriptors(t)}
}

func (before process) mustBeUnchanged(t *testing.T) {
	t.Helper()
	if now := processSettings(t); now != before.settings {
		t.Errorf("the process had\n%s\nand has\n%s", before.settings, now)
	}
	if files, err := os.ReadDir(before.temporaryDir); err != nil || len(files) > 0 {
		t.Errorf("files are left: %v, %v", files, err)
	}
	if left := added(before.descriptors, descriptors(t)); len(left) > 0 {
		t.Errorf("descriptors are left: %q", left)
	}
	// A goroutine that has reported its end, or one of a closed client, may still run for a moment.
	// It gets no time to wait for a timer.
	var left []string
	await(2*time.Second, func() bool {
		left = added(before.goroutines, goroutines())
		return len(left) == 0
	})
	if len(left) > 0 {
		t.Errorf("%d goroutines are left:\n%s", len(left), strings.Join(left, "\n\n"))
	}
}

// await counts its own pauses instead of time, so a busy machine does not end it early.
func await(limit time.Duration, condition func() bool) {
	const pause = 20 * time.Millisecond
	for ; limit > 0 && !condition(); limit -= pause {
		time.Sleep(pause)
	}
}

// added returns the entries whose first two words, which identify them, are new.
func added(before, now []string) []string {
	identity := func(entry string) string { return fmt.Sprint(strings.Fields(entry)[:2]) }
	return slices.DeleteFunc(now, func(entry string) bool {
		return slices.ContainsFunc(before, func(old string) bool { return identity(old) == identity(entry) })
	})
}

func goroutines() []string {
	stacks := make([]byte, 4<<20)
	return strings.Split(string(stacks[:runtime.Stack(stacks, true)]), "\n\n")
}

func descriptors(t *testing.T) (open []string) {
	paths, err := filepath.Glob("/proc/self/fd/*")
	testutil.Must(t, err)
	for _, path := range paths {
		if target, err := os.Readlink(path); err == nil { // that of Glob itself is closed by now
			open = append(open, path+" "+target)
		}
	}
	return open
}

func processSettings(t *testing.T) string {
	status, err := os.ReadFile("/proc/self/status")
	testutil.Must(t, err)
	limits, err := os.ReadFile("/proc/self/limits")
	testutil.Must(t, err)
	dir, err := os.Getwd()
	testutil.Must(t, err)
	collector := []metrics.Sample{{Name: "/gc/gomemlimit:bytes"}, {Name: "/gc/gogc:percent"}}
	metrics.Read(collector)
	return fmt.Sprintf("GOMAXPROCS %d, collector %v, mutex profile %d\n%s\n%s%s\nloggers %p %p, HTTP %p, gnet's pool is closed: %t\n%q",
		runtime.GOMAXPROCS(0), collector, runtime.SetMutexProfileFraction(-1),
		regexp.MustCompile(`(?m)^(Umask|SigIgn|SigCgt):.*`).FindAll(status, -1), limits, dir,
		log.Writer(), logging.GetDefaultLogger(), http.DefaultTransport, goroutine.DefaultWorkerPool.IsClosed(), os.Environ())
}

// The brokers run in a new process, because whatever the first broker of a process starts or
// changes would go unnoticed after it. signal.Notify shows as a goroutine.
func TestTwentyBrokersLeaveTheProcessAsItWas(t *testing.T) {
	testutil.SkipIfShort(t)
	const childVariable, brokers = "KAAS_TEST_TWENTY_CHILD", 20
	if os.Getenv(childVariable) == "" {
		t.Parallel()
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=5m")
		child.Env = []string{childVariable + "=1", "TMPDIR=" + t.TempDir(), "KAFKA_NUM_PARTITIONS=not read"}
		output, err := child.CombinedOutput()
		if passed := strings.Count(string(output), "    --- PASS"); err != nil || passed != brokers {
			t.Fatalf("%d brokers passed: %v\n%s", passed, err, output)
		}
		return
	}
	before := observeProcess(t)
	var started, finished sync.WaitGroup
	started.Add(brokers)
	for i := range brokers {
		// With t.Parallel, only GOMAXPROCS of them would run at once.
		finished.Go(func() {
			t.Run(fmt.Sprint(i), func(t *testing.T) {
				b := func() *kaastest.Broker {
					defer started.Done()
					return kaastest.Start(t, kaastest.WithTopic("orders", 1))
				}()
				started.Wait()
				commitRecord(t, b, t.Name())
				testutil.Must(t, b.Restart())
				expectNext(t, b, t.Name())
			})
		})
	}
	finished.Wait()
	before.mustBeUnchanged(t)
}
