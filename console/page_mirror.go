package console

import (
	"cmp"
	"slices"
	"strings"

	"kaas/auth"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/mirror/report"
)

// mirrorSection is in the navigation bar only while the cluster mirrors.
var mirrorSection = fact{Title: "Mirroring", Link: "mirror"}

// consoleMirrorNotices is the number of problems, and of warnings, that the page lists.
const consoleMirrorNotices = 20

// mirrors reports whether there is a source, or a topic that the caller sees and that waits for one.
func (c *Console) mirrors(v viewer) bool {
	return c.Config.MirrorSourceConfig != "" || slices.ContainsFunc(c.Images.Load().Topics(), func(t *meta.Topic) bool {
		return t.Config[config.MirrorStateKey] == config.MirrorFollowing && v.seesTopic(t.Name)
	})
}

// mirrorStatus has only the topics that the caller sees.
func (v viewer) mirrorStatus(image *meta.Image, replies []reply) *report.Status {
	var reports []*report.Report
	reported := map[string]bool{}
	for _, r := range replies {
		if r.Summary == nil {
			continue
		}
		part := cmp.Or(r.Summary.Mirror, &report.Report{Broker: r.node})
		reports = append(reports, part)
		for i := range part.Partitions {
			reported[part.Partitions[i].Topic] = true
		}
	}
	layouts := map[string]report.Layout{}
	for _, t := range image.Topics() {
		state := t.Config[config.MirrorStateKey]
		if state == "" && !reported[t.Name] || !v.seesTopic(t.Name) {
			continue
		}
		layout := report.Layout{Following: state == config.MirrorFollowing, Promoted: state == config.MirrorPromoted}
		for id := range int32(len(t.Partitions)) {
			leader := int32(-1)
			if l := image.Leadership(t, id); l.State != meta.PartitionOffline {
				leader = l.Leader
			}
			layout.Leaders = append(layout.Leaders, leader)
		}
		layouts[t.Name] = layout
	}
	return report.Merge(reports, layouts)
}

// seesMirrorSource guards the source's address and the texts that name its topics and groups.
func (v viewer) seesMirrorSource() bool {
	return v.seesCluster() && v.may(auth.OperationDescribeConfigs, auth.ResourceCluster, auth.ClusterName)
}

// mirrorLag is the lag of all topics, in a tone that says whether something needs action.
func mirrorLag(status *report.Status) fact {
	lag := int64(0)
	for _, t := range status.Topics {
		if t.Lag < 0 {
			lag = -1
			break
		}
		lag += t.Lag
	}
	healthy := len(status.Problems) == 0 && len(status.PartitionProblems()) == 0
	return fact{Title: "Mirror lag", Value: formatCount(lag), Tone: cmp.Or(toneIf(healthy, "good"), "bad")}
}

// showMirror adds the lag to the first page.
func (c *Console) showMirror(p *page, replies []reply) {
	if !p.mirrors {
		return
	}
	lag := mirrorLag(p.mirrorStatus(c.Images.Load(), replies))
	lag.Link = mirrorSection.Link
	p.Facts = append(p.Facts, lag)
	if lag.Tone == "bad" {
		p.notice("Mirroring has a problem; its page has the cause.")
	}
}

func (c *Console) mirror(p *page) error {
	p.section(mirrorSection.Title, mirrorSection.Link)
	p.showMirrorStatus(p.mirrorStatus(c.Images.Load(), p.noticeFailures(c.snapshot().replies)))
	return nil
}

func (p *page) showMirrorStatus(status *report.Status) {
	p.Facts = []fact{mirrorLag(status), {Title: "Mirrored topics", Value: formatCount(int64(len(status.Topics)))}}
	problems := slices.Concat(status.Problems, status.PartitionProblems())
	if p.seesMirrorSource() {
		p.showMirrorSource(status)
		p.noticeFirst("", problems)
		if status.Sync != nil {
			p.noticeFirst("Warning: ", status.Sync.Warnings)
		}
	} else if len(problems) > 0 {
		p.notice("Mirroring has a problem. The cause needs Describe and DescribeConfigs on the cluster.")
	}
	topics := matching(status.Topics, p.Query, func(t report.Topic) string { return t.Name + " " + string(t.State) })
	p.Tables = []*table{
		pagedTable("mirror", "Topics", p.Query, topics, mirrorTopicColumns()...).ifEmpty(p.noMatchOr(p.noneOr("No topic is mirrored."))),
	}
	var partitions []report.Partition
	for _, t := range topics {
		partitions = append(partitions, t.Partitions...)
	}
	if len(partitions) > 0 {
		p.Tables = append(p.Tables, pagedTable("partitions", "Partitions", p.Query, partitions, mirrorPartitionColumns()...))
	}
}

func (p *page) showMirrorSource(status *report.Status) {
	groups, ageMs := int64(-1), int64(-1)
	if status.Sync != nil {
		groups, ageMs = int64(status.Sync.Groups), status.Sync.GroupsAgeMs
	}
	p.Facts = append(p.Facts,
		fact{Title: "Groups", Value: formatCount(groups)},
		fact{Title: "Age of the group offsets", Value: formatSeconds(knownSeconds(ageMs))},
		fact{Title: "Source", Value: cmp.Or(strings.Join(status.Sources, " and "), "none"), Tone: "id"})
}

func (p *page) noticeFirst(prefix string, texts []string) {
	for _, text := range texts[:min(len(texts), consoleMirrorNotices)] {
		p.notice("%s%s", prefix, text)
	}
	if more := len(texts) - consoleMirrorNotices; more > 0 {
		p.notice("%skaas mirror status lists %d more.", prefix, more)
	}
}

func knownSeconds(ms int64) float64 { return known(float64(ms) / 1000) }

func mirrorTone(state report.State) string {
	switch state {
	case report.Following:
		return "good"
	case report.Promoted:
		return "muted"
	case report.Waiting, report.Promoting:
		return "warn"
	}
	return "bad"
}

func mirrorTopicColumns() []column[report.Topic] {
	type row = report.Topic
	return []column[row]{
		textColumn("Topic", func(t row) string { return t.Name }).linked(func(t row) string { return link("topic", "name", t.Name) }),
		textColumn("State", func(t row) string { return string(t.State) }).toned(func(t row) string { return mirrorTone(t.State) }),
		countColumn("Partitions", func(t row) int64 { return int64(len(t.Partitions)) }),
		countColumn("Lag", func(t row) int64 { return t.Lag }),
		numberColumn("Behind", formatSeconds, func(t row) float64 { return knownSeconds(t.BehindMs) }),
		numberColumn("Last contact", formatSeconds, func(t row) float64 { return knownSeconds(t.ContactAgeMs) }),
		countColumn("Skipped", func(t row) int64 { return t.SkippedOffsets }),
		countColumn("Left behind", func(t row) int64 { return t.LeftBehind }).toned(func(t row) string { return toneIf(t.LeftBehind > 0, "bad") }),
	}
}

func mirrorPartitionColumns() []column[report.Partition] {
	type row = report.Partition
	return []column[row]{
		textColumn("Topic", func(p row) string { return p.Topic }),
		countColumn("Partition", func(p row) int64 { return int64(p.Index) }),
		textColumn("State", func(p row) string { return string(p.State) }).toned(func(p row) string { return mirrorTone(p.State) }),
		countColumn("High watermark", func(p row) int64 { return p.End }),
		countColumn("At the source", func(p row) int64 { return p.SourceEnd }),
		countColumn("Lag", func(p row) int64 { return p.Lag() }),
		numberColumn("Behind", formatSeconds, func(p row) float64 { return knownSeconds(p.BehindMs) }),
		countColumn("Open transactions", func(p row) int64 { return int64(p.OpenTransactions) }),
	}
}
