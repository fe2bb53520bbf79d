//go:build faults

package faults

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/faults/history"
)

// fault is one kind of fault. inject returns when it has undone the fault.
type fault struct {
	name   string
	inject func(*injection)
	// solitary faults choose their own victims, so they do not overlap with another fault.
	solitary bool
	// testedElsewhere faults are left out of a run without a duration: make kubernetes has a test of each.
	testedElsewhere bool
}

var faults = []fault{
	{name: "kill", inject: (*injection).kill, testedElsewhere: true},
	{name: "kill-restart", inject: (*injection).killAndRestart},
	{name: "kill-all", inject: (*injection).killAll, solitary: true, testedElsewhere: true},
	{name: "terminate", inject: (*injection).terminate, testedElsewhere: true},
	{name: "stop", inject: (*injection).stop, testedElsewhere: true},
	{name: "cut-api", inject: (*injection).cutFromAPIServer},
	{name: "cut-clients", inject: (*injection).cutFromClients},
	{name: "cut-volume", inject: (*injection).cutFromVolume},
	{name: "pause-volume", inject: (*injection).pauseVolume, solitary: true},
	{name: "duplicate", inject: (*injection).startDuplicate, solitary: true},
	{name: "reset-volume", inject: (*injection).resetVolume},
	{name: "full-volume", inject: (*injection).fillVolume},
	{name: "api-down", inject: (*injection).killAPIServer, testedElsewhere: true},
	{name: "reassign", inject: (*injection).reassign, testedElsewhere: true},
	{name: "kill-controller", inject: (*injection).killControllerInMove, solitary: true},
}

// injection is one occurrence of a fault.
type injection struct {
	*load
	victim *brokerService
	random *rand.Rand
	// moveRandom chooses moves. The number of its draws depends on the cluster's state, and must not
	// shift the choices of random.
	moveRandom *rand.Rand
	// overlaps is set if another fault acts at the same time. The cluster then owes no progress until both end.
	overlaps bool
	// volumePause is the length of pause-volume.
	volumePause time.Duration
}

// hold waits for a random time between two bounds.
func (in *injection) hold(least, most time.Duration) {
	pause(in.ctx, least+time.Duration(in.random.Int64N(int64(most-least))))
}

// awaitFailover waits until other brokers have acknowledged a write to each partition of the topic
// direct. A fault that ends after this has certainly outlasted the victim's Lease.
func (in *injection) awaitFailover() {
	if in.overlaps {
		in.hold(3*time.Second, 10*time.Second)
		return
	}
	since := in.now()
	in.await("other brokers have taken over from "+in.victim.name, func() error {
		in.mu.Lock()
		defer in.mu.Unlock()
		for _, partition := range partitionsOf(direct) {
			if !slices.ContainsFunc(in.brokers, func(b *brokerService) bool {
				return b != in.victim && in.succeeded[appendActivity(partition, b.id)] > since
			}) {
				return fmt.Errorf("none of them accepts writes to %v", partition)
			}
		}
		return nil
	})
	in.say("    the others serve after %.1f s", (in.now() - since).Seconds())
	in.hold(200*time.Millisecond, time.Second)
}

// kill is the loss of a machine: the broker comes back late, with empty caches.
func (in *injection) kill() {
	in.victim.awaitExit(in.victim.end("KILL"))
	in.awaitFailover()
	in.volume("mount", int(in.victim.id))
	in.victim.resume()
}

// killAndRestart is a crash: the broker comes back at once, with the caches of its mount. It may crash
// again while it takes over its own partitions.
func (in *injection) killAndRestart() {
	for range 1 + in.random.IntN(3) {
		in.victim.awaitExit(in.victim.end("KILL"))
		in.victim.resume()
		in.hold(300*time.Millisecond, 1500*time.Millisecond)
	}
}

func (in *injection) killAll() {
	var exits []<-chan struct{}
	for _, b := range in.brokers {
		exits = append(exits, b.end("KILL"))
	}
	for _, i := range in.random.Perm(brokerCount) {
		in.victim = in.brokers[i]
		in.victim.awaitExit(exits[i])
		in.victim.resume()
		in.hold(0, 2*time.Second)
	}
}

func (in *injection) terminate() {
	in.victim.awaitExit(in.victim.end("TERM"))
	in.awaitFailover()
	in.victim.resume()
}

func (in *injection) stop() {
	in.victim.signal("STOP")
	in.awaitFailover()
	in.victim.signal("CONT")
}

func (in *injection) cutFromAPIServer() {
	if in.random.IntN(2) == 0 {
		in.victim.api.Cut()
	} else {
		in.victim.api.Stall()
	}
	in.awaitFailover()
	in.victim.api.Cut() // a stalled connection would stay silent for good
	in.victim.api.Resume()
}

func (in *injection) cutFromClients() {
	in.victim.clients.set(deaf)
	in.hold(time.Second, 2*time.Second)
	in.victim.clients.set(refusing)
	in.hold(time.Second, 2*time.Second)
	in.victim.clients.set(passing)
}

// cutFromVolume lets the victim's writes reach the volume after its partitions have been taken over.
func (in *injection) cutFromVolume() {
	in.volume("cut", int(in.victim.id))
	in.awaitFailover()
	in.volume("heal", int(in.victim.id))
}

// pauseVolume is the maintenance of a file service. Nobody could take over, so nobody must restart.
func (in *injection) pauseVolume() {
	defer in.expectNoRestart()()
	for _, verb := range []string{"cut", "heal"} {
		for _, b := range in.brokers {
			in.volume(verb, int(b.id))
		}
		if verb == "cut" {
			pause(in.ctx, in.volumePause)
		}
	}
}

// startDuplicate runs a second process with the victim's node.id and other ports. It must wait and say why.
func (in *injection) startDuplicate() {
	defer in.expectNoRestart()()
	second := in.startService(in.machine, "duplicate", in.victim.command+
		" --override listeners=PLAINTEXT://127.0.0.1:9199 --override http.address= --override peer.address=127.0.0.1:7199"+
		" --override advertised.listeners=PLAINTEXT://"+in.victim.address) // without that of a standby
	in.await("the second process names the duplicate node.id", func() error {
		if second.duplicates.Load() == 0 {
			return errors.New("it has not")
		}
		return nil
	})
	in.hold(3*time.Second, 4*time.Second) // longer than a Lease
	select {
	case <-second.end("KILL"):
	case <-in.ctx.Done():
	}
}

// expectNoRestart returns a function that waits for the recovery and fails if a broker has started meanwhile.
func (in *injection) expectNoRestart() (check func()) {
	var before []int32
	for _, b := range in.brokers {
		before = append(before, b.joins.Load())
	}
	return func() {
		in.awaitRecovery()
		for i, b := range in.brokers {
			if b.joins.Load() != before[i] {
				in.t.Errorf("%s has restarted; the logs are in %s", b.name, in.logs)
			}
		}
	}
}

func (in *injection) resetVolume() {
	in.volume("cut", int(in.victim.id))
	in.hold(100*time.Millisecond, time.Second)
	in.volume("reset", int(in.victim.id))
	in.hold(time.Second, 2*time.Second)
}

// fillVolume shrinks the volume to a little more than it holds, which saves memory, and then keeps
// taking the space that is free.
func (in *injection) fillVolume() {
	shell := func(script string) {
		_, err := in.machine.run(fmt.Sprintf("cd '%s/export'\n%s", in.dir, script))
		in.check(err)
	}
	shrink := `mount -o remount,size=$(($3 + 32768))k "$PWD"`
	restore := fmt.Sprintf(`mount -o remount,size=%dm "$PWD"`, in.volumeMiB)
	rounds := 10 + in.random.IntN(10)
	if volumeKind() == "gluster" {
		// Its brick cannot shrink. It looks at the free space every 5 s, and then refuses more calls.
		shrink, restore = `fallocate -l $(($4 - 32768))k filler`, ""
		rounds *= 3
	}
	shell(`set -- $(df -Pk . | tail -n 1); ` + shrink)
	for range rounds {
		shell(`cat /dev/zero 2>&1 >>filler | grep -q 'No space left'`)
		pause(in.ctx, 250*time.Millisecond)
	}
	shell("rm filler; " + restore)
}

func (in *injection) killAPIServer() {
	in.kubernetes.KillAPIServer()
	in.hold(5*time.Second, 7*time.Second)
	if !in.overlaps {
		in.awaitClients()
	}
	in.check(in.kubernetes.StartAPIServer())
}

// requestMoves asks to move about half of all partitions, those of the coordinators too, to another broker.
func (in *injection) requestMoves() (map[history.Partition]int32, error) {
	moves := map[history.Partition]int32{}
	var request kadm.AlterPartitionAssignmentsReq
	leaders := in.view(in.victim).leaders
	partitions := slices.SortedFunc(maps.Keys(leaders), func(a, b history.Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
	})
	for _, partition := range partitions {
		if in.moveRandom.IntN(2) == 0 {
			moves[partition] = (leaders[partition] + 1 + in.moveRandom.Int32N(brokerCount-1)) % brokerCount
			request.Assign(partition.Topic, partition.Index, []int32{moves[partition]})
		}
	}
	responses, err := kadm.NewClient(in.admin).AlterPartitionAssignments(in.ctx, request)
	if err != nil {
		return nil, err
	}
	return moves, responses.Error()
}

// tryMoves is for a cluster that need not accept a reassignment.
func (in *injection) tryMoves() {
	if _, err := in.requestMoves(); err != nil {
		in.trace("a reassignment has failed: %v", err)
	}
}

func (in *injection) reassign() {
	if in.overlaps {
		for range 5 {
			in.tryMoves()
			in.hold(100*time.Millisecond, time.Second)
		}
		return
	}
	var moves map[history.Partition]int32
	in.await("a reassignment is accepted", func() (err error) {
		moves, err = in.requestMoves()
		return err
	})
	in.await("the partitions have moved", func() error {
		leaders := in.view(in.victim).leaders
		for partition, target := range moves {
			if leader, ok := leaders[partition]; !ok || leader != target {
				return fmt.Errorf("%v is not on broker %d", partition, target)
			}
		}
		return nil
	})
}

func (l *load) askController() (*brokerService, error) {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	response, err := request.RequestWith(l.ctx, l.admin)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return nil, err
	}
	leader := response.Topics[0].Partitions[0].LeaderID
	if leader < 0 || leader >= brokerCount {
		return nil, fmt.Errorf("the controller is %d", leader)
	}
	return l.brokers[leader], nil
}

func (in *injection) killControllerInMove() {
	in.await("DescribeQuorum names the controller, and a reassignment is accepted", func() error {
		controller, err := in.askController()
		if err != nil {
			return err
		}
		in.victim = controller
		_, err = in.requestMoves()
		return err
	})
	in.hold(0, 250*time.Millisecond)
	in.say("    the controller is %s", in.victim.name)
	in.kill()
}
