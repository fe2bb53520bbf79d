package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"kaas/meta"
)

// consoleResourcesAge is how long the first page reuses its count of resources that are not Ready.
const consoleResourcesAge = 30 * time.Second

func (c *Console) overview(p *page) error {
	p.section("Overview", "topics")
	s := c.snapshot()
	var ready, partitions, offline, size int64
	for _, r := range p.noticeFailures(s.replies) {
		if r.Summary != nil && r.Summary.NotReady == "" {
			ready++
		} else if r.Summary != nil {
			p.notice("Broker %d is not ready: %s", r.node, p.cause(r.Summary.NotReady))
		}
	}
	topics, groups := c.topicRows(p.viewer, s), p.visibleGroups(s.groups)
	for _, t := range topics {
		if offline, size = offline+t.offline, size+t.sizeBytes; !t.Internal {
			partitions += int64(len(t.Partitions))
		}
	}
	if offline > 0 {
		p.notice("Partitions without a leader: %s.", formatCount(offline))
	}
	topics = slices.DeleteFunc(topics, func(t topicRow) bool { return t.Internal })
	problems := c.resourceProblems(p.viewer, consoleResourcesAge)
	notReady := formatCount(int64(len(problems.rows)))
	if len(problems.rows) == 0 && problems.err != nil {
		notReady = unknown
	}
	p.Facts = []fact{
		{"Brokers ready", fmt.Sprintf("%d of %d", ready, len(s.replies)), "brokers", cmp.Or(toneIf(int(ready) < len(s.replies), "bad"), "good")},
		{"Topics", formatCount(int64(len(topics))), "topics", ""},
		{"Partitions", formatCount(partitions), "", toneIf(offline > 0, "bad")},
		{"Size", formatBytes(float64(size)), "", ""},
		{"Groups", formatCount(int64(len(groups))), "groups", ""},
		{"Resources not Ready", notReady, "resources", toneIf(notReady != "0", "warn")},
	}
	p.showBackup(s.replies)
	c.showMirror(p, s.replies)
	p.noticeVolumeLimits(s.volumes)
	slices.SortStableFunc(topics, func(a, b topicRow) int { return cmp.Compare(b.sizeBytes, a.sizeBytes) })
	p.Pair = []*table{
		shortTable("topics", "Largest topics", topics, topicColumns()[:5]...).ifEmpty(p.noneOr("No topics yet. Create one with: kaas topics create NAME")),
		shortTable("groups", "Groups with the most lag", byLag(groups), groupColumns()[:5]...).ifEmpty(p.noneOr("No groups yet.")),
	}
	p.plotThroughput(s.history, p.visibleRates)
	if p.seesCluster() {
		p.plot("Produce latency", s.history, 1000, formatSeconds,
			series{"p50", func(at *point) float64 { return at.p50 }}, series{"p99", func(at *point) float64 { return at.p99 }})
	}
	return nil
}

type brokerRow struct {
	meta.BrokerInfo
	summary
	rates
	health, detail string
	sizeBytes      int64
}

func (c *Console) brokers(p *page) error {
	p.section("Brokers", "")
	s, image := c.snapshot(), c.Images.Load()
	var rows []brokerRow
	for _, r := range p.noticeFailures(s.replies) {
		row := brokerRow{BrokerInfo: meta.BrokerInfo{ID: r.node}, summary: summary{Partitions: -1}, rates: unknownRates(), health: "No answer", sizeBytes: -1}
		if at := slices.IndexFunc(image.Brokers, func(b meta.BrokerInfo) bool { return b.ID == r.node }); at >= 0 {
			row.BrokerInfo = image.Brokers[at]
		}
		if r.Summary != nil {
			row.summary, row.health, row.sizeBytes = *r.Summary, "Ready", 0
			row.count(p.viewer)
		}
		if row.NotReady != "" {
			row.health = "Not ready"
			p.notice("Broker %d is not ready: %s", r.node, p.cause(row.NotReady))
		}
		if measured, ok := s.byNode[r.node]; ok {
			row.rates = p.sumRates(measured)
		}
		if image.Clustered && image.ControllerID == r.node {
			row.detail = " (controller)"
		}
		rows = append(rows, row)
	}
	columns := []column[brokerRow]{
		textColumn("Broker", func(b brokerRow) string { return fmt.Sprint(b.ID, b.detail) }),
		textColumn("Health", func(b brokerRow) string { return b.health }).toned(func(b brokerRow) string { return cmp.Or(toneIf(b.health == "Ready", "good"), "bad") }),
		textColumn("Advertised listeners", brokerRow.listeners),
		textColumn("Rack", func(b brokerRow) string { return b.Rack }),
		textColumn("Version", func(b brokerRow) string { return b.Version }),
		numberColumn("Uptime", formatSeconds, brokerRow.uptimeSeconds),
		countColumn("Partitions", func(b brokerRow) int64 { return b.Partitions }),
		numberColumn("Size", formatBytes, func(b brokerRow) float64 { return known(float64(b.sizeBytes)) }),
		numberColumn("In", formatByteRate, func(b brokerRow) float64 { return b.bytesIn }),
		numberColumn("Out", formatByteRate, func(b brokerRow) float64 { return b.bytesOut }),
	}
	if !p.seesCluster() {
		columns = columns[:2]
		p.notice("Details of the brokers need Describe on the cluster.")
	}
	p.Tables = []*table{pagedTable("brokers", "", p.Query, rows, columns...)}
	p.showVolumes(s.volumes)
	p.showShares(s.replies)
	return nil
}

// count sums the size and the partitions of the topics that the caller sees.
func (b *brokerRow) count(v viewer) {
	for topic, totals := range b.Topics {
		if v.seesTopic(topic) {
			b.sizeBytes += totals.SizeBytes
		} else if partitions, known := b.TopicPartitions[topic]; known {
			b.Partitions -= partitions
		} else {
			b.Partitions = -1
		}
	}
}

func (b brokerRow) uptimeSeconds() float64 {
	if b.Started.IsZero() {
		return known(-1)
	}
	return max(time.Since(b.Started).Truncate(time.Second).Seconds(), 0)
}

func (b brokerRow) listeners() string {
	var listeners []string
	for _, name := range slices.Sorted(maps.Keys(b.Endpoints)) {
		if e := b.Endpoints[name]; e.Host != "" {
			name += "://" + net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
		}
		listeners = append(listeners, name)
	}
	return strings.Join(listeners, ", ")
}

func (c *Console) denials(p *page) error {
	p.section("Denials", "denials")
	var rows []denial
	for _, r := range p.noticeFailures(c.askAll(question{Kind: "denials"})) {
		for _, d := range only(r.Denials, p.seesDenial) {
			d.Broker = r.node
			rows = append(rows, d)
		}
	}
	slices.SortStableFunc(rows, func(a, b denial) int { return b.Last.Compare(a.Last) })
	rows = matching(rows, p.Query, func(d denial) string { return d.Principal + " " + d.Host + " " + d.Pattern() })
	empty := p.noneOr("No denials since the brokers started.")
	if !c.Config.EnforcesACLs() {
		empty = "Nothing is denied, because authorizer.class.name is not set."
	}
	p.Tables = []*table{pagedTable("denials", "", p.Query, rows,
		textColumn("Last time", func(d denial) string { return formatTime(d.Last) }),
		textColumn("Principal", func(d denial) string { return d.Principal }),
		textColumn("Host", func(d denial) string { return d.Host }),
		textColumn("Operation", func(d denial) string { return d.Operation.String() }),
		textColumn("Resource", denial.Pattern),
		textColumn("Request", func(d denial) string { return d.Request }),
		countColumn("Broker", func(d denial) int64 { return int64(d.Broker) }),
		countColumn("Times", func(d denial) int64 { return d.Count })).ifEmpty(p.noMatchOr(empty))}
	return nil
}

func (p *page) noMatchOr(text string) string {
	if p.Query.Get("q") != "" {
		return "Nothing matches the filter."
	}
	return text
}

// noneOr returns the text for an empty table, which may be untrue if the caller does not see every row.
func (p *page) noneOr(text string) string {
	if !p.SeesAll {
		return "None that you may see."
	}
	return text
}

type problem struct {
	kind, name, reason, message string
	// topic is the Kafka name of a KafkaTopic.
	topic string
}

type resourceProblems struct {
	rows []problem
	err  error
}

func (c *Console) resources(p *page) error {
	p.section("Resources", "resources")
	problems, empty := c.resourceProblems(p.viewer, time.Second), p.noneOr("All resources are Ready.")
	if problems.err != nil {
		p.notice("The list is incomplete: %v.", p.cause(problems.err))
		empty = "None of the resources that could be listed has a problem."
	}
	rows := matching(problems.rows, p.Query, func(r problem) string { return r.kind + " " + r.name + " " + r.reason })
	p.Tables = []*table{pagedTable("resources", "Not Ready", p.Query, rows,
		textColumn("Kind", func(r problem) string { return r.kind }),
		textColumn("Name", func(r problem) string { return r.name }),
		textColumn("Reason", func(r problem) string { return r.reason }).toned(func(problem) string { return "warn" }),
		textColumn("Message", func(r problem) string { return r.message })).ifEmpty(p.noMatchOr(empty))}
	return nil
}

func (c *Console) resourceProblems(v viewer, maxAge time.Duration) resourceProblems {
	ctx, cancel := context.WithTimeout(c.ctx, consoleAnswerTimeout)
	defer cancel()
	problems, err := c.problems.get(ctx, maxAge, c.listProblems)
	return resourceProblems{only(problems.rows, v.seesProblem), cmp.Or(err, problems.err)}
}

func (c *Console) listProblems() (found resourceProblems) {
	ctx, cancel := context.WithTimeout(c.ctx, consoleWorkTimeout)
	defer cancel()
	for _, path := range c.Resources.UnreadablePaths() {
		// The parser's message may quote a password.
		found.rows = append(found.rows, problem{"File", path, "Unreadable", "The broker's log has the cause.", ""})
	}
	for _, kind := range meta.AllKinds() {
		objects, _, err := c.Resources.List(ctx, kind)
		if err != nil {
			found.err = cmp.Or(found.err, fmt.Errorf("%s: %w", kind, err))
		}
		for _, object := range objects {
			var topic string
			if t, ok := object.(*meta.KafkaTopic); ok {
				topic = t.ClaimedName()
			}
			if ready := meta.ReadyCondition(object); ready == nil {
				found.rows = append(found.rows, problem{string(kind), object.Meta().Name, "Pending", "It has not been reconciled yet.", topic})
			} else if ready.Status != "True" {
				found.rows = append(found.rows, problem{string(kind), object.Meta().Name, ready.Reason, ready.Message, topic})
			}
		}
	}
	return found
}
