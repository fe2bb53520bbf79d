//go:build faults

package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"kaas/e2e/faults/history"
	"kaas/internal/testkit/testutil"
)

const (
	nightlyDuration = 4 * time.Minute
	// defaultVolumePause outlasts the 8 s after which a broker whose own mount hangs restarts.
	defaultVolumePause = 10 * time.Second
)

// plan is what the environment asks for.
type plan struct {
	seed        uint64
	duration    time.Duration
	volumePause time.Duration
	faults      []fault
}

func readPlan(t *testing.T) plan {
	p := plan{duration: testutil.Size(0, nightlyDuration), volumePause: defaultVolumePause, faults: slices.Clone(faults)}
	var err error
	if text := os.Getenv("FAULTS_SEED"); text != "" {
		if p.seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("FAULTS_SEED must be a number: %v", err)
		}
	} else {
		p.seed = testutil.Seed(t)
	}
	if text := os.Getenv("FAULTS_DURATION"); text != "" {
		if p.duration, err = time.ParseDuration(text); err != nil {
			t.Fatalf("FAULTS_DURATION must be a duration such as 30m: %v", err)
		}
	}
	if p.duration == 0 {
		p.faults = slices.DeleteFunc(p.faults, func(f fault) bool { return f.testedElsewhere })
	}
	if text := os.Getenv("FAULTS_PAUSE"); text != "" {
		if p.volumePause, err = time.ParseDuration(text); err != nil {
			t.Fatalf("FAULTS_PAUSE must be a duration such as 2m: %v", err)
		}
	}
	if text := os.Getenv("FAULTS_KINDS"); text != "" {
		p.faults = nil
		for name := range strings.SplitSeq(text, ",") {
			i := slices.IndexFunc(faults, func(f fault) bool { return f.name == name })
			if i < 0 {
				t.Fatalf("FAULTS_KINDS has the unknown fault %q; docs/dev/testing.md lists the faults", name)
			}
			p.faults = append(p.faults, faults[i])
		}
	}
	return p
}

// TestFaults injects each fault of the plan once, and then random pairs of faults until the time is over.
func TestFaults(t *testing.T) {
	p := readPlan(t)
	t.Logf("FAULTS_SEED=%d FAULTS_DURATION=%v", p.seed, p.duration)
	l := startCluster(t, os.Getenv("KAAS_BIN"), 512+int(p.duration.Seconds())/2).startLoad(p.seed)
	random, end := l.random(0), l.now()+p.duration
	counts, total := map[string]int{}, 0
	random.Shuffle(len(p.faults), func(i, j int) { p.faults[i], p.faults[j] = p.faults[j], p.faults[i] })
	for round := 0; l.ctx.Err() == nil && (round < len(p.faults) || l.now() < end); round++ {
		chosen := []fault{p.faults[round%len(p.faults)]}
		if round >= len(p.faults) {
			first, second := p.faults[random.IntN(len(p.faults))], p.faults[random.IntN(len(p.faults))]
			if chosen = []fault{first}; first.name != second.name && !first.solitary && !second.solitary {
				chosen = append(chosen, second)
			}
		}
		l.inject(random, chosen, round >= len(p.faults), p.volumePause)
		for _, f := range chosen {
			counts[f.name]++
			total++
		}
	}
	l.say("injected %d faults: %v", total, counts)
	l.awaitCleaning()
	l.finish()
}

// finish ends the load, and fails the test if the history has violations.
func (l *load) finish() {
	l.drain()
	report := l.verdict()
	if kinds, examples := summarize(report); len(kinds) > 0 {
		l.saveHistory(report)
		l.t.Errorf("violations with FAULTS_SEED=%d: %v\n%sThe logs and the history are in %s.",
			l.seed, kinds, examples, l.logs)
	}
	l.awaitCleanUp()
	l.must(context.Cause(l.ctx))
}

// inject runs faults at the same time, each on its own victim, and waits until the cluster has recovered.
// With inMove, half of the rounds begin while partitions move.
func (l *load) inject(random *rand.Rand, chosen []fault, inMove bool, volumePause time.Duration) {
	first := l.pickLeader(random)
	inMove = inMove && random.IntN(2) == 0
	var running sync.WaitGroup
	for i, f := range chosen {
		stream := random.Uint64()
		in := &injection{load: l, victim: l.brokers[(int(first.id)+i)%brokerCount], random: l.random(stream), overlaps: len(chosen) > 1, volumePause: volumePause}
		in.moveRandom = l.random(^stream)
		running.Go(func() {
			if i > 0 {
				in.hold(0, 6*time.Second) // up to the time when the first fault causes a takeover
			} else if inMove {
				l.say("partitions begin to move")
				in.tryMoves()
				in.hold(0, 300*time.Millisecond)
			}
			l.say("%s (%s)", f.name, in.victim.name)
			f.inject(in)
		})
	}
	running.Wait()
	healed := l.now()
	l.trace("the faults have ended")
	l.awaitRecovery()
	if l.ctx.Err() == nil {
		l.say("    recovered %.1f s after the end", (l.now() - healed).Seconds())
	}
}

// pickLeader returns the leader of a random partition of the topic direct.
func (l *load) pickLeader(random *rand.Rand) *brokerService {
	partition := history.Partition{Topic: direct, Index: random.Int32N(partitionCounts[direct])}
	return l.brokers[l.view(l.brokers[0]).leaders[partition]]
}

// awaitCleaning waits until retention and compaction have removed records from each of their partitions.
func (l *load) awaitCleaning() {
	l.await("retention and compaction have run", func() error {
		for _, partition := range partitionsOf(window, table) {
			var log history.Log
			if err := l.readLog(partition, &log); err != nil {
				return fmt.Errorf("%v: %w", partition, err)
			}
			if int64(len(log.Final)) == log.End {
				return fmt.Errorf("%v has all its records", partition)
			}
		}
		return nil
	})
}

// awaitCleanUp waits until the volume has only the directories of live incarnations, and no copy of a
// partition that was staged or set aside.
func (l *load) awaitCleanUp() {
	l.await("the remains of dead brokers are removed", func() error {
		found, err := l.machine.run(fmt.Sprintf("cd '%s/export/data'; ls -d incarnations/* incarnations/*/incoming/* kept/* 2>/dev/null || true", l.dir))
		if err == nil && len(strings.Fields(found)) != brokerCount {
			err = fmt.Errorf("the volume has %v", strings.Fields(found))
		}
		return err
	})
}

// TestWithoutFenceAWriteIsLost shows that the harness can find what the fence prevents. A broker that is
// built without it goes on acknowledging writes after others have taken over its partitions.
func TestWithoutFenceAWriteIsLost(t *testing.T) {
	testutil.Nightly(t, "tests the harness")
	l := startCluster(t, os.Getenv("KAAS_NOFENCE_BIN"), 512).startProbesOnly()
	in := &injection{load: l, victim: l.pickLeader(l.random(0)), random: l.random(1)}
	l.say("cut-api (%s)", in.victim.name)
	in.victim.api.Cut()
	in.awaitFailover()
	l.awaitActivities("the deposed broker acknowledges a write", []string{fmt.Sprint("produce on broker ", in.victim.id)})
	in.victim.awaitExit(in.victim.end("KILL"))
	l.stopWriting()
	l.writers.Wait()
	l.must(context.Cause(l.ctx))
	kinds, examples := summarize(l.verdict())
	if kinds[history.Lost] == 0 || kinds[history.NotLinearizable] == 0 {
		t.Fatalf("the checks have missed the writes to a deposed leader; they found %v", kinds)
	}
	l.say("found, as expected without the fence: %v", kinds)
	l.trace("%s", examples)
}
