package coordinators

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/group"
)

// groupStopMs: how long a stopping broker waits for the commit of what its coordinators have appended.
const groupStopMs = 10_000

// groupMachines returns what makes the machine of a shard of __consumer_offsets.
func (c *Coordinators) groupMachines() func(shard int32) *group.Machine {
	machine := &group.Config{
		MinSessionTimeoutMs: c.config.GroupMinSessionTimeoutMs, MaxSessionTimeoutMs: c.config.GroupMaxSessionTimeoutMs,
		InitialRebalanceDelayMs: c.config.GroupInitialRebalanceDelayMs, MaxSize: c.config.GroupMaxSize,
		OffsetMetadataMaxChars:   c.config.OffsetMetadataMaxBytes,
		OffsetCommitTimeoutMs:    c.config.OffsetsCommitTimeoutMs,
		OffsetsRetentionMs:       int64(c.config.OffsetsRetentionMinutes) * 60_000,
		RetentionCheckIntervalMs: c.config.OffsetsRetentionCheckIntervalMs,
		ConsumerSessionTimeoutMs: c.config.GroupConsumerSessionTimeoutMs, ConsumerHeartbeatIntervalMs: c.config.GroupConsumerHeartbeatIntervalMs,
		ConsumerMaxSize: c.config.GroupConsumerMaxSize, ConsumerAssignors: c.config.GroupConsumerAssignors,
		ConsumerAssignmentIntervalMs: c.config.GroupConsumerAssignmentIntervalMs,
		ConsumerSessionTimeout:       group.Bounds{MinMs: c.config.GroupConsumerMinSessionTimeoutMs, MaxMs: c.config.GroupConsumerMaxSessionTimeoutMs},
		ConsumerHeartbeatInterval:    group.Bounds{MinMs: c.config.GroupConsumerMinHeartbeatIntervalMs, MaxMs: c.config.GroupConsumerMaxHeartbeatIntervalMs},
		ConsumerAssignmentInterval:   group.Bounds{MinMs: c.config.GroupConsumerMinAssignmentIntervalMs, MaxMs: c.config.GroupConsumerMaxAssignmentIntervalMs},
		GroupConfig:                  c.groupConfig,
		RegexRefreshIntervalMs:       int64(c.config.GroupConsumerRegexRefreshIntervalMs),
		ConsumerMigrationPolicy:      c.config.GroupConsumerMigrationPolicy,
		Image:                        c.images.Load,
		Share:                        c.shareGroupConfig(),
		MaxGroups:                    int64(c.config.GroupCoordinatorMaxGroups), MaxMembers: int64(c.config.GroupCoordinatorMaxMembers),
		NewMemberSuffix: newMemberSuffix, Counters: &c.counters.groups, Logger: c.logger.With("room", "group"),
	}
	machine.Mirrors = c.config.MirrorSourceConfig != ""
	machine.Memory = c.groupMemory
	machine.Streams = c.streamsConfig()
	return func(int32) *group.Machine { return group.NewMachine(machine) }
}

// groupConfig is what is configured for one group by itself; nil: nothing.
func (c *Coordinators) groupConfig(groupID string) map[string]string {
	if image := c.images.Load(); image != nil {
		return image.GroupConfig(groupID)
	}
	return nil
}

// newMemberSuffix is a random UUID (version 4) in its usual form, as Java's
// UUID.randomUUID: tools cut member ids at its length.
func newMemberSuffix() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails: crypto/rand ends the process instead
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[0:4], id[4:6], id[6:8], id[8:10], id[10:16])
}

// tellGroups tells every shard.
func (c *Coordinators) tellGroups(run func(*group.Machine, *coord.Turn)) {
	for _, shard := range c.groups.Shards() {
		c.groups.Post(shard, coord.Event[*group.Machine]{Run: run, Refused: func(err error) {
			c.logger.Warn("a group coordinator was not notified of deleted topics; their offsets will expire by retention", "shard", shard, "error", err)
		}})
	}
}

// Close answers what is under way, after its commit, and then what waits for others
// and whatever still comes: NOT_COORDINATOR. It may be called again.
func (c *Coordinators) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), groupStopMs*time.Millisecond)
	defer cancel()
	// What is not committed in time is answered with an error. Markers are written again after the next load.
	for _, k := range slices.Backward(c.kinds) {
		_ = k.runtime.Close(ctx)
	}
	c.mode.stop()
}

// refusedCode answers a request for which the broker has no memory or worker: come
// again, to the same broker. THROTTLING_QUOTA_EXCEEDED would be unknown to most
// group clients.
var refusedCode = kerr.CoordinatorLoadInProgress.Code

// refuseWith is an API's Refuse: the response, throttled.
func refuseWith(response func() kmsg.Response) func(*codec.Request, int16, int32) {
	return func(r *codec.Request, _ int16, throttleMs int32) {
		respondThrottled(r, response(), throttleMs)
	}
}

// refuseEach is refuseWith for a response that lists what the request names.
func refuseEach[Q kmsg.Request](response func(Q) kmsg.Response) func(*codec.Request, int16, int32) {
	return codec.DecodedRefusal(func(r *codec.Request, request Q, _ int16, throttleMs int32) {
		respondThrottled(r, response(request), throttleMs)
	})
}

// refuseRead is refuseWith for requests whose answer may be too large.
func refuseRead(response func(code int16) kmsg.Response) func(*codec.Request, int16, int32) {
	return func(r *codec.Request, code int16, throttleMs int32) {
		respondThrottled(r, response(refusedReadCode(code)), throttleMs)
	}
}

// refuseEachRead is refuseEach for requests whose answer may be too large.
func refuseEachRead[Q kmsg.Request](response func(Q, int16) kmsg.Response) func(*codec.Request, int16, int32) {
	return codec.DecodedRefusal(func(r *codec.Request, request Q, code int16, throttleMs int32) {
		respondThrottled(r, response(request, refusedReadCode(code)), throttleMs)
	})
}

// refusedReadCode keeps the INVALID_REQUEST of an answer that is too large, which clients do not retry.
func refusedReadCode(code int16) int16 {
	if code == kerr.InvalidRequest.Code {
		return code
	}
	return refusedCode
}

func respondThrottled(r *codec.Request, response kmsg.Response, throttleMs int32) {
	response.(kmsg.SetThrottleResponse).SetThrottle(throttleMs)
	r.Respond(response)
}

// reserving wraps an event that reads from a machine, so that its part of the answer is reserved
// when it is built. Once a reservation of the request has failed, skipped is called instead.
func reserving[M any](r *codec.Request, read func(M, *coord.Turn), skipped func(code int16)) func(M, *coord.Turn) {
	return func(m M, t *coord.Turn) {
		if r.AnswerRefused() {
			skipped(refusedCode)
			return
		}
		t.WithAdmission(r.ReserveAnswer, func() { read(m, t) })
	}
}

// submitRead is submit for an event that reads a part of the answer to r.
func (c *Coordinators) submitRead(r *codec.Request, groupID string, read func(*group.Machine, *coord.Turn), failed func(code int16)) {
	c.groups.submit(groupID, reserving(r, read, failed), failed)
}

// briefRequestBytes bounds a request that an event loop runs in the machine itself. An OffsetCommit
// of this size has about 100 partitions.
const briefRequestBytes = 2 << 10

// submitSmall is submit for a request that is brief if it is small and brief agrees.
func (c *Coordinators) submitSmall(
	r *codec.Request, groupID string, brief func(*group.Machine, *coord.Turn) bool,
	run func(*group.Machine, *coord.Turn), failed func(code int16),
) {
	if len(r.Body) > briefRequestBytes {
		brief = nil
	}
	c.groups.submitBrief(groupID, brief, run, failed)
}

// inAnyGroup is for a request whose work does not depend on its group.
func inAnyGroup(*group.Machine, *coord.Turn) bool { return true }

// mayPark runs a request that may wait minutes for other clients. The machine copies and counts what
// it keeps, so a request that waits gives back its frame and its reserved memory.
func mayPark[R kmsg.Response](r *codec.Request, t *coord.Turn, handle func(done func(R))) {
	answered := false
	handle(coord.Once(t, func(response R) {
		answered = true
		r.Respond(response)
	}))
	if !answered {
		r.ReleaseFrame()
		r.ReleaseAnswer()
	}
}

// groupAllowed asks the authorizer about a group.
func (c *Coordinators) groupAllowed(r *codec.Request, operation auth.Operation, groupID string) bool {
	return c.allowed(r, operation, auth.ResourceGroup, groupID)
}

// groupClient is how a member appears in DescribeGroups.
func groupClient(r *codec.Request) group.Client {
	return group.Client{ID: string(r.ClientID), Host: "/" + r.Session.RemoteHost}
}

// gather collects the parts of a reply that come from several shards, on their
// goroutines, and calls done once when all are there.
type gather struct {
	mu sync.Mutex
	// +checklocks:mu
	left int // mu
	done func()
}

// newGather waits for n parts; with none, done is called at once.
func newGather(n int, done func()) *gather {
	if n == 0 {
		done()
	}
	return &gather{left: n, done: done}
}

// part stores one part and counts it. If store or done panics, the part does not count, because
// the shard then refuses the event, which brings the part again.
func (g *gather) part(store func()) {
	if g.storeIsLast(store) {
		g.done()
	}
}

func (g *gather) storeIsLast(store func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	store()
	if g.left == 1 {
		return true
	}
	g.left--
	return false
}
