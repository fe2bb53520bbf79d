package group

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"kaas/coord"
	"kaas/coord/group/grouplog"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerProtocolType is the protocol type whose metadata the broker may read;
// that of Connect and of others is opaque.
const consumerProtocolType = "consumer"

// state of a group that uses the classic protocol (ClassicGroupState). The
// names travel in DescribeGroups and ListGroups.
type state uint8

const (
	stateEmpty               state = iota // no members; perhaps offsets
	statePreparingRebalance               // waits for members to join
	stateCompletingRebalance              // waits for the leader's assignment
	stateStable
	stateDead // forgotten; only a stale pointer sees it
)

func (s state) String() string {
	return [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead"}[s]
}

// classicGroup is a group of the classic protocol, or one that only has offsets. Its own fields
// are volatile.
type classicGroup struct {
	*group
	footprint

	state        state
	stateSinceMs int64  // wall clock of the last transition; -1 for a group of which only offsets are known
	protocolType string // "": used for offsets only, so far
	protocol     string // chosen by votes; "" until the first rebalance ended
	generation   int32
	leader       string // member id

	members map[string]*member // by member id
	static  map[string]string  // member id by group.instance.id
	pending map[string]*pendingMember
	joined  int64 // members that were ever added; their order
	waiting int   // members with a parked join
	votes   map[string]int

	// subscribed topics of a "consumer" group whose subscriptions could be read; nil else.
	subscribed      map[string]struct{}
	subscribedBytes int64

	// rebalance runs while PreparingRebalance: the initial delay or the rebalance timeout.
	rebalance coord.Timer
	// initialLeftMs is what the initial delay may still be extended by; -1: this is
	// no initial rebalance.
	initialLeftMs int64
	newMember     bool // someone joined since the initial delay was last extended
	// syncExpiry runs from the join answers on, until every member has synced.
	syncExpiry coord.Timer
}

func (m *Machine) newClassicGroup(of *group) *classicGroup {
	g := &classicGroup{group: of, stateSinceMs: -1, initialLeftMs: -1}
	g.rebalance.Fire = func(t *coord.Turn) { m.rebalanceTimer(t, g) }
	g.syncExpiry.Fire = func(t *coord.Turn) { m.syncExpired(t, g) }
	return g
}

// makeMaps precedes the first member or handed-out id. Many groups only store offsets, and each map
// is an object that the garbage collector and a listing have to visit.
func (g *classicGroup) makeMaps() {
	if g.members == nil {
		g.members, g.pending = map[string]*member{}, map[string]*pendingMember{}
		g.static, g.votes = map[string]string{}, map[string]int{}
	}
}

func (g *classicGroup) summary() summary {
	return summary{typeClassic, g.protocolType, g.state.String(), len(g.members), len(g.pending)}
}

func (g *classicGroup) size() int { return len(g.members) + len(g.pending) }

func (g *classicGroup) occupied() bool { return g.state != stateEmpty }

func (g *classicGroup) tombstones() []coord.Record { return nil }

// stop cancels the timers of a group that is dropped or replaced.
func (g *classicGroup) stop(t *coord.Turn) {
	t.Cancel(&g.rebalance)
	t.Cancel(&g.syncExpiry)
	for _, mem := range g.members {
		t.Cancel(&mem.session.Timer)
	}
	g.dropPending(t)
	g.state = stateDead
}

// releasePending forgets an id that was handed out.
func (g *classicGroup) releasePending(t *coord.Turn, p *pendingMember) {
	t.Cancel(&p.session)
	delete(g.pending, p.id)
	g.membersBytes -= p.bytes()
	g.recount()
}

// dropPending forgets the ids that nobody has come back with.
func (g *classicGroup) dropPending(t *coord.Turn) {
	for _, p := range g.pending {
		t.Cancel(&p.session)
		g.membersBytes -= p.bytes()
	}
	clear(g.pending)
	g.recount()
}

// member is one member of a group.
type member struct {
	id         string
	instanceID string // group.instance.id
	isStatic   bool
	client     Client
	number     int64 // order of joining

	sessionTimeoutMs   int32
	rebalanceTimeoutMs int32
	protocols          []grouplog.Protocol // by preference
	assignment         []byte
	countedBytes       int64 // see weigh

	// isNew: it has never been answered a generation, so it cannot heartbeat.
	isNew bool
	// awaitsSync: it was sent the current generation and has not asked for its
	// assignment yet.
	awaitsSync bool

	// At most one request of each kind is parked here.
	join func(*kmsg.JoinGroupResponse)
	sync func(*kmsg.SyncGroupResponse)

	session session
}

// pendingMember was handed a member id (error 79) and has not joined with it.
type pendingMember struct {
	id      string
	session coord.Timer
}

func (m *member) instance() *string {
	if !m.isStatic {
		return nil
	}
	return kmsg.StringPtr(m.instanceID)
}

// metadata of the member for a protocol. It is never null: Java decodes it as bytes.
func (m *member) metadata(name string) []byte {
	for i := range m.protocols {
		if m.protocols[i].Name == name {
			return m.protocols[i].Metadata
		}
	}
	return []byte{}
}

// matches says whether a join repeats what the member said before.
func (m *member) matches(protocols []kmsg.JoinGroupRequestProtocol) bool {
	return slices.EqualFunc(m.protocols, protocols, func(a grouplog.Protocol, b kmsg.JoinGroupRequestProtocol) bool {
		return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
	})
}

func (m *member) answerJoin(r *kmsg.JoinGroupResponse) {
	if join := m.join; join != nil {
		m.join = nil
		join(r)
	}
}

func (m *member) answerSync(r *kmsg.SyncGroupResponse) {
	if sync := m.sync; sync != nil {
		m.sync = nil
		sync(r)
	}
}

// ordered lists the members in the order in which they joined.
func (g *classicGroup) ordered() []*member {
	members := slices.AppendSeq(make([]*member, 0, len(g.members)), maps.Values(g.members))
	slices.SortFunc(members, func(a, b *member) int { return cmp.Compare(a.number, b.number) })
	return members
}

// add puts a member in; the first one leads.
func (g *classicGroup) add(mem *member) {
	g.makeMaps()
	g.joined++
	mem.number = g.joined
	g.members[mem.id] = mem
	g.weigh(mem)
	if mem.isStatic {
		g.static[mem.instanceID] = mem.id
	}
	g.leader = cmp.Or(g.leader, mem.id)
	g.countVotes(mem, 1)
	if mem.join != nil {
		g.waiting++
	}
}

// remove takes a member out; whoever is left first leads. Parked requests and
// timers are the caller's business.
func (g *classicGroup) remove(mem *member) {
	delete(g.members, mem.id)
	if mem.isStatic && g.static[mem.instanceID] == mem.id {
		delete(g.static, mem.instanceID)
	}
	g.countVotes(mem, -1)
	g.weigh(mem)
	if mem.join != nil {
		g.waiting--
	}
	if g.leader == mem.id {
		g.leader = ""
		g.electAnyLeader()
	}
}

// electAnyLeader lets whoever has been here longest lead when nobody does.
func (g *classicGroup) electAnyLeader() {
	if rest := g.ordered(); g.leader == "" && len(rest) > 0 {
		g.leader = rest[0].id
	}
}

// countVotes keeps how many members support each protocol.
func (g *classicGroup) countVotes(mem *member, delta int) {
	for i := range mem.protocols {
		if name := mem.protocols[i].Name; !slices.ContainsFunc(mem.protocols[:i], func(p grouplog.Protocol) bool { return p.Name == name }) {
			if g.votes[name] += delta; g.votes[name] == 0 {
				delete(g.votes, name)
			}
		}
	}
}

// park keeps a join until the rebalance ends. A join that is parked already is
// from a connection that the client has given up: it is told to come again.
func (g *classicGroup) park(mem *member, done func(*kmsg.JoinGroupResponse)) {
	if mem.join != nil {
		old := mem.join
		mem.join = done
		old(JoinError(codeRebalanceInProgress, mem.id))
		return
	}
	mem.join = done
	g.waiting++
}

// unpark answers a parked join.
func (g *classicGroup) unpark(mem *member, r *kmsg.JoinGroupResponse) {
	if mem.join != nil {
		g.waiting--
		mem.answerJoin(r)
	}
}

// supports says whether a member with these protocols fits into the group.
func (g *classicGroup) supports(protocolType string, protocols []kmsg.JoinGroupRequestProtocol) bool {
	if len(g.members) == 0 {
		return protocolType != "" && len(protocols) > 0
	}
	return protocolType == g.protocolType && slices.ContainsFunc(protocols, func(p kmsg.JoinGroupRequestProtocol) bool {
		return g.votes[p.Name] == len(g.members)
	})
}

// selectProtocol lets every member vote for the first of its protocols that all
// members support. Most votes win, and among equals the one that Kafka's table of
// votes, a Java HashMap, has first: range before roundrobin.
func (g *classicGroup) selectProtocol() string {
	votes := map[string]int{}
	for _, mem := range g.members {
		for i := range mem.protocols {
			if name := mem.protocols[i].Name; g.votes[name] == len(g.members) {
				votes[name]++
				break
			}
		}
	}
	best := ""
	for _, name := range coord.JavaMapOrder(slices.Sorted(maps.Keys(votes))) {
		if votes[name] > votes[best] {
			best = name
		}
	}
	return best
}

// rebalanceTimeoutMs is the longest that any member asks for.
func (g *classicGroup) rebalanceTimeoutMs() int64 {
	longest := int32(0)
	for _, mem := range g.members {
		longest = max(longest, mem.rebalanceTimeoutMs)
	}
	return int64(longest)
}

func (g *classicGroup) transition(t *coord.Turn, to state) {
	g.state, g.stateSinceMs = to, t.WallMs
}

// validate checks who asks (ClassicGroup.validateMember): a static member must
// own its instance id, and everybody must be a member.
func (g *classicGroup) validate(memberID string, instanceID *string) int16 {
	if instanceID != nil {
		switch owner, ok := g.static[*instanceID]; {
		case !ok:
			return codeUnknownMemberID
		case owner != memberID:
			return codeFencedInstanceID
		}
	}
	if g.members[memberID] == nil {
		return codeUnknownMemberID
	}
	return 0
}

// validateIn also requires the current generation.
func (g *classicGroup) validateIn(generation int32, memberID string, instanceID *string) int16 {
	code := g.validate(memberID, instanceID)
	if code == 0 && generation != g.generation {
		return codeIllegalGeneration
	}
	return code
}

// updateSubscribedTopics reads the subscriptions of a "consumer" group.
func (g *classicGroup) updateSubscribedTopics() {
	g.setSubscribed(nil, 0)
	if g.protocolType != consumerProtocolType || len(g.members) == 0 {
		return
	}
	subscribed := map[string]struct{}{}
	for _, mem := range g.members {
		topics, ok := grouplog.SubscriptionTopics(mem.metadata(g.protocol))
		if !ok {
			return
		}
		for _, topic := range topics {
			subscribed[topic] = struct{}{}
		}
	}
	var bytes int64
	for topic := range subscribed {
		bytes += mapKeyBytes + textBytes(topic)
	}
	// Without the set all offsets count as in use, so the group can do without it.
	if memory := g.usage.memory; memory.Loading() || memory.Fits(coord.NewMember, bytes, g.excessBytes()) {
		g.setSubscribed(subscribed, bytes)
	}
}

func (g *classicGroup) setSubscribed(topics map[string]struct{}, bytes int64) {
	g.membersBytes += bytes - g.subscribedBytes
	g.subscribed, g.subscribedBytes = topics, bytes
	g.recount()
}

func (g *classicGroup) setProtocolType(name string) {
	g.protocolType = name
	g.storedBytes = textBytes(name)
}

// subscribesTo says whether an offset of the topic is in use. What cannot be read
// counts as in use.
func (g *classicGroup) subscribesTo(topic string) bool {
	if len(g.members) == 0 || g.protocolType != consumerProtocolType {
		return false
	}
	if g.subscribed == nil {
		return true
	}
	_, ok := g.subscribed[topic]
	return ok
}

// admitCommit is ClassicGroup.validateOffsetCommit. A commit is also a sign of life.
func (g *classicGroup) admitCommit(m *Machine, t *coord.Turn, req *kmsg.OffsetCommitRequest) int16 {
	if req.Generation < 0 && g.state == stateEmpty {
		return 0
	}
	if req.Generation < 0 && req.MemberID == unknownMemberID && req.InstanceID == nil {
		return codeUnknownMemberID // somebody outside the group, which has members
	}
	if code := g.validateIn(req.Generation, req.MemberID, req.InstanceID); code != 0 {
		return code
	}
	if g.state == stateCompletingRebalance {
		return codeRebalanceInProgress // the member does not know yet what it will own
	}
	m.touch(t, g.members[req.MemberID])
	return 0
}

func (g *classicGroup) checkTxnCommit(_ *Machine, req *kmsg.TxnOffsetCommitRequest) int16 {
	if req.Generation < 0 && g.state == stateEmpty {
		return 0
	}
	return g.validateIn(req.Generation, req.MemberID, req.InstanceID)
}

// checkFetch accepts everybody: members of classic groups do not say who they are.
func (g *classicGroup) checkFetch(*string, int32) int16 { return 0 }

func (g *classicGroup) checkOffsetDelete() int16 {
	if g.occupied() && g.protocolType != consumerProtocolType {
		return codeNonEmptyGroup
	}
	return 0
}

func (g *classicGroup) retainedSince(topic string, commitMs int64) (int64, bool) {
	switch {
	case g.protocolType == "": // consumers that assign by hand
		return commitMs, true
	case g.state == stateEmpty && g.stateSinceMs >= 0: // from when the last member left
		return g.stateSinceMs, true
	}
	// A living group's offset expires if the group no longer reads the topic.
	return commitMs, g.state == stateEmpty || g.state == stateStable && g.protocolType == consumerProtocolType && g.subscribed != nil && !g.subscribesTo(topic)
}
