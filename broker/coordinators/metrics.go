package coordinators

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"kaas/coord"
	"kaas/coord/group"
	"kaas/coord/txn"
	"kaas/obs"
)

const (
	// coordCensusMs is how long a count of all groups and transactions serves the metrics, and coordCensusWaitMs how
	// long a scrape waits for shards that load or are busy.
	coordCensusMs     = 1_000
	coordCensusWaitMs = 250
)

// counters are what the metrics show without asking a shard.
type counters struct {
	groups        group.Counters
	transactions  txn.Counters
	loadedRecords atomic.Int64
}

// groupStates are the states of each group type that have a series.
var groupStates = map[string][]string{
	"classic":  {"Empty", "PreparingRebalance", "CompletingRebalance", "Stable"},
	"consumer": {"Empty", "Assigning", "Reconciling", "Stable"},
	"share":    {"Empty", "Stable"},
	"streams":  {"Empty", "NotReady", "Assigning", "Reconciling", "Stable"},
}

// census is what all shards hold, asked for at most once in coordCensusMs:
// a scrape reads a dozen series.
type census struct {
	coordinators *Coordinators

	mu sync.Mutex
	// +checklocks:mu
	groups group.Census // mu
	// +checklocks:mu
	transactions map[string]int64 // mu
	// +checklocks:mu
	taken time.Time // mu
}

// look returns the newest census, made now when it is too old. Shards that do not
// answer in time (they load, or wait for the disk) are left out.
func (c *census) look() (group.Census, map[string]int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); now.Sub(c.taken) > coordCensusMs*time.Millisecond {
		var groups group.Census
		transactions := map[string]int64{}
		deadline := time.NewTimer(coordCensusWaitMs * time.Millisecond)
		defer deadline.Stop()
		askShards(c.coordinators.groups, (*group.Machine).Count, deadline.C, func(one group.Census) {
			for groupType := range groupStates {
				states, members := groups.OfType(groupType)
				moreStates, moreMembers := one.OfType(groupType)
				addStates(states, moreStates)
				*members += *moreMembers
			}
			groups.Offsets += one.Offsets
		})
		askShards(c.coordinators.transactions, (*txn.Machine).Count, deadline.C, func(one map[string]int64) { addStates(transactions, one) })
		c.groups, c.transactions = groups, transactions
		c.taken = time.Now()
	}
	return c.groups, c.transactions
}

func addStates(sum, one map[string]int64) {
	for state, n := range one {
		sum[state] += n
	}
}

// askShards adds up what the shards answer before the deadline.
func askShards[M coord.Machine, A any](runtime coordinator[M], ask func(M) A, deadline <-chan time.Time, add func(A)) {
	shards := runtime.Shards()
	answers := make(chan func(), len(shards)) // nobody waits who answers late
	for _, shard := range shards {
		runtime.Submit(shard, coord.Event[M]{
			Run:     func(m M, _ *coord.Turn) { answer := ask(m); answers <- func() { add(answer) } },
			Refused: func(error) { answers <- func() {} },
		})
	}
	applyAnswers(answers, len(shards), deadline)
}

// applyAnswers runs up to n functions as they arrive before the deadline.
func applyAnswers(answers <-chan func(), n int, deadline <-chan time.Time) {
	for range n {
		select {
		case answer := <-answers:
			answer()
		case <-deadline:
			return
		}
	}
}

// Metrics registers the coordinators' series.
func (c *Coordinators) Metrics(r *obs.Registry) {
	for _, k := range c.kinds {
		k.loads.Store(r.Histogram(fmt.Sprintf("kaas_coordinator_load_seconds{coordinator=%q}", k.name)))
		r.Gauge(fmt.Sprintf("kaas_coordinator_shards{coordinator=%q}", k.name), func() float64 { return float64(len(k.runtime.Shards())) })
	}
	for name, value := range map[string]*atomic.Int64{
		"kaas_coordinator_loaded_records_total":              &c.counters.loadedRecords,
		"kaas_share_state_damaged_total":                     &c.shares.damage,
		"kaas_group_offset_commits_total":                    &c.counters.groups.Commits,
		"kaas_group_offset_expirations_total":                &c.counters.groups.Expired,
		`kaas_group_rebalances_total{protocol="classic"}`:    &c.counters.groups.Rebalances,
		`kaas_group_rebalances_total{protocol="consumer"}`:   &c.counters.groups.Plans,
		`kaas_group_rebalances_total{protocol="share"}`:      &c.counters.groups.ShareAssignments,
		`kaas_group_rebalances_total{protocol="streams"}`:    &c.counters.groups.StreamsAssignments,
		`kaas_group_requests_refused_total{limit="groups"}`:  &c.counters.groups.GroupsRefused,
		`kaas_group_requests_refused_total{limit="members"}`: &c.counters.groups.MembersRefused,
		"kaas_group_members_dropped_total":                   &c.counters.groups.MembersDropped,
		`kaas_transactions_ended_total{result="commit"}`:     &c.counters.transactions.Committed,
		`kaas_transactions_ended_total{result="abort"}`:      &c.counters.transactions.Aborted,
		"kaas_transactions_timed_out_total":                  &c.counters.transactions.TimedOut,
	} {
		r.CounterFunc(name, func() float64 { return float64(value.Load()) })
	}
	s := &census{coordinators: c}
	for groupType, states := range groupStates {
		look := func() (map[string]int64, *int64) { g, _ := s.look(); return g.OfType(groupType) }
		for _, state := range states {
			r.Gauge(fmt.Sprintf("kaas_groups{protocol=%q,state=%q}", groupType, state), func() float64 { groups, _ := look(); return float64(groups[state]) })
		}
		r.Gauge(fmt.Sprintf("kaas_group_members{protocol=%q}", groupType), func() float64 { _, members := look(); return float64(*members) })
	}
	r.Gauge("kaas_group_offsets", func() float64 { g, _ := s.look(); return float64(g.Offsets) })
	for state := txn.Empty; state <= txn.CompleteAbort; state++ {
		r.Gauge(fmt.Sprintf("kaas_transactions{state=%q}", state), func() float64 { _, x := s.look(); return float64(x[state.String()]) })
	}
}
