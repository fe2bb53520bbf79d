//go:build e2e || conformance

package e2e

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// readyTimeout bounds a start. kaas needs milliseconds; the reference broker
// is a JVM that formats its directory first.
const readyTimeout = 90 * time.Second

// targetIsKafka tells whether the tests are being checked against Apache
// Kafka itself instead of against kaas.
func targetIsKafka() bool { return os.Getenv("KAAS_E2E_TARGET") == "kafka" }

// startBroker starts a broker on a free port with an empty directory and
// waits until it answers. Each setting is one line of server.properties, in which
// {address} is that of the plaintext listener.
func startBroker(t testing.TB, settings ...string) *harness.Broker {
	t.Helper()
	return startOne(t, t.TempDir(), targetIsKafka(), nil, settings...)
}

// startReference starts Apache Kafka, for tests that compare two brokers.
func startReference(t testing.TB, settings ...string) *harness.Broker {
	t.Helper()
	if clusterMode() {
		testutil.Nightly(t, "repeats a comparison of standalone mode")
	}
	return startOne(t, t.TempDir(), true, nil, settings...)
}

// startBrokerWithoutDisk is startBroker on tmpfs, where the machine has one with room. It is for tests that are not about
// storage and whose clients give up within seconds: a shared disk stalls for longer.
func startBrokerWithoutDisk(t testing.TB, settings ...string) *harness.Broker {
	t.Helper()
	const tmpfs, neededBytes = "/dev/shm", 2 << 30
	var volume syscall.Statfs_t
	if syscall.Statfs(tmpfs, &volume) != nil || int64(volume.Bavail)*volume.Bsize < neededBytes {
		return startBroker(t, settings...)
	}
	directory, err := os.MkdirTemp(tmpfs, "kaas-e2e-")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(directory)) })
	return startOne(t, directory, targetIsKafka(), nil, settings...)
}

// startOne starts kaas, or Apache Kafka as the reference, with its data below a directory.
func startOne(t testing.TB, directory string, reference bool, flags []string, settings ...string) *harness.Broker {
	t.Helper()
	options := harness.Options{
		Kafka:        reference,
		Dir:          directory,
		Settings:     append([]string{"group.initial.rebalance.delay.ms=0"}, settings...),
		Flags:        flags,
		StartTimeout: readyTimeout,
	}
	var b *harness.Broker
	if clusterMode() && !reference && !slices.Contains(flags, "--dev") {
		b = startInCluster(t, options)
	} else {
		b = harness.StartBroker(t, options)
	}
	if clusterMode() {
		awaitInternalTopics(t, b)
	}
	return b
}

const listConfigResources = 74 // the key

// serves tells whether the broker advertises a key.
func serves(t *testing.T, b *harness.Broker, key int16) bool {
	t.Helper()
	versions, err := b.Admin(t).ApiVersions(testContext(t))
	must(t, err)
	for _, one := range versions {
		must(t, one.Err)
		if _, _, served := one.KeyVersions(key); served {
			return true
		}
	}
	return false
}

// endOffsets returns the end offset of each partition.
func endOffsets(t *testing.T, b *harness.Broker, topic string) map[int32]int64 {
	t.Helper()
	listed, err := b.Admin(t).ListEndOffsets(testContext(t), topic)
	must(t, err)
	must(t, listed.Error())
	ends := map[int32]int64{}
	listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
	return ends
}

// run executes a program to its end and returns its standard output; a
// program that fails, or takes longer than two minutes, fails the test.
func run(t testing.TB, stdin []byte, name string, arguments ...string) string {
	t.Helper()
	stdout, stderr, err := try(t, stdin, name, arguments...)
	if err != nil {
		t.Fatalf("%s %s: %v\n%s\n%s", name, strings.Join(arguments, " "), err, lastLines(stdout), lastLines(stderr))
	}
	return stdout
}

// try is run for a program that is expected to fail.
func try(t testing.TB, stdin []byte, name string, arguments ...string) (stdout, stderr string, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(testContext(t), 2*time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, name, arguments...)
	command.WaitDelay = 5 * time.Second
	var out, errors bytes.Buffer
	command.Stdin, command.Stdout, command.Stderr = bytes.NewReader(stdin), &out, &errors
	err = command.Run()
	return out.String(), errors.String(), err
}

// kafkaTool runs one of Apache Kafka's own tools to its end.
func kafkaTool(t *testing.T, stdin []byte, name string, arguments ...string) string {
	t.Helper()
	answer := runTool(t, string(stdin), name, arguments...)
	if answer.Code != 0 {
		t.Fatalf("%s %s: exit code %d\n%s\n%s", name, strings.Join(arguments, " "), answer.Code, lastLines(answer.Stdout), lastLines(answer.Stderr))
	}
	return answer.Stdout
}

// needProgram fails the test with the words that install a missing program.
func needProgram(t testing.TB, name, install string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%s is not installed and this test needs it; install it with: %s", name, install)
	}
	return path
}

func needKcat(t *testing.T) string {
	t.Helper()
	return needProgram(t, "kcat", "apt-get install kcat")
}

func needJava(t testing.TB) {
	t.Helper()
	needProgram(t, "javac", "micromamba install openjdk=25")
	needProgram(t, "mvn", "apt-get install maven")
}

// fromRoot turns a path of the repository into one that works from here.
func fromRoot(t testing.TB, path string) string {
	t.Helper()
	absolute, err := filepath.Abs(filepath.Join("..", path))
	must(t, err)
	return absolute
}

// eventually polls until check returns nil; the last error fails the test. Polls count,
// too: a machine that stood still has not waited.
func eventually(t testing.TB, within time.Duration, check func() error) {
	t.Helper()
	deadline := time.Now().Add(within)
	for polls := 0; ; polls++ {
		err := check()
		if err == nil {
			return
		}
		if polls > 20 && time.Now().After(deadline) {
			t.Fatalf("not within %v: %v", within, err)
		}
		time.Sleep(20 * time.Millisecond) // a poll, see above
	}
}

var (
	must        = process.Must
	freeAddress = harness.FreeAddress
	testContext = harness.Context
)

func mustContain(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Fatalf("this should contain %q:\n%s", want, lastLines(text))
		}
	}
}

func lastLines(text string) string {
	const most = 4 << 10
	if len(text) > most {
		return "…" + text[len(text)-most:]
	}
	return text
}

func ptr(value string) *string { return &value }
