//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/faults/history"
	"kaas/internal/testkit/s3env"
	"kaas/internal/testkit/testutil"
)

const (
	bucketURL = "s3://" + s3env.Bucket + "/faults"
	// A compaction of __transaction_state makes a cut read all logs again, which takes seconds on these mounts.
	// So the internal topics roll less often than in TestFaults.
	bucketSettings = "object.storage.url=" + bucketURL + "\nobject.storage.interval.ms=300\nremote.log.storage.system.enable=true\nlog.roll.ms=60000\n"
	earliestLocal  = -4
)

// tiered are the topics whose sealed segments leave the volume.
var tiered = []string{ledger, copies, direct, window}

// cloud is how a distant and busy bucket behaves.
var cloud = s3env.Faults{Delay: 20 * time.Millisecond, SlowDown: 0.05, LoseResponse: 0.05, CutBody: 0.03}

// disaster is what is left of a cluster beside its bucket: what the clients saw.
type disaster struct {
	began    time.Time
	history  history.History
	topicIDs map[string][16]byte
	// cut is the time of the last cut that a broker has reported, and end that of the destruction.
	cut, end time.Duration
}

// TestVolumeLost destroys the volume and Kubernetes under load and after faults, and restores the cluster from the bucket.
func TestVolumeLost(t *testing.T) {
	testutil.Nightly(t, "builds and loads two clusters")
	p := readPlan(t)
	t.Logf("FAULTS_SEED=%d FAULTS_DURATION=%v", p.seed, p.duration)
	server, err := s3env.Start(s3env.MinIO, t.TempDir())
	testutil.Must(t, err)
	t.Cleanup(server.Stop)
	proxy, err := server.Proxy()
	testutil.Must(t, err)
	t.Cleanup(proxy.Close)
	proxy.Seed(p.seed)
	testutil.Must(t, s3env.Setenv(proxy.Endpoint))
	proxy.Set(cloud)
	volumeMiB := 512 + int(p.duration.Seconds())/2
	var d disaster
	if !t.Run("destroy", func(t *testing.T) {
		d = prepareCluster(t, os.Getenv("KAAS_BIN"), volumeMiB, bucketSettings).startBrokers().startLoad(p.seed).destroy(p, proxy)
	}) {
		return
	}
	proxy.Set(cloud)
	t.Run("restore", func(t *testing.T) {
		prepareCluster(t, os.Getenv("KAAS_BIN"), volumeMiB, bucketSettings).restore(p.seed, d)
	})
	t.Logf("the bucket's traffic: %+v", proxy.Counts())
}

// destroy kills the controller while tiered partitions move. With a duration it goes on with all faults of the plan.
func (l *load) destroy(p plan, proxy *s3env.Proxy) disaster {
	l.await("the topics are tiered", func() error {
		altered, err := kadm.NewClient(l.admin).AlterTopicConfigs(l.ctx, []kadm.AlterConfig{
			{Name: "remote.storage.enable", Value: new("true")}, {Name: "local.retention.ms", Value: new("500")}, {Name: "segment.ms", Value: new("2000")}}, tiered...)
		for _, answer := range altered {
			err = errors.Join(err, answer.Err)
		}
		return err
	})
	random, end := l.random(0), l.now()+p.duration
	next := faults[slices.IndexFunc(faults, func(f fault) bool { return f.name == "kill-controller" })]
	for round := 0; l.ctx.Err() == nil && (round == 0 || l.now() < end); round++ {
		l.awaitEviction()
		reading := l.readAgain(fmt.Sprint("late-consumer-", round))
		l.inject(random, []fault{next}, round > 0, p.volumePause)
		reading()
		next = p.faults[random.IntN(len(p.faults))]
	}

	// A transaction that a consumer sees from here on need not be in the cut.
	l.mu.Lock()
	seen := map[history.Partition]map[string][]history.Record{}
	for _, partition := range partitionsOf(copies) {
		seen[partition] = maps.Clone(l.history.Logs[partition].Reads)
	}
	l.mu.Unlock()
	d := disaster{began: l.began, topicIDs: l.topicIDs, cut: l.awaitCut()}
	pause(l.ctx, time.Duration(random.Int64N(int64(time.Second))))
	// Uploads stop, so that some acknowledged records are certainly lost. Downloads must go on: a
	// record that a client has yet to read, or has released, may have left the volume by now.
	proxy.Set(s3env.OnlyDownloads())
	l.awaitClients()
	d.end = l.now()
	l.say("the volume is destroyed, %.1f s after the last reported cut", (d.end - d.cut).Seconds())
	var exits []<-chan struct{}
	for _, b := range l.brokers {
		exits = append(exits, b.end("KILL"))
	}
	for i, exited := range exits {
		l.brokers[i].awaitExit(exited)
	}
	_, err := l.machine.run(fmt.Sprintf("rm -r '%s/export/data'", l.dir))
	l.must(errors.Join(err, context.Cause(l.ctx)))
	l.abort(errors.New("the cluster is destroyed"))
	l.writers.Wait()
	l.readers.Wait()
	d.history = l.history
	for partition, reads := range seen {
		d.history.Logs[partition].Reads = reads
	}
	return d
}

// awaitEviction waits until each tiered partition's present records are only in the bucket.
func (l *load) awaitEviction() {
	ends, since := map[history.Partition]int64{}, l.now()
	l.await("the records have left the volume", func() error {
		for _, partition := range partitionsOf(tiered...) {
			if _, known := ends[partition]; !known {
				end, _, err := listOffset(l.ctx, l.admin, partition, latest)
				if err != nil {
					return err
				}
				ends[partition] = end
			}
		}
		for partition, end := range ends {
			if local, _, err := listOffset(l.ctx, l.admin, partition, earliestLocal); err != nil || local < end {
				return errors.Join(fmt.Errorf("%v is local from %d, and ended at %d", partition, local, end), err)
			}
		}
		return nil
	})
	l.must(context.Cause(l.ctx))
	l.say("the records have left the volume after %.1f s", (l.now() - since).Seconds())
}

// readAgain starts a consumer that reads from the bucket in small steps. The result waits until it has passed the
// records that were in the logs at its start, and ends it.
func (l *load) readAgain(name string) (finish func()) {
	client := l.client(name, kgo.ConsumeTopics(ledger, copies), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxPartitionBytes(4096))
	ctx, cancel := context.WithCancel(l.reading)
	l.mu.Lock()
	defer l.mu.Unlock()
	wanted := map[history.Partition]int{}
	for _, partition := range partitionsOf(ledger, copies) {
		wanted[partition] = len(l.history.Logs[partition].Reads["committed-consumer"])
	}
	l.readers.Go(func() { l.consumeWith(ctx, client, name) })
	return func() {
		defer cancel()
		l.await(name+" has caught up", func() error {
			l.mu.Lock()
			defer l.mu.Unlock()
			for partition, want := range wanted {
				if got := len(l.history.Logs[partition].Reads[name]); got < want {
					return fmt.Errorf("it has %d of %d records of %v", got, want, partition)
				}
			}
			return nil
		})
	}
}

// awaitCut waits until a broker reports a cut that began after this call, and returns its time.
func (l *load) awaitCut() (cut time.Duration) {
	since := l.now()
	l.await("a new cut is in the bucket", func() error {
		for _, b := range l.brokers {
			if at, err := lastCut(l.ctx, b); err == nil && at.Sub(l.began) > since {
				cut = at.Sub(l.began)
				return nil
			}
		}
		return errors.New("no broker reports one")
	})
	return cut
}

func lastCut(ctx context.Context, b *brokerService) (time.Time, error) {
	seconds, err := b.metric(ctx, "kaas_backup_last_cut_timestamp_seconds")
	return time.UnixMilli(int64(seconds * 1000)), err
}

// restore runs the command of the chart's Job and starts the brokers. New clients then go on where the cut has ended.
func (r *run) restore(seed uint64, d disaster) {
	r.began = d.began
	first := r.brokers[0]
	out, err := r.machine.run(fmt.Sprintf("'%s' restore %s --kubernetes --kubeconfig '%s' --config '%s'", os.Getenv("KAAS_BIN"), bucketURL, first.api.Kubeconfig, first.properties))
	r.must(err)
	r.say("%s", out)
	l := r.startBrokers().connect(seed)
	l.topicIDs = d.topicIDs
	for _, partition := range partitionsOf(ledger, table, window, direct) {
		l.await(partition.String()+" is served", func() error { return l.readLog(partition, d.history.Logs[partition]) })
	}
	l.must(context.Cause(l.ctx))

	// The checks can fail: they miss records if the cut is claimed to be as late as the destruction.
	tooLate := &history.History{Logs: map[history.Partition]*history.Log{{Topic: ledger}: d.history.Logs[history.Partition{Topic: ledger}]}}
	if kinds, _ := summarize(tooLate.Rewind(d.end).Check()); kinds[history.Lost] == 0 {
		l.t.Errorf("the checks have missed the records behind the cut; they found %v", kinds)
	}

	l.history = *d.history.Rewind(d.cut)
	activities := append(queueActivities(), "commit a transaction")
	for _, partition := range partitionsOf(ledger, table, window) {
		activities = append(activities, "produce to "+partition.String())
	}
	l.writers.Go(func() { l.produce("restored-producer", l.random(30)) })
	l.readers.Go(func() { l.consume("restored-consumer", kgo.ReadCommitted(), ledger, copies) })
	for i := range uint64(2) {
		l.readers.Go(func() { l.copyRecords(fmt.Sprint("pipeline-", i), l.random(40+i)) })
	}
	l.startQueues()
	l.awaitActivities("the clients make progress", activities)
	l.drain()
	l.awaitCut()
	l.awaitEviction()
	report := l.verdict()
	if kinds, examples := summarize(report); len(kinds) > 0 {
		l.saveHistory(report)
		l.t.Errorf("violations with FAULTS_SEED=%d: %v\n%sThe logs and the history are in %s.", seed, kinds, examples, l.logs)
	}
}
