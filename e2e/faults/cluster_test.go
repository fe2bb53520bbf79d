//go:build faults

package faults

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/workqueue"
	"kaas/internal/testkit/kubeenv"
)

const (
	brokerCount = 3
	// patience bounds each wait for progress. It is the only verdict that depends on time.
	patience = 3 * time.Minute
	// guestsHost is the address under which a QEMU guest reaches 127.0.0.1 of its host.
	guestsHost = "10.0.2.2"
	// guestSlowdown stretches the pace and the timeouts of the load for an emulated CPU.
	guestSlowdown = 8
	// cephPace thins the load, because Ceph's daemons share the cores with the brokers.
	cephPace = 5
)

// settings make segments roll, and compaction, retention and timeouts act, within seconds.
const settings = `auto.create.topics.enable=false
group.initial.rebalance.delay.ms=0
offsets.topic.num.partitions=6
offsets.topic.segment.bytes=1048576
transaction.state.log.num.partitions=3
transaction.state.log.segment.bytes=1048576
transaction.abort.timed.out.transaction.cleanup.interval.ms=1000
log.initial.task.delay.ms=0
log.retention.check.interval.ms=1000
log.segment.delete.delay.ms=1000
log.cleaner.backoff.ms=1000
log.cleaner.min.cleanable.ratio=0.1
log.cleaner.dedupe.buffer.size=4194304
`

// run is one cluster, from its start to the verdict.
type run struct {
	t     *testing.T
	ctx   context.Context
	abort context.CancelCauseFunc
	began time.Time
	logs  string // the directory of the log files
	log   *os.File

	kubernetes *kubeenv.Env
	namespace  string
	machine    machine
	dir        string // on the machine: the volume, its mounts and the brokers' files
	script     string // on the machine: volume-sshfs, or that of another volumeKind
	volumeMiB  int
	slowdown   time.Duration // a factor for timeouts and retries
	pace       time.Duration // a factor for the time between writes, and the age of segments
	operator   *service
	brokers    []*brokerService
	services   sync.WaitGroup
}

// brokerService is the service that keeps one broker running, with its links to the API server and
// to the clients. It is not a harness.Broker, whose process is a child of the test: this one may
// run in a QEMU guest, and restarts by itself.
type brokerService struct {
	*service
	id         int32
	address    string
	properties string // the path
	api        *kubeenv.Proxy
	clients    *link
}

// startCluster starts an API server, the operator and the brokers on an empty volume.
func startCluster(t *testing.T, binary string, volumeMiB int) *run {
	return prepareCluster(t, binary, volumeMiB, "").startBrokers()
}

// prepareCluster starts all but the brokers. They and the operator get more lines of settings.
func prepareCluster(t *testing.T, binary string, volumeMiB int, more string) *run {
	if os.Getenv("FAULTS_SANDBOX") == "" || binary == "" {
		t.Fatal("run these tests with `make faults`, which builds the brokers and uses e2e/faults/sandbox")
	}
	r := &run{t: t, began: time.Now(), volumeMiB: volumeMiB, slowdown: 1, pace: 1, logs: filepath.Join(cmp.Or(os.Getenv("FAULTS_LOGS"), os.TempDir()), t.Name())}
	r.ctx, r.abort = context.WithCancelCause(context.Background())
	r.must(os.MkdirAll(r.logs, 0o755))
	r.log = r.createLog("harness.log")
	var err error
	r.kubernetes, err = kubeenv.Start(kubeenv.Options{})
	r.must(err)
	t.Cleanup(r.kubernetes.Stop)
	r.namespace, err = r.kubernetes.Namespace(r.ctx)
	r.must(err)
	release, err := r.kubernetes.InstallRBAC(r.ctx, r.namespace, "")
	r.must(err)

	r.dir, err = os.MkdirTemp("", "run")
	r.must(err)
	r.script, err = filepath.Abs("volume-" + volumeKind())
	r.must(err)
	if volumeKind() == "cephfs" {
		r.pace = cephPace
		r.destroyVolumeAtEnd("ceph")
	}
	if volumeKind() == "gluster" {
		r.destroyVolumeAtEnd("gluster")
	}
	// The operator checks the share groups' configuration against its own bounds.
	overrides := append(workqueue.Settings(recordLock), strings.Fields(more+"http.address=")...)
	r.operator = r.startService(machine{}, "operator", fmt.Sprintf("'%s' operator --override %s --kubeconfig '%s'",
		binary, strings.Join(overrides, " --override "), release.Operator.Kubeconfig))
	t.Cleanup(func() {
		r.abort(errors.New("the test has ended"))
		r.operator.end("KILL")
		for _, b := range r.brokers {
			b.end("KILL")
		}
		r.services.Wait()
	})
	if guest := os.Getenv("FAULTS_GUEST"); guest != "" {
		r.machine, r.dir, r.script, binary = machine{guest}, "/run", "/bin/volume-nfs", "/bin/kaas"
		r.slowdown, r.pace = guestSlowdown, guestSlowdown
	}
	r.volume("create", volumeMiB)
	for id := range int32(brokerCount) {
		b := &brokerService{id: id, address: fmt.Sprint("127.0.0.1:", 9100+id), clients: &link{conns: map[*linkConn]struct{}{}}}
		b.api, err = r.kubernetes.Proxy(release.Broker)
		r.must(err)
		t.Cleanup(b.api.Close)
		r.volume("mount", int(id))
		b.properties = r.writeProperties(b, more)
		b.service = &service{run: r, command: fmt.Sprintf("'%s' broker '%s' --kubeconfig '%s'", binary, b.properties, r.writeKubeconfig(b))}
		r.brokers = append(r.brokers, b)
	}
	r.must(context.Cause(r.ctx))
	return r
}

// destroyVolumeAtEnd stops the volume's daemons after the test, and keeps their logs under a name.
func (r *run) destroyVolumeAtEnd(logsName string) {
	r.t.Cleanup(func() {
		_, err := r.askVolume("destroy", filepath.Join(r.logs, logsName))
		r.must(err)
	})
}

func (r *run) startBrokers() *run {
	for _, b := range r.brokers {
		b.start()
	}
	return r
}

func (b *brokerService) start() {
	b.service = b.run.startService(b.run.machine, fmt.Sprint("broker-", b.id), b.command)
}

func (r *run) writeProperties(b *brokerService, more string) string {
	path := fmt.Sprintf("%s/broker-%d.properties", r.dir, b.id)
	own := r.identity(b) + strings.Join(workqueue.Settings(r.slowdown*recordLock), "\n") + "\n"
	if os.Getenv("FAULTS_WRITE_BEHIND") == "on" {
		own += "log.mount.check.enable=false\n"
	}
	r.must(r.machine.writeFile(path, settings+own+"log.roll.ms="+*r.milliseconds(5 * time.Second)+"\n"+more))
	return path
}

// identity returns the settings that tell a broker from the others.
func (r *run) identity(b *brokerService) string {
	return fmt.Sprintf("node.id=%d\nlog.dirs=%s/mount-%[1]d/data\nlisteners=PLAINTEXT://0.0.0.0:%[3]d\nadvertised.listeners=PLAINTEXT://%s\nhttp.address=127.0.0.1:%d\npeer.address=127.0.0.1:%d\n",
		b.id, r.dir, 9100+b.id, b.address, 8100+b.id, 7100+b.id)
}

// withDefaults gives the brokers of a prepared cluster kaas's default settings.
func (r *run) withDefaults() *run {
	for _, b := range r.brokers {
		r.must(r.machine.writeFile(b.properties, r.identity(b)))
	}
	return r
}

// milliseconds returns a configuration value for a duration that the pace stretches.
func (r *run) milliseconds(d time.Duration) *string {
	return new(fmt.Sprint((r.pace * d).Milliseconds()))
}

var kubeconfigServer = regexp.MustCompile(`server: "https://(([^:]+):\d+)", certificate-authority: "([^"]+)"`)

// writeKubeconfig returns the path of a kubeconfig that leads from the machine to the broker's proxy.
func (r *run) writeKubeconfig(b *brokerService) string {
	if r.machine.guest == "" {
		return b.api.Kubeconfig
	}
	text, err := os.ReadFile(b.api.Kubeconfig)
	r.must(err)
	match := kubeconfigServer.FindStringSubmatch(string(text))
	if match == nil {
		r.t.Fatalf("%s names no server", b.api.Kubeconfig)
	}
	authority, err := os.ReadFile(match[3])
	r.must(err)
	server := fmt.Sprintf(`server: "https://%s:%d", tls-server-name: %q, certificate-authority-data: %q`,
		guestsHost, r.relay(match[1]), match[2], base64.StdEncoding.EncodeToString(authority))
	path := fmt.Sprintf("%s/broker-%d.kubeconfig", r.dir, b.id)
	r.must(r.machine.writeFile(path, strings.Replace(string(text), match[0], server, 1)))
	return path
}

// volumeKind is sshfs, cephfs, gluster or nfs.
func volumeKind() string { return cmp.Or(os.Getenv("FAULTS_VOLUME"), "sshfs") }

// volume runs one verb of the volume's script.
func (r *run) volume(verb string, arguments ...any) {
	_, err := r.askVolume(verb, arguments...)
	r.check(err)
}

// askVolume returns the output of a verb.
func (r *run) askVolume(verb string, arguments ...any) (string, error) {
	command := fmt.Sprintf("'%s' '%s' %s", r.script, r.dir, verb)
	for _, argument := range arguments {
		command += fmt.Sprintf(" '%v'", argument)
	}
	return r.machine.run(command)
}

// client returns a client that reaches the brokers over their links. The caller closes it.
func (r *run) client(name string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(r.clientOptions(name, options...)...)
	if err != nil {
		panic(err) // the options are constants
	}
	return client
}

func (r *run) clientOptions(name string, options ...kgo.Opt) []kgo.Opt {
	var seeds []string
	links := map[string]*link{}
	for _, b := range r.brokers {
		seeds, links[b.address] = append(seeds, b.address), b.clients
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		if links[address] == nil {
			err := fmt.Errorf("a broker has advertised the unknown address %s", address)
			r.abort(err)
			return nil, err
		}
		return links[address].dial(ctx, address)
	}
	logger := kgo.BasicLogger(r.log, kgo.LogLevelWarn, func() string { return r.stamp() + " " + name + " " })
	return append([]kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.Dialer(dial), kgo.ClientID(name), kgo.WithLogger(logger), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(r.slowdown * 250 * time.Millisecond), kgo.MetadataMaxAge(r.slowdown * 2 * time.Second),
		kgo.RequestTimeoutOverhead(r.slowdown * 3 * time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return r.slowdown * 200 * time.Millisecond }), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(3 * time.Second),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(),
	}, options...)
}

// await polls until check returns nil, and aborts the run if that takes longer than patience.
func (r *run) await(what string, check func() error) {
	const traceEvery = 5 * time.Second
	deadline, traced := time.Now().Add(patience), time.Now()
	for err := check(); err != nil && pause(r.ctx, 100*time.Millisecond); err = check() {
		if time.Since(traced) > traceEvery {
			traced = time.Now()
			r.trace("still waiting until %s: %v", what, err)
		}
		if time.Now().After(deadline) {
			r.saveState()
			r.abort(fmt.Errorf("no progress: waited %v until %s: %w", patience, what, err))
		}
	}
}

// saveState makes the brokers write their goroutines to their logs, and lists the volume.
// The listing comes last because it can hang on CephFS.
func (r *run) saveState() {
	for _, b := range r.brokers {
		select {
		case <-b.end("QUIT"):
		case <-time.After(2 * time.Second): // it is stopped, or waits for the volume
		}
	}
	listing, err := r.machine.run(fmt.Sprintf("cd '%s/export'; df -k .; ls -lR . || true", r.dir))
	r.check(err)
	r.check(os.WriteFile(filepath.Join(r.logs, "volume.txt"), []byte(listing), 0o644))
}

func (r *run) createLog(name string) *os.File {
	file, err := os.Create(filepath.Join(r.logs, name))
	r.must(err)
	r.t.Cleanup(func() { _ = file.Close() }) // each write was checked
	return file
}

func (r *run) now() time.Duration { return time.Since(r.began) }

// stamp has the time of the brokers' logs and the time of the history.
func (r *run) stamp() string {
	return fmt.Sprintf("%s %6.1fs", time.Now().Format("15:04:05.000"), r.now().Seconds())
}

// trace writes to the log file only.
func (r *run) trace(format string, arguments ...any) {
	fmt.Fprintln(r.log, r.stamp(), fmt.Sprintf(format, arguments...))
}

// say writes to the test's output too.
func (r *run) say(format string, arguments ...any) {
	r.trace(format, arguments...)
	fmt.Fprintln(r.t.Output(), r.stamp(), fmt.Sprintf(format, arguments...))
}

// check aborts the run for an error. Unlike must, it may be called on any goroutine.
func (r *run) check(err error) {
	if err != nil {
		r.abort(err)
	}
}

func (r *run) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatalf("%v\nThe logs are in %s.", err, r.logs)
	}
}
