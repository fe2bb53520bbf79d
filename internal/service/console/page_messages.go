package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"kaas/auth"
	"kaas/internal/base/limits"
	"kaas/internal/cluster/assignment"
	"kaas/meta"
)

// browser is the form and the result of the messages page.
type browser struct {
	Topic, From, Format      string
	Partition, LastPartition int32
	Page                     *messagePage
	Links                    []fact
}

func (c *Console) messages(p *page) error {
	name, image := p.Query.Get("name"), c.Images.Load()
	p.Title, p.Section, p.Action = name, "Topics", &fact{Title: "Back to the topic", Link: link("topic", "name", name)}
	if !c.Config.HTTPConsoleMessagesEnable {
		return p.refuse(http.StatusForbidden, "Not available: %v.", errMessagesOff)
	}
	if p.denies(auth.OperationRead, auth.ResourceTopic, name) {
		return nil
	}
	topic := image.Topic(name)
	if topic == nil {
		return p.refuse(http.StatusNotFound, "There is no topic of this name.")
	}
	b := &browser{Topic: name, From: strings.TrimSpace(p.Query.Get("from")), Format: p.Query.Get("format"), LastPartition: int32(len(topic.Partitions)) - 1}
	p.Browser = b
	q, err := b.parse(cmp.Or(p.Query.Get("partition"), "0"))
	if err != nil {
		return p.refuse(http.StatusBadRequest, "Cannot show messages: %v.", err)
	}
	leadership, nodes := image.Leadership(topic, q.Partition), c.nodes()
	at := slices.IndexFunc(nodes, func(n *assignment.Incarnation) bool { return n.NodeID == leadership.Leader })
	if at < 0 || leadership.State == meta.PartitionOffline {
		return p.refuse(http.StatusServiceUnavailable, "Partition %d has no leader.", q.Partition)
	}
	r := c.ask(nodes[at], question{Kind: "messages", Name: name, Messages: q})
	if r.err != nil || r.Messages == nil {
		return p.refuse(http.StatusServiceUnavailable, "Broker %d cannot read the partition: %v.", r.node, p.cause(r.err))
	}
	b.Page = r.Messages
	add := func(title string, offset int64) {
		b.Links = append(b.Links, fact{Title: title, Link: withQuery("", p.Query, "from", strconv.FormatInt(offset, 10))})
	}
	if b.Page.From > b.Page.Start {
		add("Oldest", b.Page.Start)
		add("Older", max(b.Page.From-limits.ConsoleRows, b.Page.Start))
	}
	if b.Page.Next < b.Page.End {
		add("Newer", b.Page.Next)
	}
	b.Links = append(b.Links, fact{Title: "Newest", Link: withQuery("", p.Query, "from", "")})
	return nil
}

func (b *browser) parse(partition string) (q messageQuery, err error) {
	id, err := strconv.ParseInt(partition, 10, 32)
	if err != nil || id < 0 || id > int64(b.LastPartition) {
		return q, fmt.Errorf("the partition must be a number from 0 to %d", b.LastPartition)
	}
	q.Partition, b.Partition = int32(id), int32(id)
	if b.From == "" {
		return q, nil
	}
	if offset, err := strconv.ParseInt(b.From, 10, 64); err == nil && offset >= 0 {
		q.Offset = &offset
		return q, nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.Parse(layout, strings.Replace(b.From, " ", "T", 1)); err == nil {
			q.TimeMs = new(max(t.UnixMilli(), 0))
			return q, nil
		}
	}
	return q, fmt.Errorf("%q is neither an offset nor a time such as 2026-01-31 12:00:00", b.From)
}
