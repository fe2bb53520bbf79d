package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/auth"
	"kaas/broker/lag"
	"kaas/broker/lag/lagrule"
)

func groupColumns() []column[groupRow] {
	return []column[groupRow]{
		textColumn("Group", func(g groupRow) string { return formatName(g.ID) }).linked(func(g groupRow) string { return link("group", "name", g.ID) }),
		textColumn("State", func(g groupRow) string { return g.State }).toned(func(g groupRow) string { return stateTone(g.State) }),
		countColumn("Members", func(g groupRow) int64 { return g.Members }),
		countColumn("Lag", func(g groupRow) int64 { return g.Lag }),
		numberColumn("Time lag", formatSeconds, func(g groupRow) float64 { return known(g.LagSeconds) }),
		textColumn("Protocol", func(g groupRow) string { return g.Protocol }),
	}
}

func stateTone(state string) string {
	switch state {
	case "Stable":
		return "good"
	case "Empty":
		return "muted"
	}
	return "warn"
}

func (c *Console) groupList(p *page) error {
	p.section("Groups", "groups")
	s := c.snapshot()
	p.noticeFailures(s.replies)
	rows := matching(p.visibleGroups(s.groups), p.Query, func(g groupRow) string { return g.ID })
	p.Tables = []*table{pagedTable("groups", "", p.Query, rows, groupColumns()...).ifEmpty(p.noMatchOr(p.noneOr("No groups yet.")))}
	return nil
}

func (c *Console) group(p *page) error {
	id := p.Query.Get("name")
	p.Title, p.Section = id, "Groups"
	if p.denies(auth.OperationDescribe, auth.ResourceGroup, id) {
		return nil
	}
	found := c.findGroup(p, id, groupPageWait)
	if found == nil {
		return nil
	}
	if p.offersChanges && p.may(auth.OperationRead, auth.ResourceGroup, id) {
		p.Actions = []fact{{Title: "Reset offsets", Link: link("reset", "name", id)}}
	}
	offsets := only(found.Group.Partitions, func(o lag.Partition) bool { return p.seesTopic(o.Topic) })
	if found.Group.Cut {
		p.notice("Some partitions without a committed offset are left out, because this broker's groups have " +
			"too many. kaas groups describe shows all.")
	}
	total := sumLag(*found.Group, offsets)
	p.Facts = []fact{
		{Title: "State", Value: total.State, Tone: stateTone(total.State)}, {Title: "Members", Value: formatCount(int64(len(found.Members)))},
		{Title: "Lag", Value: formatCount(total.Lag)}, {Title: "Time lag", Value: formatSeconds(known(total.LagSeconds))},
		{Title: "Protocol", Value: total.Protocol}, {Title: "Coordinator", Value: fmt.Sprint("broker ", found.node)},
	}
	p.Tables = []*table{
		pagedTable("members", "Members", p.Query, p.visibleMembers(found.Members),
			textColumn("Member", func(m Member) string { return m.ID }),
			textColumn("Instance", func(m Member) string { return textOf(m.InstanceID) }),
			textColumn("Client", func(m Member) string { return m.ClientID }),
			textColumn("Host", func(m Member) string { return strings.TrimPrefix(m.Host, "/") }),
			textColumn("Assignment", func(m Member) string { return formatPartitions(m.Assigned) })).ifEmpty("The group has no members."),
		pagedTable("offsets", "Offsets", p.Query, offsets,
			textColumn("Topic", func(o lag.Partition) string { return o.Topic }).linked(func(o lag.Partition) string { return link("topic", "name", o.Topic) }),
			countColumn("Partition", func(o lag.Partition) int64 { return int64(o.Partition) }),
			committedColumn(),
			countColumn("High watermark", func(o lag.Partition) int64 { return o.HighWatermark }),
			countColumn("Lag", func(o lag.Partition) int64 { return o.Offsets }),
			numberColumn("Time lag", formatSeconds, func(o lag.Partition) float64 { return known(o.Seconds) })).ifEmpty(p.noneOr("The group has committed no offsets.")),
	}
	history := c.snapshot().history
	p.plot("Lag", history, 1000, formatShort, series{"offsets", func(at *point) float64 { return known(float64(p.visibleLag(at.lagOf(id)).Lag)) }})
	p.plot("Time lag", history, 1000, formatSeconds, series{"largest", func(at *point) float64 { return known(p.visibleLag(at.lagOf(id)).LagSeconds) }})
	return nil
}

func committedColumn() column[lag.Partition] {
	c := countColumn("Committed", func(o lag.Partition) int64 { return o.Committed })
	c.text = func(o lag.Partition) string {
		return cmp.Or(toneIf(o.Committed == lagrule.NoOffset, "not yet"), formatCount(o.Committed))
	}
	return c
}

func formatPartitions(byTopic map[string][]int32) string {
	var topics []string
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		topics = append(topics, fmt.Sprint(topic, " ", slices.Sorted(slices.Values(byTopic[topic]))))
	}
	return strings.Join(topics, ", ")
}
