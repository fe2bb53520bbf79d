package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"kaas/broker/lag"
	"kaas/broker/traffic"
	"kaas/cluster/assignment"
	"kaas/cluster/trash"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/mirror/report"
	"kaas/netio/peer"
)

const (
	// consoleSampleInterval is the time between two points of a plot.
	consoleSampleInterval = 5 * time.Second
	// consoleAnswerTimeout bounds one broker's part of a page. It is below limits.PeerTimeout, which would
	// close the connection that transaction markers use.
	consoleAnswerTimeout = 3 * time.Second
	// consoleWorkTimeout ends the work for an answer early enough to send what there is.
	consoleWorkTimeout = 2 * time.Second
)

var (
	errBusy    = errors.New("the console is busy; try again")
	errTimeout = errors.New("no answer in time")
)

// question and answer travel between brokers as JSON. Fields may be added, but not renamed.
type question struct {
	Kind string
	// Name is that of the topic or the group.
	Name    string
	Scan    *messageQuery `json:",omitempty"`
	Offsets *offsetQuery  `json:",omitempty"`
	// Caller makes the change, or reads the messages.
	Caller     Caller         `json:",omitzero"`
	Production *production    `json:",omitempty"`
	Reset      *reset         `json:",omitempty"`
	Clients    *clientQuery   `json:",omitempty"`
	Producers  *traffic.Query `json:",omitempty"`
	trash      *trash.Row
}

type answer struct {
	Summary      *summary      `json:",omitempty"`
	Partitions   []Partition   `json:",omitempty"`
	Groups       []groupRow    `json:",omitempty"`
	Group        *lag.Group    `json:",omitempty"`
	Members      []Member      `json:",omitempty"`
	Denials      []denial      `json:",omitempty"`
	Scan         *messagePage  `json:",omitempty"`
	Offsets      []int64       `json:",omitempty"`
	Settings     []setting     `json:",omitempty"`
	Transactions []transaction `json:",omitempty"`
	Outcome      *outcome      `json:",omitempty"`
	trash        []trash.Row

	Clients   *clientRows        `json:",omitempty"`
	Producers []traffic.Producer `json:",omitempty"`
	// NotCoordinator says that this broker cannot tell whether the group exists. Older brokers do not send it.
	NotCoordinator bool `json:",omitempty"`
	// Incomplete says which part is missing, and why.
	Incomplete string `json:",omitempty"`
}

type summary struct {
	Version string
	Started time.Time
	// NotReady is the text of /readyz, or empty.
	NotReady   string
	Partitions int64
	Topics     map[string]Totals
	Latency    [latencyBuckets]int64
	// TopicPartitions has the parts of Partitions. Older brokers do not send it.
	TopicPartitions map[string]int64
	Backup          *Backup        `json:",omitempty"`
	Volumes         []volumeLoad   `json:",omitempty"`
	Shares          []budget.Usage `json:",omitempty"`
	Mirror          *report.Report `json:",omitempty"`
}

// groupRow is a group's lag, summed over its partitions. Figures that are not known are -1.
type groupRow struct {
	ID, Protocol, State string
	Members             int64
	lagSum
	// Topics has the parts of the sum. It is nil if they are not known, as from an older broker.
	Topics []topicLag
}

type lagSum struct {
	Lag        int64
	LagSeconds float64
}

type topicLag struct {
	Topic string
	lagSum
}

// reply is one broker's answer. It may be incomplete if err is set.
type reply struct {
	node int32
	answer
	err error
}

// nodes returns the live brokers, sorted by id. This one is always among them.
func (c *Console) nodes() []*assignment.Incarnation {
	var nodes []*assignment.Incarnation
	if c.Assignment != nil {
		nodes = slices.Clone(c.Assignment.Current().Live())
	}
	if !slices.ContainsFunc(nodes, func(n *assignment.Incarnation) bool { return n.NodeID == c.Config.NodeID }) {
		nodes = append(nodes, &assignment.Incarnation{NodeID: c.Config.NodeID})
	}
	slices.SortFunc(nodes, func(a, b *assignment.Incarnation) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return nodes
}

// node returns nil unless the broker is live.
func (c *Console) node(id int32) *assignment.Incarnation {
	for _, n := range c.nodes() {
		if n.NodeID == id {
			return n
		}
	}
	return nil
}

func (c *Console) askAll(q question) []reply {
	nodes := c.nodes()
	replies := make([]reply, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		asking.Go(func() { replies[i] = c.ask(node, q) })
	}
	asking.Wait()
	return replies
}

// ask returns within consoleAnswerTimeout, whatever the broker or its disk does.
func (c *Console) ask(node *assignment.Incarnation, q question) reply {
	done := make(chan reply, 1)
	go func() {
		r := reply{node: node.NodeID}
		r.err = contain.Console.Run(c.Logger, func() (err error) {
			if r.node == c.Config.NodeID {
				r.answer, err = c.answer(q)
			} else {
				r.answer, err = c.askPeer(node.PeerAddress, q)
			}
			return err
		}, "question", q.Kind, "name", q.Name)
		done <- r
	}()
	select {
	case r := <-done:
		return r
	case <-time.After(max(consoleAnswerTimeout, c.ScanTime)):
		return reply{node: node.NodeID, err: errTimeout}
	case <-c.ctx.Done():
		return reply{node: node.NodeID, err: errors.New("the broker is stopping")}
	}
}

func (c *Console) askPeer(address string, q question) (a answer, err error) {
	request, err := json.Marshal(q)
	if err != nil {
		return a, err
	}
	var response []byte
	done := make(chan error, 1)
	c.Peers.Send(address, peer.Console, request, func(body []byte, err error) {
		response = body
		done <- err
	})
	if err := <-done; err != nil {
		return a, err
	}
	err = json.Unmarshal(response, &a)
	return a, err
}

func (c *Console) servePeer(request []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	r := c.ask(&assignment.Incarnation{NodeID: c.Config.NodeID}, q)
	if r.err != nil {
		return nil, r.err
	}
	return json.Marshal(r.answer)
}

// answer gives this broker's part.
func (c *Console) answer(q question) (a answer, err error) {
	select {
	case c.answers <- struct{}{}:
		defer func() { <-c.answers }()
	default:
		return a, errBusy
	}
	ctx, cancel := context.WithTimeout(c.ctx, max(consoleWorkTimeout, c.ScanTime))
	defer cancel()
	switch q.Kind {
	case "summary":
		a.Summary = c.summarize()
		for _, g := range c.groups(ctx, &a) {
			a.Groups = append(a.Groups, sumLag(g, g.Partitions))
		}
	case "topic":
		a.Partitions = slices.DeleteFunc(c.Broker.Partitions(), func(p Partition) bool { return p.Topic != q.Name })
		for _, g := range c.groups(ctx, &a) {
			if read := slices.DeleteFunc(slices.Clone(g.Partitions), func(p lag.Partition) bool { return p.Topic != q.Name }); len(read) > 0 {
				a.Groups = append(a.Groups, sumLag(g, read))
			}
		}
	case "group":
		return c.describeGroup(ctx, q.Name)
	case "denials":
		a.Denials = c.Denials.list()
	case "settings":
		a.Settings = c.settings()
	case "transactions":
		c.listTransactions(ctx, &a)
	case "trash":
		a.trash, err = c.readTrash(ctx)
	default:
		return c.answerWithArguments(ctx, q)
	}
	return a, err
}

func (c *Console) answerWithArguments(ctx context.Context, q question) (a answer, err error) {
	switch {
	case q.Scan != nil:
		a.Scan, err = c.readMessages(ctx, q.Caller, q.Name, *q.Scan)
	case q.Offsets != nil:
		a.Offsets, err = c.findOffsets(ctx, q.Name, q.Offsets)
	case q.Production != nil:
		a.Outcome, err = c.runProduction(ctx, q)
	case q.Reset != nil:
		a.Outcome, err = c.runReset(ctx, q)
	case q.Clients != nil:
		err = c.listClients(ctx, q.Clients, &a)
	case q.Producers != nil:
		a.Producers, err = c.listProducers(ctx, *q.Producers)
	case q.trash != nil:
		a.Outcome, err = c.runRestore(ctx, q)
	default:
		err = fmt.Errorf("the question %q is unknown; the brokers are of different releases", q.Kind)
	}
	return a, err
}

// groups computes the lag about once for each sample, however many pages are open.
func (c *Console) groups(ctx context.Context, a *answer) []lag.Group {
	groups, err := c.lags.get(ctx, consoleSampleInterval-time.Second, c.Broker.ConsumerLag)
	if err != nil {
		a.Incomplete = "its groups are missing: " + err.Error()
	}
	return groups
}

func (c *Console) summarize() *summary {
	c.ProduceLatency.wanted.Store(true)
	c.latencyTimer.Reset(4 * consoleSampleInterval)
	s := &summary{Version: c.Version, Started: c.started, Topics: map[string]Totals{}, TopicPartitions: map[string]int64{}, Latency: c.ProduceLatency.read()}
	if ready, reasons := c.Health.State(); !ready {
		s.NotReady = reasons
	}
	s.Volumes = c.volumeLoads()
	if c.Shares != nil {
		s.Shares = c.Shares()
	}
	if c.Backup != nil {
		s.Backup = c.Backup()
	}
	if c.Mirror != nil {
		if r := c.Mirror(); !r.Empty() {
			s.Mirror = r
		}
	}
	for _, p := range c.Broker.Partitions() {
		t := s.Topics[p.Topic]
		s.Topics[p.Topic] = Totals{t.SizeBytes + p.SizeBytes, t.BytesIn + p.BytesIn, t.BytesOut + p.BytesOut, t.RecordsIn + p.RecordsIn}
		s.Partitions++
		s.TopicPartitions[p.Topic]++
	}
	return s
}

// sumLag needs the partitions sorted by topic.
func sumLag(g lag.Group, partitions []lag.Partition) groupRow {
	row := groupRow{ID: g.ID, Protocol: g.Protocol, State: g.State, Members: int64(g.Members), Topics: []topicLag{}}
	for i, p := range partitions {
		if i == 0 || p.Topic != partitions[i-1].Topic {
			row.Topics = append(row.Topics, topicLag{Topic: p.Topic})
		}
		part, topic := lagSum{p.Offsets, p.Seconds}, &row.Topics[len(row.Topics)-1]
		row.lagSum, topic.lagSum = row.plus(part), topic.plus(part)
	}
	if g.Cut {
		row.lagSum, row.Topics = lagSum{lag.Unknown, lag.Unknown}, nil
	}
	return row
}

// plus gives no total if a part of it is not known, because that would look like progress.
func (s lagSum) plus(part lagSum) lagSum {
	sum := lagSum{s.Lag + part.Lag, max(s.LagSeconds, part.LagSeconds)}
	if s.Lag < 0 || part.Lag < 0 {
		sum.Lag = -1
	}
	if s.LagSeconds < 0 || part.LagSeconds < 0 {
		sum.LagSeconds = -1
	}
	return sum
}
