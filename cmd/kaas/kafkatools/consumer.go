package kafkatools

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"kaas/cmd/kaas/cli"
	"kaas/console/records"
	"kaas/internal/clock"
)

var consumerSyntax = syntax{
	switches: "from-beginning",
	texts:    "topic include group offset isolation-level",
	numbers:  "partition max-messages timeout-ms",
	lists:    "formatter-property command-property",
	aliases: map[string]string{
		"consumer.config":   "command-config",
		"consumer-property": "command-property",
		"formatter":         "formatter class", // not supported, and not short for formatter-property
		"property":          "formatter-property",
		"whitelist":         "include",
	},
}

var formatterDefaults = properties{
	"print.timestamp":   "false",
	"print.partition":   "false",
	"print.offset":      "false",
	"print.headers":     "false",
	"print.key":         "false",
	"print.value":       "true",
	"key.separator":     "\t",
	"line.separator":    "\n",
	"headers.separator": ",",
	"null.literal":      "null",
}

// consumerPatience stands for no limit: without --timeout-ms, Kafka's consumer never gives up.
const consumerPatience = 24 * time.Hour

func runConsumer(ctx context.Context, c *call) error {
	formatter, err := c.properties("formatter-property", formatterDefaults)
	if err != nil {
		return err
	}
	options, err := c.consumeOptions()
	if err != nil {
		return err
	}
	processed := 0
	options.Format = func(line []byte, r *records.Record, logAppendTime bool) []byte {
		processed++
		return append(line, formatRecord(formatter, r, logAppendTime)...)
	}
	patience := cmp.Or(options.IdleTimeout, consumerPatience)
	c.timeout = max(patience, 5*time.Second) // it also bounds each request
	return c.connect(ctx, func(ctx context.Context) error {
		defer func() { fmt.Fprintf(c.Err, "Processed a total of %d messages\n", processed) }()
		if c.has("max-messages") && options.Count == 0 {
			return nil
		}
		waiting, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		for _, topic := range options.Topics {
			err := c.session.AwaitTopic(waiting, topic)
			if waiting.Err() != nil {
				return nil // as after any wait without a record
			}
			if err != nil {
				return err
			}
		}
		c.session.Out = c.Out
		return c.session.Consume(ctx, options)
	})
}

func (c *call) consumeOptions() (cli.Consume, error) {
	options := cli.Consume{
		Topics:       c.values["topic"],
		TopicPattern: topicPattern(c.value("include")),
		Group:        c.value("group"),
		Count:        int64(c.numbers["max-messages"]),
		NoDecode:     true,
		Unordered:    true,

		JoinsGroupOfFile: true,
	}
	if timeoutMs := c.numbers["timeout-ms"]; c.has("timeout-ms") && timeoutMs >= 0 {
		// Only a negative one means no limit to Kafka's consumer.
		options.IdleTimeout = clock.FromMillis(max(timeoutMs, 1))
	}
	_, err := c.oneOf("topic", "include")
	err = cmp.Or(err, c.exclude("partition", "group", "include"), c.exclude("offset", "from-beginning"))
	if c.has("partition") {
		options.Partitions = []int32{c.numbers["partition"]}
	} else if c.has("offset") {
		err = cmp.Or(err, usagef("--offset needs --partition"))
	}
	if level := c.value("isolation-level"); level != "" {
		c.values["command-property"] = append(c.values["command-property"], "isolation.level="+level)
	}
	switch start := strings.ToLower(c.value("offset")); {
	case c.has("from-beginning"), start == "earliest":
		options.Offset = new(int64(0))
	case start != "" && start != "latest":
		offset, parseErr := strconv.ParseInt(start, 10, 64)
		if parseErr != nil || offset < 0 {
			return options, usagef("--offset takes earliest, latest or a number from 0, got %q", start)
		}
		options.Offset = &offset
	}
	return options, err
}

func formatRecord(p properties, r *records.Record, logAppendTime bool) string {
	text := func(data []byte) string {
		if data == nil {
			return p["null.literal"]
		}
		return string(data)
	}
	var fields []string
	if p.isTrue("print.timestamp") {
		clock := "CreateTime:"
		if logAppendTime {
			clock = "LogAppendTime:"
		}
		fields = append(fields, fmt.Sprint(clock, r.TimestampMs))
	}
	if p.isTrue("print.partition") {
		fields = append(fields, fmt.Sprint("Partition:", r.Partition))
	}
	if p.isTrue("print.offset") {
		fields = append(fields, fmt.Sprint("Offset:", r.Offset))
	}
	if p.isTrue("print.headers") {
		var headers []string
		for _, h := range r.Headers {
			headers = append(headers, string(h.Key)+":"+text(h.Value))
		}
		fields = append(fields, cmp.Or(strings.Join(headers, p["headers.separator"]), "NO_HEADERS"))
	}
	if p.isTrue("print.key") {
		fields = append(fields, text(r.Key.Raw))
	}
	if p.isTrue("print.value") {
		fields = append(fields, text(r.Value.Raw))
	}
	if len(fields) == 0 {
		return ""
	}
	return strings.Join(fields, p["key.separator"]) + p["line.separator"]
}
