// Package jobs has the everyday jobs that `make bench ROWS=jobs` times on kaas and on Apache Kafka.
// A job uses a real client, has steps that are timed, and removes what it has made.
package jobs

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/parallel"
)

// Job is a sequence of steps whose work depends on one size.
type Job struct {
	Name string
	Size int
	run  func(r *run, size int)
}

// All are the jobs, in the order of their table.
var All = []Job{
	{"codecs", 500_000, codecs},
	{"tiny", 5_000_000, tinyRecords},
	{"large", 80, largeRecords},
	{"singles", 5000, singleRecords},
	{"transactions", 1000, transactions},
	{"compaction", 2_000_000, compaction},
	{"topics", 3000, topics},
	{"access", 1000, access},
	{"groups", 5000, groups},
	{"rebalances", 200, rebalances},
	{"connections", 10_000, connections},
	{"scrape", 10_000, scrape},
}

// Settings are what the jobs need of a broker. They take away pauses, and add ACLs and logins.
var Settings = []string{
	"log.flush.interval.messages=9223372036854775807",
	"log.cleaner.backoff.ms=100",
	"group.initial.rebalance.delay.ms=100", // without any, chance decides the number of generations
	"group.streams.initial.rebalance.delay.ms=0",
	"group.consumer.min.heartbeat.interval.ms=500",
	"group.consumer.heartbeat.interval.ms=500",
	"group.share.max.size=1000",
	"admin.compatibility=kafka",
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"super.users=User:ANONYMOUS",
	"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
	"sasl.enabled.mechanisms=SCRAM-SHA-256",
	"listener.name.ssl.scram-sha-256.sasl.jaas.config=" +
		"org.apache.kafka.common.security.scram.ScramLoginModule required;",
}

// Broker runs with Settings.
type Broker struct {
	Address      string
	LoginAddress string // asks for TLS and SCRAM
	TLS          *tls.Config
	// Metrics returns the page /metrics. It is nil for Kafka, which has none.
	Metrics func() (string, error)
	// Time is called for each step, and must run its work once.
	Time func(step string, work func()) error
}

// run is one execution of a job.
type run struct {
	Broker
	ctx   context.Context
	admin *kadm.Client
}

// Run does the job at a size.
func (j Job) Run(ctx context.Context, b Broker, size int) error {
	return attempt(func() {
		r := &run{Broker: b, ctx: ctx}
		r.admin = kadm.NewClient(r.client(kgo.RequestTimeoutOverhead(time.Minute)))
		defer r.admin.Close()
		r.admin.SetTimeoutMillis(60_000)
		j.run(r, size)
	})
}

// failure is the panic with which check ends a job. A job is a script in which nearly every line
// can fail, and none can go on after that.
type failure struct{ error }

// attempt returns the error with which check has ended work.
func attempt(work func()) (err error) {
	defer func() {
		switch problem := recover().(type) {
		case nil:
		case failure:
			err = problem.error
		default:
			panic(problem)
		}
	}()
	work()
	return nil
}

func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// concurrently runs work n times, on at most limit goroutines.
func concurrently(n, limit int, work func(i int)) {
	check(errors.Join(parallel.Map(n, limit, func(i int) error {
		return attempt(func() { work(i) })
	})...))
}

// step times work. Its name has the sizes of the full job.
func (r *run) step(name string, work func()) {
	if err := attempt(func() { check(r.Time(name, work)) }); err != nil {
		check(fmt.Errorf("%s: %w", name, err))
	}
}

func (r *run) await(done func() bool) {
	for !done() {
		check(r.ctx.Err())
		time.Sleep(20 * time.Millisecond)
	}
}

func (r *run) client(options ...kgo.Opt) *kgo.Client {
	usual := []kgo.Opt{
		kgo.SeedBrokers(r.Address), kgo.WithContext(r.ctx), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.DisableClientMetrics(),
	}
	return must(kgo.NewClient(append(usual, options...)...))
}

// newNames returns names that no earlier run has used.
func newNames(n int) []string {
	names := make([]string, n)
	prefix := time.Now().UnixNano()
	for i := range names {
		names[i] = fmt.Sprintf("job-%d-%d", prefix, i)
	}
	return names
}

func newName() string { return newNames(1)[0] }

// newTopic takes settings of the form KEY=VALUE.
func (r *run) newTopic(partitions int, settings ...string) string {
	name := newName()
	config := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		config[key] = &value
	}
	must(r.admin.CreateTopic(r.ctx, int32(partitions), 1, config, name))
	r.awaitServed(name)
	return name
}

// awaitServed is needed because Kafka answers CreateTopics before it has made the partitions.
func (r *run) awaitServed(topics ...string) {
	r.await(func() bool {
		ends, err := r.admin.ListEndOffsets(r.ctx, topics...)
		return err == nil && ends.Error() == nil && len(ends) == len(topics)
	})
}

func (r *run) deleteTopics(names ...string) {
	check(must(r.admin.DeleteTopics(r.ctx, names...)).Error())
}
