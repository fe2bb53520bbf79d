package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/broker/lag"
	"kaas/meta"
)

// reset moves a group in all partitions of one topic. The preview carries the offsets in its form, so what the
// user confirms is what is committed.
type reset struct {
	Topic   string
	Share   bool
	Offsets []int64 // by partition
}

// offsetQuery asks a leader for an offset in each partition: the one at TimeMs, or the one nearest to Offset.
type offsetQuery struct {
	Partitions []int32
	Offset     int64
	TimeMs     *int64
}

type resetRow struct {
	partition    int32
	current, new int64
}

func (c *Console) resetGroup(p *page) error {
	id := p.Query.Get("name")
	p.Title, p.Section, p.Actions = "Reset the offsets of "+id, "Groups", []fact{{Title: "Back to the group", Link: link("group", "name", id)}}
	if c.refusesChange(p) || p.denies(auth.OperationRead, auth.ResourceGroup, id) {
		return nil
	}
	deadline := time.Now().Add(resetWait)
	found := c.findGroup(p, id, resetWait)
	if found == nil {
		return nil
	}
	topics := []string{}
	for _, o := range found.Group.Partitions {
		if p.may(auth.OperationRead, auth.ResourceTopic, o.Topic) {
			topics = append(topics, o.Topic)
		}
	}
	if len(topics) == 0 {
		return p.refuse(http.StatusConflict, "The group has no offsets in a topic that you may read.")
	}
	if p.Posted.Has(previewField) {
		p.redirect = link("reset", "name", id, "topic", p.Posted.Get("topic"), "to", p.Posted.Get("to"))
		return nil
	}
	p.refuseEditedPreview("topic", "to")
	p.Form = newForm("reset", "Preview", p.Query, field{Name: "name", Kind: hiddenField},
		field{Name: "topic", Label: "Topic", Options: slices.Compact(topics)},
		field{Name: "to", Label: "To", Hint: "earliest, latest, an offset, 2h or 2026-01-31 12:00", Wide: true})
	if len(found.Members) > 0 {
		return p.refuse(http.StatusConflict, "The group has members. Stop its consumers before you reset it.")
	}
	if !p.Query.Has("topic") && p.Posted == nil {
		return nil
	}
	topic := c.findTopic(p, auth.OperationRead, p.Query.Get("topic"))
	if topic == nil {
		return nil
	}
	if p.Posted == nil {
		return c.previewReset(p, found.Group, topic)
	}
	offsets, err := parseCursor(p.Posted.Get("offsets"), len(topic.Partitions), unset)
	if err != nil || slices.Contains(offsets, unset) || p.Posted.Get("id") != topic.ID.String() {
		return p.refuse(http.StatusConflict, "Nothing was changed, because the topic has changed since the preview. Preview again.")
	}
	q := question{Kind: "reset", Name: id, Caller: p.Caller, Reset: &reset{topic.Name, found.Group.Protocol == "share", offsets}}
	r := c.askCoordinator(found.node, q, time.Until(deadline))
	if c.conclude(p, "ResetOffsets", map[string]any{"group": id, "topic": topic.Name, "offsets": offsets}, r) {
		p.redirect = link("group", "name", id)
	}
	return nil
}

// refuseEditedPreview turns a change into a new preview if one of these fields was edited after the last one.
func (p *page) refuseEditedPreview(fields ...string) {
	edited := false
	for _, name := range fields {
		if p.Posted.Has(name) && p.Posted.Get(name) != p.Query.Get(name) {
			p.Query.Set(name, p.Posted.Get(name))
			edited = true
		}
	}
	if edited {
		p.Posted, p.status = nil, http.StatusConflict
		p.notice("Nothing was changed, because the fields were edited after the preview. Check the new preview.")
	}
}

func (c *Console) previewReset(p *page, group *lag.Group, topic *meta.Topic) (err error) {
	var q offsetQuery
	to := strings.TrimSpace(p.Query.Get("to"))
	switch strings.ToLower(to) {
	case "earliest":
	case "latest":
		q.Offset = math.MaxInt64
	default:
		if q.Offset, q.TimeMs, err = parsePosition(to); err != nil {
			return p.refuse(http.StatusBadRequest, "Cannot preview: %v; earliest and latest work too.", err)
		}
		if to = fmt.Sprintf("offset %d, or the nearest one", q.Offset); q.TimeMs != nil {
			to = formatTime(time.UnixMilli(*q.TimeMs))
		}
	}
	rows, partitions := make([]resetRow, len(topic.Partitions)), make([]int32, len(topic.Partitions))
	for id := range int32(len(rows)) {
		rows[id], partitions[id] = resetRow{id, lag.Unknown, unset}, id
	}
	for _, o := range group.Partitions {
		if o.Topic == topic.Name && int(o.Partition) < len(rows) {
			rows[o.Partition].current = o.Committed
		}
	}
	c.askLeaders(topic, partitions, func(led []int32) question {
		return question{Kind: "offsets", Name: topic.Name, Offsets: &offsetQuery{led, q.Offset, q.TimeMs}}
	}, func(led []int32, r reply) {
		if r.err != nil || len(r.Offsets) != len(led) {
			err = cmp.Or(r.err, errNotServed)
			return
		}
		for i, id := range led {
			rows[id].new = r.Offsets[i]
		}
	})
	if err != nil {
		return p.refuse(http.StatusServiceUnavailable, "Cannot preview: %v.", p.cause(err))
	}
	p.Form.Action = link("reset", "name", group.ID, "topic", topic.Name, "to", p.Query.Get("to"))
	p.Form.Fields = append(p.Form.Fields,
		field{Name: "id", Kind: hiddenField, Value: topic.ID.String()},
		field{Name: "offsets", Kind: hiddenField, Value: cursorOf(rows, func(r resetRow) int64 { return r.new })})
	p.Form.changing().Previews = true
	p.Confirm = &form{Button: "Reset the offsets", Confirms: true}
	p.Tables = []*table{pagedTable("preview", "Preview of a reset to "+to, p.Query, rows,
		countColumn("Partition", func(r resetRow) int64 { return int64(r.partition) }),
		countColumn("Committed", func(r resetRow) int64 { return r.current }),
		countColumn("New offset", func(r resetRow) int64 { return r.new }),
		textColumn("Effect", resetRow.effect))}
	return nil
}

func (r resetRow) effect() string {
	switch {
	case r.current < 0:
		return "the first commit"
	case r.new < r.current:
		return "goes back by " + formatCount(r.current-r.new)
	case r.new > r.current:
		return "skips " + formatCount(r.new-r.current)
	}
	return "none"
}

// findOffsets runs on the partitions' leader.
func (c *Console) findOffsets(ctx context.Context, topic string, q *offsetQuery) (offsets []int64, err error) {
	for _, id := range q.Partitions {
		log, offset := c.Store.Get(topic, id), q.Offset
		if log == nil {
			return nil, errNotServed
		}
		if q.TimeMs != nil {
			if offset, err = offsetAt(ctx, log, *q.TimeMs); err != nil {
				return nil, err
			}
		}
		offsets = append(offsets, min(max(offset, log.LogStartOffset()), log.HighWatermark()))
	}
	return offsets, nil
}

// runReset runs on the group's coordinator, which refuses it if a member has joined meanwhile.
func (c *Console) runReset(ctx context.Context, q question) (*outcome, error) {
	defer c.lags.forget()
	response, err := c.requestAs(ctx, q.Caller, q.Reset.request(q.Name))
	if err != nil {
		return nil, err
	}
	var o outcome
	switch r := response.(type) {
	case *kmsg.OffsetCommitResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				o.Code = cmp.Or(o.Code, p.ErrorCode)
			}
		}
	case *kmsg.AlterShareGroupOffsetsResponse:
		o.Code, o.Message = r.ErrorCode, textOf(r.ErrorMessage)
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				o.Code = cmp.Or(o.Code, p.ErrorCode)
			}
		}
	}
	if errors.Is(kerr.ErrorForCode(o.Code), kerr.UnknownMemberID) {
		o.Message = "A consumer has joined the group."
	}
	return &o, nil
}

func (r *reset) request(group string) kmsg.Request {
	commit, alter := kmsg.OffsetCommitRequestTopic{Topic: r.Topic}, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: r.Topic}
	for id, offset := range r.Offsets {
		commit.Partitions = append(commit.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: int32(id), Offset: offset, LeaderEpoch: -1})
		alter.Partitions = append(alter.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: int32(id), StartOffset: offset})
	}
	if r.Share {
		return &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{alter}}
	}
	return &kmsg.OffsetCommitRequest{Version: 9, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{commit}}
}
