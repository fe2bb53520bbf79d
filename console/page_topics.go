package console

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"kaas/auth"
	"kaas/meta"
	"kaas/meta/config"
)

type topicRow struct {
	*meta.Topic
	rates
	sizeBytes, offline int64
}

// topicRows are sorted by name, with the internal topics last.
func (c *Console) topicRows(v viewer, s *snapshot) []topicRow {
	image := c.Images.Load()
	topics := only(image.Topics(), func(t *meta.Topic) bool { return v.seesTopic(t.Name) })
	rows := make([]topicRow, 0, len(topics))
	var internal []topicRow
	for _, t := range topics {
		row := topicRow{Topic: t, rates: s.ratesOf(t.Name), sizeBytes: s.sizes[t.Name]}
		for id := range int32(len(t.Partitions)) {
			if image.Leadership(t, id).State == meta.PartitionOffline {
				row.offline++
			}
		}
		if t.Internal {
			internal = append(internal, row)
		} else {
			rows = append(rows, row)
		}
	}
	return append(rows, internal...)
}

func topicColumns() []column[topicRow] {
	return []column[topicRow]{
		textColumn("Topic", func(t topicRow) string { return t.Name }).linked(func(t topicRow) string { return link("topic", "name", t.Name) }),
		countColumn("Partitions", func(t topicRow) int64 { return int64(len(t.Partitions)) }),
		numberColumn("Size", formatBytes, func(t topicRow) float64 { return float64(t.sizeBytes) }),
		numberColumn("In", formatByteRate, func(t topicRow) float64 { return t.bytesIn }),
		numberColumn("Out", formatByteRate, func(t topicRow) float64 { return t.bytesOut }),
		numberColumn("Records/s", formatShort, func(t topicRow) float64 { return t.recordsIn }),
		countColumn("Offline", func(t topicRow) int64 { return t.offline }).toned(func(t topicRow) string { return toneIf(t.offline > 0, "bad") }),
	}
}

func (c *Console) topics(p *page) error {
	p.section("Topics", "topics")
	s := c.snapshot()
	p.noticeFailures(s.replies)
	rows := matching(c.topicRows(p.viewer, s), p.Query, func(t topicRow) string { return t.Name })
	p.Tables = []*table{pagedTable("topics", "", p.Query, rows, topicColumns()...).ifEmpty(p.noMatchOr(p.noneOr("No topics yet.")))}
	return nil
}

type partitionRow struct {
	Partition
	meta.Leadership
}

// findTopic returns nil if it has refused the page.
func (c *Console) findTopic(p *page, op auth.Operation, name string) *meta.Topic {
	if p.denies(op, auth.ResourceTopic, name) {
		return nil
	}
	topic := c.Images.Load().Topic(name)
	if topic == nil {
		p.status = http.StatusNotFound
		p.notice("There is no topic of this name.")
	}
	return topic
}

func (c *Console) topic(p *page) error {
	name, image := p.Query.Get("name"), c.Images.Load()
	p.Title, p.Section = name, "Topics"
	topic := c.findTopic(p, auth.OperationDescribe, name)
	if topic == nil {
		return nil
	}
	if p.OffersLogin || p.may(auth.OperationRead, auth.ResourceTopic, name) {
		p.Actions = []fact{{Title: "Browse messages", Link: link("messages", "name", name)}}
	}
	p.offerProduce(name)
	p.Actions = append(p.Actions, fact{Title: "Writers and readers", Link: link("clients", "topic", name)})
	partitions := make([]partitionRow, len(topic.Partitions))
	for id := range int32(len(partitions)) {
		partitions[id] = partitionRow{Partition{ID: id, Start: -1, End: -1, Totals: Totals{SizeBytes: -1}}, image.Leadership(topic, id)}
	}
	var groups []groupRow
	var sizeBytes, offsets int64
	for _, r := range p.noticeFailures(c.askAll(question{Kind: "topic", Name: name})) {
		groups = append(groups, r.Groups...)
		for _, served := range r.Partitions {
			if served.ID >= 0 && int(served.ID) < len(partitions) { // another broker may know of more already
				partitions[served.ID].Partition = served
				sizeBytes, offsets = sizeBytes+served.SizeBytes, offsets+served.End-served.Start
			}
		}
	}
	p.Facts = []fact{
		{Title: "Partitions", Value: formatCount(int64(len(partitions)))}, {Title: "Size", Value: formatBytes(float64(sizeBytes))},
		{Title: "Offsets retained", Value: formatCount(offsets)}, {Title: "Topic id", Value: topic.ID.String(), Tone: "id"},
	}
	p.Tables = []*table{
		pagedTable("partitions", "Partitions", p.Query, partitions, partitionColumns()...),
		pagedTable("groups", "Groups", p.Query, byLag(p.visibleGroups(groups)), groupColumns()...).ifEmpty(p.noneOr("No group reads this topic.")),
		c.configTable(p, topic),
	}
	if subjects := c.subjectsOfTopic(p, name); subjects != nil {
		p.Tables = slices.Insert(p.Tables, 0, subjects)
	}
	history := c.snapshot().history
	p.plotThroughput(history, func(at *point) rates { return at.ratesOf(name) })
	p.plot("Records per second", history, 1000, formatShort, series{"in", func(at *point) float64 { return at.ratesOf(name).recordsIn }})
	return nil
}

func partitionColumns() []column[partitionRow] {
	leader := countColumn("Leader", func(p partitionRow) int64 { return int64(p.Leader) })
	leader.tone = func(p partitionRow) string { return toneIf(p.State == meta.PartitionOffline, "bad") }
	leader.text = func(p partitionRow) string {
		return cmp.Or(toneIf(p.State == meta.PartitionOffline, "offline"), strconv.Itoa(int(p.Leader)))
	}
	return []column[partitionRow]{
		countColumn("Partition", func(p partitionRow) int64 { return int64(p.ID) }),
		leader,
		countColumn("Leader epoch", func(p partitionRow) int64 { return int64(p.Epoch) }),
		countColumn("Log start offset", func(p partitionRow) int64 { return p.Start }),
		countColumn("High watermark", func(p partitionRow) int64 { return p.End }),
		numberColumn("Size", formatBytes, func(p partitionRow) float64 { return known(float64(p.SizeBytes)) }),
	}
}

// configTable has the topic's own settings first.
func (c *Console) configTable(p *page, topic *meta.Topic) *table {
	if !p.seesTopicConfig(topic.Name) {
		return &table{ID: "configs", Title: "Configuration", Empty: "This needs DescribeConfigs on the topic."}
	}
	entries := slices.DeleteFunc(c.Config.DescribeTopic(topic.Config), func(e config.Entry) bool { return e.Key.Internal })
	slices.SortStableFunc(entries, func(a, b config.Entry) int { return cmp.Compare(a.Source, b.Source) })
	source := func(e config.Entry) string {
		return cmp.Or(map[config.Source]string{config.SourceTopic: "topic", config.SourceDefault: "default"}[e.Source], "broker")
	}
	return pagedTable("configs", "Configuration", p.Query, entries,
		textColumn("Key", func(e config.Entry) string { return e.Key.Name }),
		textColumn("Value", func(e config.Entry) string { return e.Value }),
		textColumn("Source", source).toned(func(e config.Entry) string { return toneIf(e.Source == config.SourceTopic, "good") }))
}
