package group

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/coord/group/grouplog"
	"kaas/internal/testkit/testutil"
	"kaas/meta"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestStreamsSimulation runs streams groups over the network and the storage of TestSimulation, while
// their topics appear and grow. Beside what checkStreams holds after every turn:
//
//   - No two members run an active task, and no two members of a process have a task open.
//   - A member's epoch never falls, also over crashes.
//   - What a load makes of the log is what the live machine has.
//   - When the faults end, every task runs with its standby, and every member knows where.
//   - When the clients end, nothing is left in memory.
//
// KAAS_SEED repeats a run.
func TestStreamsSimulation(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	for _, seed := range simSeeds(t, 6) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			newStreamsSimulation(t, seed).run()
		})
	}
}

type streamsSimulation struct {
	*consumerSimulation
	threads []*simThread
}

func newStreamsSimulation(t *testing.T, seed uint64) *streamsSimulation {
	s := &streamsSimulation{consumerSimulation: &consumerSimulation{
		simulation: &simulation{t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 3)), log: coordtest.NewLog(), faulty: true, commits: 60, stats: map[string]int{}},
		counts:     map[string]string{},
	}}
	s.setTopics("t", "4")
	s.config = DefaultConfig()
	s.config.RetentionCheckIntervalMs, s.config.Image = 30_000, func() *meta.Image { return s.image }
	c := &s.config.Streams
	c.SessionTimeoutMs, c.AssignmentIntervalMs, c.InitialRebalanceDelayMs, c.StandbyReplicas = simConsumerSessionMs, 300, 500, 1
	if seed%2 == 1 {
		s.config.PlanInTurn = -1
	}
	tight := seed%5 == 0 // an assignment needs several batches, and the replacement of a static member would not fit
	if tight {
		s.log.MaxBytes = 420
	}
	s.log.Hold()
	s.start()
	for g := range 2 {
		for i := range 6 {
			c := &simThread{simConsumer: simConsumer{sim: s.consumerSimulation, group: fmt.Sprint("group", g), name: fmt.Sprintf("c%d%d", g, i)}, all: s}
			if c.process = fmt.Sprint("p", i/2); g == 0 && i < 3 && !tight {
				c.instance = kmsg.StringPtr(c.name)
			}
			s.threads = append(s.threads, c)
			s.After(s.random.Int64N(3000), c.begin)
		}
	}
	return s
}

func (s *streamsSimulation) run() {
	s.After(0, s.turn)
	s.After(0, s.trouble)
	for atMs, topic := range [][2]string{{"r", "4"}, {"c", "4"}, {"u", "1"}, {"t", "5"}, {"r", "5"}, {"c", "5"}} {
		s.After([]int64{2_000, 4_000, 30_000, 60_000, 62_000, 66_000}[atMs], func() { s.setTopics(topic[0], topic[1]) })
	}
	s.RunUntil(simFaultsMs)
	s.faulty = false
	s.RunUntil(simFaultsMs + simHealMs)
	s.wantAllRunning("group0")
	s.wantAllRunning("group1")
	for _, c := range s.threads {
		c.life++
	}
	s.RunUntil(s.NowMs + 4*60_000)
	if n := s.steps.Machine.Groups(); n != 0 {
		s.fail("%d groups are in memory after everybody has gone", n)
	}
	s.wantAll("crash", "failure", "thrown out", "left", "gave up", "promoted")
}

func (s *streamsSimulation) wantAllRunning(groupID string) {
	g, _ := lookup[*streamsGroup](s.steps.Machine, groupID)
	g.endpoints.list = nil // the clients got lists that were updated entry by entry
	running := map[grouplog.Role]int{}
	for _, c := range s.threads {
		if c.group != groupID {
			continue
		}
		if !c.tasks.Same(g.targets[c.id]) {
			s.fail("%s runs %s:%s", c.id, tasksText(c.tasks), streamsText(g))
		}
		if want := activeByHost(g.endpointList()); !maps.Equal(c.hosts, want) {
			s.fail("%s finds partitions at %v, and they are at %v", c.id, c.hosts, want)
		}
		for _, task := range c.tasks {
			running[task.Role]++
		}
	}
	if g.state() != consumerStable || running[grouplog.Active] != 10 || running[grouplog.Standby] != 5 {
		s.fail("%s is %s and runs %v:%s", groupID, g.state(), running, streamsText(g))
	}
}

func activeByHost(list []endpointPartitions) map[string]string {
	hosts := map[string]string{}
	for _, e := range list {
		for _, topic := range e.ActivePartitions {
			for _, p := range topic.Partitions {
				hosts[fmt.Sprint(topic.Topic, "/", p)] = e.UserEndpoint.Host
			}
		}
	}
	return hosts
}

// simThread is a stream thread. Like Kafka's, it reports its tasks only after a change or a failure.
type simThread struct {
	simConsumer
	all           *streamsSimulation
	process       string
	tasks         grouplog.Tasks
	reported      bool
	endpointEpoch int32
	hosts         map[string]string
}

func (c *simThread) begin() {
	s := c.sim
	c.life++
	c.generated++
	c.id, c.epoch, c.tasks, c.endpointEpoch, c.hosts = fmt.Sprintf("%s-%d", c.name, c.generated), epochJoin, nil, 0, nil
	life := c.life
	s.After(5_000+s.random.Int64N(60_000), func() {
		if c.alive(life) && s.faulty {
			c.restart()
		}
	})
	c.next(life, 0)
}

func (c *simThread) restart() {
	s := c.sim
	if s.chance(60) {
		s.stats["left"]++
		if c.epoch = epochLeave; c.instance != nil && s.chance(70) {
			c.epoch = epochStaticLeave
		}
		c.beat(c.life)
	}
	c.life++
	c.tasks = nil
	s.After(s.random.Int64N(8_000), c.begin)
}

// next sends a heartbeat after a while, and another if no response comes.
func (c *simThread) next(life int, ms int64) {
	c.requests++
	request := c.requests
	if c.sim.faulty && c.sim.chance(1) {
		ms += 2 * simConsumerSessionMs // it hangs
	}
	c.sim.After(ms, func() {
		if c.alive(life) && request == c.requests {
			c.beat(life)
			c.next(life, 1_500)
		}
	})
}

func (c *simThread) beat(life int) {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	if c.epoch == epochJoin {
		req = streamsJoinRequest(c.group, c.id, c.process, testTopology("repartition", 0))
		req.RebalanceTimeoutMillis, req.UserEndpoint = 4_000, &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: c.process}
	} else if !c.answered || !c.reported {
		req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = taskLists(c.tasks)
	}
	req.Group, req.MemberID, req.MemberEpoch, req.InstanceID, req.EndpointInformationEpoch = c.group, c.id, c.epoch, c.instance, c.endpointEpoch
	c.reported = true
	c.transmit(req.ActiveTasks != nil, func(m *Machine, t *coord.Turn, answer func(func())) {
		m.StreamsHeartbeat(t, Client{ID: "c"}, req, func(r *kmsg.StreamsGroupHeartbeatResponse, _ []kmsg.TopicInfo) {
			answer(func() { c.answer(life, r) })
		})
	})
}

func (c *simThread) answer(life int, r *kmsg.StreamsGroupHeartbeatResponse) {
	s := c.sim
	switch r.ErrorCode {
	case 0:
	case codeFencedMemberEpoch, codeUnknownMemberID, codeFencedInstanceID, codeGroupIDNotFound:
		s.stats["thrown out"]++
		c.tasks, c.epoch = nil, epochJoin
		fallthrough
	default:
		c.next(life, 200+s.random.Int64N(500))
		return
	}
	if r.MemberEpoch < c.epoch {
		s.fail("%s: epoch %d after %d", c.id, r.MemberEpoch, c.epoch)
	}
	c.epoch, c.answered, c.endpointEpoch = r.MemberEpoch, true, r.EndpointInformationEpoch
	if r.PartitionsByUserEndpoint != nil {
		c.hosts = activeByHost(r.PartitionsByUserEndpoint)
	}
	if told := grouplog.TasksFromLists(r.ActiveTasks, r.StandbyTasks, r.WarmupTasks); r.ActiveTasks != nil && !told.Same(c.tasks) {
		c.adopt(told)
	}
	c.next(life, 200+s.random.Int64N(1_000))
}

func (c *simThread) adopt(told grouplog.Tasks) {
	s := c.sim
	for _, task := range c.tasks {
		if task.Role == grouplog.Standby && told.Has(inRole(task, grouplog.Active)) {
			s.stats["promoted"]++
		} else if !told.Has(task) {
			s.stats["gave up"]++
		}
	}
	c.tasks, c.reported = told, false
	for _, other := range c.all.threads {
		if other == c || other.group != c.group || !c.isMember() || !other.isMember() {
			continue
		}
		for _, task := range told {
			conflicts := func(o grouplog.Task) bool {
				return o.TaskID == task.TaskID && (other.process == c.process || o.Role == grouplog.Active && task.Role == grouplog.Active)
			}
			if slices.ContainsFunc(other.tasks, conflicts) {
				s.fail("%s gets %s while %s has %s:%s", c.id, tasksText(told), other.id, tasksText(other.tasks), durable(s.steps.Machine)[c.group])
			}
		}
	}
}

// isMember is false for a thread that was removed and has not heard of it. Its commits are refused.
func (c *simThread) isMember() bool {
	g, ok := lookup[*streamsGroup](c.sim.steps.Machine, c.group)
	return ok && g.members[c.id] != nil
}
