package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/cluster/trash"
)

// Every broker reaches the whole trash, so these pages ask only their own. They ask, because a volume may hang.

// readTrash reads the assignment log to its end first: `kaas trash list` does, and may have shown the id.
func (c *Console) readTrash(ctx context.Context) ([]trash.Row, error) {
	if c.Assignment != nil {
		if _, err := c.Assignment.Refresh(ctx); err != nil {
			return nil, err
		}
	}
	if c.Trash == nil {
		return nil, nil
	}
	return c.Trash.List()
}

func (c *Console) listTrash(p *page) (_ []trash.Row, complete bool) {
	r := c.ask(c.node(c.Config.NodeID), question{Kind: "trash"})
	if r.err != nil {
		p.notice("The list is incomplete: %v.", p.cause(r.err))
	}
	return only(r.trash, func(row trash.Row) bool { return p.seesTopic(row.Name) }), r.err == nil
}

func (c *Console) trash(p *page) error {
	p.section("Trash", "trash")
	rows, _ := c.listTrash(p)
	rows = matching(rows, p.Query, func(r trash.Row) string { return r.Name + " " + r.ID.String() })
	columns := []column[trash.Row]{
		textColumn("Topic", func(r trash.Row) string { return r.Name }),
		textColumn("Topic id", func(r trash.Row) string { return r.ID.String() }),
		countColumn("Partitions", func(r trash.Row) int64 { return int64(r.Partitions) }),
		numberColumn("Size", formatBytes, func(r trash.Row) float64 { return float64(r.SizeBytes) }),
		textColumn("Removed", func(r trash.Row) string { return formatTime(r.RemovedAt) }),
		textColumn("Expires", c.expiry),
		textColumn("Pending", func(r trash.Row) string { return strings.TrimPrefix(string(r.Pending), ".") }),
	}
	if p.offersChanges {
		columns = slices.Insert(columns, 1, textColumn("Action", func(trash.Row) string { return "Restore" }).
			linked(func(r trash.Row) string { return link("restore", "id", r.ID.String()) }))
	}
	p.Tables = []*table{pagedTable("trash", "", p.Query, rows, columns...).ifEmpty(p.noMatchOr(p.noneOr("The trash is empty. It keeps topics whose manifest was removed.")))}
	return nil
}

func (c *Console) expiry(r trash.Row) string {
	if at, ok := r.Expiry(c.Config.TopicTrashRetentionMs); ok {
		return formatTime(at)
	}
	return "never"
}

func (c *Console) restore(p *page) error {
	p.Title, p.Section, p.Actions = "Restore a topic", "Trash", []fact{{Title: "Back to the trash", Link: "trash"}}
	if c.refusesChange(p) {
		return nil
	}
	rows, complete := c.listTrash(p)
	at := slices.IndexFunc(rows, func(r trash.Row) bool { return r.ID.String() == p.Query.Get("id") })
	if at < 0 && !complete {
		return p.refuse(http.StatusServiceUnavailable, "Nothing was restored. Try again, or run kaas trash restore.")
	}
	if at < 0 {
		return p.refuse(http.StatusNotFound, "No topic that you may see is in the trash with this id.")
	}
	row := rows[at]
	if !p.may(auth.OperationCreate, auth.ResourceCluster, auth.ClusterName) && p.denies(auth.OperationCreate, auth.ResourceTopic, row.Name) {
		return nil
	}
	p.Facts = []fact{
		{Title: "Topic", Value: row.Name}, {Title: "Partitions", Value: formatCount(int64(row.Partitions))},
		{Title: "Size", Value: formatBytes(float64(row.SizeBytes))}, {Title: "Committed offsets", Value: formatCount(int64(row.Offsets))},
	}
	p.Confirm = newForm(link("restore", "id", row.ID.String()), "Restore with its records and offsets", nil).changing()
	if p.Posted == nil {
		return nil
	}
	r := c.ask(c.node(c.Config.NodeID), question{Kind: "restore", Caller: p.Caller, trash: &row})
	if c.conclude(p, "RestoreTopic", map[string]any{"topic": row.Name, "topicId": row.ID.String()}, r) {
		p.redirect = cmp.Or(toneIf(r.Outcome.Pending || c.Images.Load().Topic(row.Name) == nil, "trash"), link("topic", "name", row.Name))
	}
	return nil
}

// runRestore never displaces a topic that has the name.
func (c *Console) runRestore(ctx context.Context, q question) (*outcome, error) {
	client := q.Caller.session()
	if err := c.Admin.CheckCreationPolicy(&client, *q.trash.Manifest, q.trash.Partitions); err != nil {
		return &outcome{Code: kerr.PolicyViolation.Code, Message: strings.TrimPrefix(err.Error(), kerr.PolicyViolation.Message+": ")}, nil
	}
	answered, err := c.Trash.Apply(ctx, q.trash.Item, trash.Restore)
	if answered && err != nil {
		return &outcome{Code: kerr.InvalidRequest.Code, Message: strings.Replace(err.Error(), "add --replace", "run kaas trash restore --replace", 1)}, nil
	}
	return &outcome{Pending: !answered}, err
}
