//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
	"kaas/kube/crd"
)

const (
	// reportTarget is the time within which an operator should be able to see that a node is dead.
	reportTarget = 10 * time.Second
	// pauseTarget is for the partitions that the dead node did not lead.
	pauseTarget = 10 * time.Second
	// waitLimit tells a busy machine from a broker that waits for the dead client's session.
	waitLimit = 30 * time.Second
)

// TestCephDefaults freezes nodes on a CephFS that keeps a dead client's files for a minute or more.
// The cluster must report that, and serve what does not depend on those files.
func TestCephDefaults(t *testing.T) {
	testutil.Nightly(t, "a variant of TestDeadNode")
	t.Setenv("FAULTS_CEPH_DEFAULTS", "all")
	l := startCluster(t, os.Getenv("KAAS_BIN"), 0).startLoad(readPlan(t).seed)
	for _, controller := range []bool{false, true} {
		victim := l.pickNode(controller)
		if !controller {
			l.handOverFrom(victim)
		}
		d := l.freeze(victim)
		d.expectReports()
		if !controller {
			d.expectService()
			d.rollSegments()
		}
		took := d.awaitWrites()
		l.say("    every partition accepts writes after %.1f s (controller: %t)", took.Seconds(), controller)
		paused := d.longestPause()
		l.say("    the survivors' own partitions paused for at most %s", besideTarget(paused, pauseTarget))
		if !controller && paused > waitLimit {
			t.Errorf("that is more than %v", waitLimit)
		}
		d.thaw()
		l.remount(d.victim)
	}
	l.finish()
}

// handOverFrom makes a broker exchange its partitions of the topic direct with another broker, as
// a rolling restart may. Its node has then used files that a survivor writes.
func (l *load) handOverFrom(b *brokerService) {
	other := (b.id + 1) % brokerCount
	exchange := map[int32]int32{b.id: other, other: b.id}
	var moves kadm.AlterPartitionAssignmentsReq
	var activities []string
	leaders := l.view(b).leaders
	for _, partition := range partitionsOf(direct) {
		if to, ok := exchange[leaders[partition]]; ok {
			moves.Assign(direct, partition.Index, []int32{to})
			activities = append(activities, appendActivity(partition, to))
		}
	}
	results, err := kadm.NewClient(l.admin).AlterPartitionAssignments(l.ctx, moves)
	l.must(errors.Join(err, results.Error()))
	l.awaitActivities("the new leaders take writes", activities)
	// Until this line, the partitions still depend on the node, as docs/reference/failures.md says.
	const recalled = `recalled moved partitions from their previous nodes","left":0,`
	moved := l.now()
	l.await("the recall has ended", func() error {
		return l.brokers[other].output.expect(moved, recalled)
	})
	l.must(context.Cause(l.ctx))
}

// rollSegments makes each write to the topic direct create a file for a few seconds.
func (d *death) rollSegments() {
	through := d.client("roller", kgo.SeedBrokers(d.survivors()[0].address))
	defer through.Close()
	for _, change := range []kadm.AlterConfig{
		{Name: "segment.ms", Value: new("1")},
		{Name: "segment.ms", Op: kadm.DeleteConfig},
	} {
		changes := []kadm.AlterConfig{change}
		results, err := kadm.NewClient(through).AlterTopicConfigs(d.ctx, changes, direct)
		d.must(err)
		d.must(results[0].Err)
		pause(d.ctx, 3*time.Second)
	}
}

func (d *death) expectReports() {
	ctx, cancel := context.WithTimeout(d.ctx, waitLimit-d.elapsed())
	defer cancel()
	var checks sync.WaitGroup
	for name, check := range map[string]func(context.Context) error{
		"the KafkaCluster": d.checkStatus,
		"the metrics":      d.checkMetrics,
		"the log":          d.checkLog,
		"Metadata":         d.checkMetadata,
	} {
		checks.Go(func() {
			for err := check(ctx); err != nil; err = check(ctx) {
				if !pause(ctx, 250*time.Millisecond) {
					d.t.Errorf("the death is not in %s after %v: %v", name, waitLimit, err)
					return
				}
			}
			d.say("    the death is in %s after %s", name, besideTarget(d.elapsed(), reportTarget))
		})
	}
	checks.Wait()
}

// checkCounts compares a report with the partitions that no survivor leads.
func (d *death) checkCounts(brokers, offline int) error {
	orphans := 0
	for partition := range d.leaders {
		if d.successor(partition) == nil {
			orphans++
		}
	}
	if brokers != brokerCount-1 || offline != orphans {
		return fmt.Errorf("%d brokers and %d offline partitions, instead of %d and %d",
			brokers, offline, brokerCount-1, orphans)
	}
	return nil
}

func (d *death) checkStatus(ctx context.Context) error {
	var cluster struct{ Status crd.ClusterStatus }
	path := fmt.Sprintf("/apis/kaas.io/v1alpha1/namespaces/%s/kafkaclusters/kaas", d.namespace)
	if err := d.kubernetes.Do(ctx, http.MethodGet, path, nil, &cluster); err != nil {
		return err
	}
	status := cluster.Status
	for _, condition := range status.Conditions {
		if condition.Type == "Ready" && condition.Status == "True" && status.OfflinePartitions > 0 {
			return errors.New("it is Ready with offline partitions")
		}
	}
	return d.checkCounts(int(status.LiveBrokers), int(status.OfflinePartitions))
}

// checkMetrics needs one survivor, because only the controller has these metrics.
func (d *death) checkMetrics(ctx context.Context) error {
	return d.onASurvivor(func(b *brokerService) error {
		brokers, err := b.metric(ctx, `kaas_controller_brokers{phase="running"}`)
		if err != nil {
			return err
		}
		offline, err := b.metric(ctx, "kaas_controller_offline_partitions")
		if err != nil {
			return err
		}
		return d.checkCounts(int(brokers), int(offline))
	})
}

func (d *death) checkLog(context.Context) error {
	return d.onASurvivor(func(b *brokerService) error { return b.output.expect(d.at, "Lease has expired") })
}

func (d *death) checkMetadata(context.Context) error {
	for _, b := range d.survivors() {
		if v := d.view(b); v.brokers != brokerCount-1 {
			return fmt.Errorf("%s lists %d brokers", b.name, v.brokers)
		}
	}
	return nil
}

func (d *death) onASurvivor(check func(*brokerService) error) (all error) {
	for _, b := range d.survivors() {
		err := check(b)
		if err == nil {
			return nil
		}
		all = errors.Join(all, err)
	}
	return all
}

// expectService creates and uses a topic through each survivor.
func (d *death) expectService() {
	var uses sync.WaitGroup
	for _, b := range d.survivors() {
		uses.Go(func() {
			began := d.now()
			if err := d.useNewTopic(b, "new-on-"+b.name); err != nil {
				d.t.Error(err)
				return
			}
			d.say("    a new topic of %s takes writes after %.1f s", b.name, (d.now() - began).Seconds())
		})
	}
	uses.Wait()
}

// longestPause returns the longest time since the death in which a survivor's probe had no
// acknowledgement for the partitions that the survivor led before.
func (d *death) longestPause() (longest time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, partition := range partitionsOf(direct) {
		if d.leaders[partition] == d.victim.id {
			continue
		}
		last := d.at
		for _, write := range d.history.Logs[partition].Writes {
			if write.Acked && write.Return > last {
				longest = max(longest, write.Return-last)
				last = write.Return
			}
		}
	}
	return longest
}

// TestCephBlocklistedNode thaws a node whose mount does not recover from its eviction.
func TestCephBlocklistedNode(t *testing.T) {
	testutil.Nightly(t, "a variant of TestDeadNode")
	t.Setenv("FAULTS_CEPH_DEFAULTS", "mount")
	l := startCluster(t, os.Getenv("KAAS_BIN"), 0).startProbesOnly()
	d := l.freeze(l.pickNode(false))
	d.awaitWrites()
	d.thaw()
	// The second exit is that of a new process, which is what kubectl logs shows.
	var exits []timedLine
	l.await(d.victim.name+" has exited twice", func() error {
		exits = d.victim.exits.find(d.at, "")
		if len(exits) < 2 {
			return fmt.Errorf("its exits are %v", exits)
		}
		return nil
	})
	l.must(context.Cause(l.ctx))
	for _, exit := range exits {
		l.say("%s exits with: %s", d.victim.name, exit.text)
		if !strings.Contains(exit.text, "recover_session=clean") {
			t.Error("that message does not name recover_session=clean")
		}
	}
}
