package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec/batch"
)

// production is one record on its way to the partition's leader.
type production struct {
	Partition  int32
	Key, Value []byte
	Headers    []batch.Header
}

func (c *Console) produce(p *page) error {
	name := p.Query.Get("name")
	p.Title, p.Section, p.Actions = "Produce to "+name, "Topics", []fact{{Title: "Back to the topic", Link: link("topic", "name", name)}}
	if c.refusesChange(p) {
		return nil
	}
	topic := c.findTopic(p, auth.OperationWrite, name)
	if topic == nil {
		return nil
	}
	if topic.Internal {
		return p.refuse(http.StatusConflict, "Only the brokers write to this topic.")
	}
	p.Form = newForm(link("produce", "name", name), "Produce", p.Posted,
		field{Name: "key", Label: "Key", Hint: "none", Wide: true},
		field{Name: "partition", Label: "Partition", Hint: "by key", Size: 8},
		field{Name: "headers", Label: "Headers", Hint: "name=value, one on each line", Kind: linesField, Size: 2},
		field{Name: "value", Label: "Value", Kind: linesField, Size: 8}).changing()
	if p.Posted == nil && p.Query.Has("offset") {
		p.Form.Action = withQuery("produce", p.Query)
	}
	// The second click of a double click may hit the empty form that follows the first.
	if p.Query.Has("offset") && p.Posted != nil && p.Posted.Get("key")+p.Posted.Get("headers")+p.Posted.Get("value") == "" {
		p.notice("The form was empty, so no further message was produced. Choose Produce again for an empty message.")
		p.Posted = nil
	}
	if p.Posted == nil {
		p.showProduced(name, len(topic.Partitions))
		return nil
	}
	record, err := parseProduction(p.Posted, len(topic.Partitions))
	if err != nil {
		return p.refuse(http.StatusBadRequest, "Nothing was produced: %v.", err)
	}
	if refused, err := c.refusesPlain(p, name, record); refused || err != nil {
		return err
	}
	var r reply
	c.askLeaders(topic, []int32{record.Partition}, func([]int32) question {
		return question{Kind: "produce", Name: name, Caller: p.Caller, Production: record}
	}, func(_ []int32, got reply) { r = got })
	change := map[string]any{"topic": name, "partition": record.Partition, "bytes": len(record.Key) + len(record.Value)}
	if r.Outcome != nil && r.Outcome.Code == 0 {
		change["offset"] = r.Outcome.Offset
	}
	lacksKey := record.Key == nil && strings.Contains(c.topicSettings(name)["cleanup.policy"], "compact")
	if r.Outcome != nil && r.Outcome.Code == kerr.InvalidRecord.Code && lacksKey {
		r.Outcome.Message = "The topic is compacted, so a message needs a key."
	}
	if c.conclude(p, "Produce", change, r) {
		p.redirect = link("produce", "name", name, "partition", fmt.Sprint(record.Partition), "offset", fmt.Sprint(r.Outcome.Offset))
	}
	return nil
}

func (p *page) showProduced(topic string, partitions int) {
	partition, err := parsePartition(p.Query.Get("partition"), partitions)
	if offset, offsetErr := strconv.ParseUint(p.Query.Get("offset"), 10, 63); err == nil && offsetErr == nil {
		p.Facts = []fact{{"Produced", fmt.Sprintf("offset %d of partition %d", offset, partition),
			link("messages", "name", topic, "partition", fmt.Sprint(partition), "from", fmt.Sprint(offset)), "good"}}
	}
}

func parseProduction(sent url.Values, partitions int) (r *production, err error) {
	lines := func(name string) string { return strings.ReplaceAll(sent.Get(name), "\r\n", "\n") } // browsers send CRLF
	r = &production{Value: []byte(lines("value"))}
	if key := sent.Get("key"); key != "" {
		r.Key = []byte(key)
	}
	for line := range strings.SplitSeq(lines("headers"), "\n") {
		if strings.TrimSpace(line) == "" {
			continue
		}
		name, value, ok := strings.Cut(line, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("the header %.100q must have the form name=value", line)
		}
		r.Headers = append(r.Headers, batch.Header{Key: []byte(name), Value: []byte(value)})
	}
	switch partition := strings.TrimSpace(sent.Get("partition")); {
	case partition != "":
		r.Partition, err = parsePartition(partition, partitions)
	case r.Key != nil: // where Java's producer puts this key
		r.Partition = int32(kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: r.Key}, partitions))
	default:
		r.Partition = rand.Int32N(int32(partitions))
	}
	return r, err
}

// runProduction runs on the partition's leader.
func (c *Console) runProduction(ctx context.Context, q question) (*outcome, error) {
	record := q.Production
	var builder batch.Builder
	builder.Append(time.Now().UnixMilli(), record.Key, record.Value, record.Headers...)
	records, err := builder.Build(nil)
	if err != nil {
		return nil, err
	}
	response, err := c.requestAs(ctx, q.Caller, &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: int32(consoleAnswerTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{Topic: q.Name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: record.Partition, Records: records}}}}})
	if err != nil {
		return nil, err
	}
	for _, t := range response.(*kmsg.ProduceResponse).Topics {
		if len(t.Partitions) > 0 {
			result := t.Partitions[0]
			message := result.ErrorMessage
			if len(result.ErrorRecords) > 0 { // the message of the batch may only count them
				message = cmp.Or(result.ErrorRecords[0].ErrorMessage, message)
			}
			return &outcome{Code: result.ErrorCode, Message: textOf(message), Offset: result.BaseOffset}, nil
		}
	}
	return nil, errors.New("the response names no partition")
}

func textOf(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}
