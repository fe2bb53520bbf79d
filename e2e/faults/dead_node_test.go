//go:build faults

package faults

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

const (
	// failoverTarget is for the median on CephFS, on an idle machine.
	failoverTarget = 15 * time.Second
	// failoverLimit bounds each failover on any machine. One that waits for the dead client's
	// session takes longer: CephFS ends that 60 s after a renewal, and NFS 90 s.
	failoverLimit = 35 * time.Second
)

// TestDeadNode freezes whole nodes under load, the controller's and another in turn. Each comes
// back on its old mount after the others have taken over.
func TestDeadNode(t *testing.T) {
	rounds := readRounds(t)
	l := startCluster(t, os.Getenv("KAAS_BIN"), 1024).startLoad(readPlan(t).seed)
	defaults := os.Getenv("FAULTS_CEPH_DEFAULTS")
	var times []time.Duration
	for round := range rounds {
		controller := round%2 == 0
		d := l.freeze(l.pickNode(controller))
		took := d.awaitWrites()
		times = append(times, took)
		l.say("    every partition accepts writes after %.1f s (controller: %t)", took.Seconds(), controller)
		l.awaitClients()
		l.must(context.Cause(l.ctx))
		l.say("    all clients, groups and transactions go on after %.1f s", d.elapsed().Seconds())

		d.thaw()
		thawed := l.now()
		if defaults == "mount" || defaults == "all" {
			l.remount(d.victim)
		}
		l.awaitRecovery()
		l.must(context.Cause(l.ctx))
		l.say("    %s is back %.1f s after the thaw", d.victim.name, (l.now() - thawed).Seconds())
		if volumeKind() == "cephfs" && round < rounds-1 {
			l.remount(d.victim) // ceph-fuse recovers from the blocklist only once in 30 minutes
		}
	}
	slices.Sort(times)
	median := (times[(rounds-1)/2] + times[rounds/2]) / 2
	slowest := times[rounds-1]
	l.say("failover on %s: median %.1f s, from %.1f to %.1f s, rounds: %d",
		volumeKind(), median.Seconds(), times[0].Seconds(), slowest.Seconds(), rounds)
	if volumeKind() == "cephfs" {
		l.say("the median is %s", besideTarget(median, failoverTarget))
	}
	l.finish()
	if defaults == "mds" || defaults == "all" {
		return
	}
	if slowest > failoverLimit {
		t.Errorf("a failover took %v, more than %v", slowest, failoverLimit)
	}
}

// besideTarget formats a time that depends on the machine, and therefore fails no test.
func besideTarget(took, target time.Duration) string {
	result := "met"
	if took > target {
		result = "missed"
	}
	return fmt.Sprintf("%.1f s (target %v: %s)", took.Seconds(), target, result)
}

func readRounds(t *testing.T) int {
	text := os.Getenv("FAULTS_ROUNDS")
	if text == "" {
		return testutil.Size(1, 4)
	}
	rounds, err := strconv.Atoi(text)
	if err != nil || rounds < 1 {
		t.Fatalf("FAULTS_ROUNDS must be a positive number, not %q", text)
	}
	return rounds
}
