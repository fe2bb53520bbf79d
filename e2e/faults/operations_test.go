//go:build faults

package faults

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
)

const (
	// idleOperationsPerSecond is the limit for three idle brokers together.
	idleOperationsPerSecond = 15

	// idleWindow is the interval of checkpoints, the longest period of a broker's regular work.
	idleWindow = time.Minute
	// settleTime lets the work of the start end. A broker that is ready before the others creates
	// the internal topics, and two thirds of their partitions then move. The next checkpoint writes
	// each one's leader epochs, once, with about eight operations for each.
	settleTime = 15*time.Second + idleWindow
	commits    = 200
)

// operations has a figure for each name that the verb count of the volume's script prints.
type operations map[string]float64

// TestVolumeOperations counts what a managed volume would bill, with kaas's default settings.
func TestVolumeOperations(t *testing.T) {
	testutil.Nightly(t, "measures idle brokers")
	t.Setenv("FAULTS_COUNT", "1")
	l := prepareCluster(t, os.Getenv("KAAS_BIN"), 2048, "").withDefaults().startOneEarly().connect(0)
	l.must(l.useNewTopic(l.brokers[0], "counted"))
	l.admin.Close() // it would refresh its metadata
	pause(l.ctx, settleTime)

	cpuBefore := l.cpuOfBrokers()
	idle, took := l.countDuring(func() { pause(l.ctx, idleWindow) })
	percent := 100 * (l.cpuOfBrokers() - cpuBefore).Seconds() / took.Seconds()
	for name := range idle {
		idle[name] /= took.Seconds()
	}
	l.say("three idle brokers take %.1f %% of a core, and each second:%v", percent, idle)
	for kind, total := range idle.totals() {
		// ceph-fuse answers many requests of the kernel from its cache.
		reachesServer := kind != "FUSE" || volumeKind() != "cephfs"
		if reachesServer && total > idleOperationsPerSecond {
			t.Errorf("%.1f %s operations a second, more than %d", total, kind, idleOperationsPerSecond)
		}
	}

	producer := l.client("producer", kgo.DefaultProduceTopic("counted"))
	defer producer.Close()
	commit := func() { l.must(producer.ProduceSync(l.ctx, kgo.SliceRecord(make([]byte, 1000))).FirstErr()) }
	commit()
	busy, took := l.countDuring(func() {
		for range commits {
			commit()
		}
	})
	for name := range busy {
		busy[name] = (busy[name] - idle[name]*took.Seconds()) / commits
	}
	l.say("each commit of 1,000 bytes adds:%v", busy)
	l.must(context.Cause(l.ctx))
}

// startOneEarly makes sure that partitions move. With a common start, that depends on timing.
func (r *run) startOneEarly() *run {
	first := r.brokers[0]
	first.start()
	r.await(first.name+" has joined", func() error {
		return first.output.expect(0, `"msg":"a broker has joined the cluster"`)
	})
	for _, b := range r.brokers[1:] {
		b.start()
	}
	return r
}

func (r *run) cpuOfBrokers() (sum time.Duration) {
	for _, b := range r.brokers {
		sum += b.cpuTime()
	}
	return sum
}

// countDuring returns the operations of all mounts during some work, and the time between the counts.
func (r *run) countDuring(work func()) (operations, time.Duration) {
	counts := operations{}
	add := func(sign float64) {
		for _, b := range r.brokers {
			text, err := r.askVolume("count", b.id)
			r.must(err)
			for line := range strings.Lines(text) {
				var name string
				var count float64
				_, err := fmt.Sscan(line, &name, &count)
				r.must(err)
				counts[name] += sign * count
			}
		}
	}
	began := r.now()
	add(-1)
	work()
	took := r.now() - began
	add(1)
	if len(counts) == 0 {
		r.t.Fatal("the volume counts no operations")
	}
	return counts, took
}

// totals returns the sum of each kind: FUSE, Ceph or NFS.
func (o operations) totals() map[string]float64 {
	totals := map[string]float64{}
	for name, count := range o {
		kind, _, _ := strings.Cut(name, "/")
		totals[kind] += count
	}
	return totals
}

func (o operations) String() string {
	var text strings.Builder
	for kind, total := range testutil.Sorted(o.totals()) {
		fmt.Fprintf(&text, "\n    %.1f %s operations:", total, kind)
		for name, count := range testutil.Sorted(o) {
			if name, ok := strings.CutPrefix(name, kind+"/"); ok && count >= 0.05 {
				fmt.Fprintf(&text, " %s %.1f", name, count)
			}
		}
	}
	return text.String()
}
