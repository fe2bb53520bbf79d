package kafkatools

import (
	"cmp"
	"context"

	"kaas/cmd/kaas/cli"
)

var producerSyntax = syntax{
	switches: "sync", // the tool always waits for all acknowledgements
	texts:    "topic compression-codec request-required-acks",
	lists:    "reader-property command-property",
	aliases: map[string]string{
		"broker-list":       "bootstrap-server",
		"producer.config":   "command-config",
		"producer-property": "command-property",
		"property":          "reader-property",
	},
}

func runProducer(ctx context.Context, c *call) error {
	reader, err := c.properties("reader-property", properties{"parse.key": "false", "key.separator": "\t"})
	if err = cmp.Or(err, c.require("topic")); err != nil {
		return err
	}
	p := cli.Produce{
		Topic:            c.value("topic"),
		Input:            "lines",
		Compression:      cmp.Or(c.value("compression-codec"), "none"),
		CompressionGiven: c.has("compression-codec"),
		Plain:            true, // Kafka's tool knows no subjects
	}
	if reader.isTrue("parse.key") {
		p.KeySeparator = reader["key.separator"]
		if p.KeySeparator == "" {
			return usagef("parse.key needs a key.separator that is not empty")
		}
	}
	if acks := c.value("request-required-acks"); acks != "" {
		c.values["command-property"] = append(c.values["command-property"], "acks="+acks)
	}
	if err := p.Check(); err != nil {
		return err
	}
	return c.connect(ctx, func(ctx context.Context) error {
		waiting, cancel := context.WithTimeout(ctx, c.timeout)
		defer cancel()
		if err := c.session.AwaitTopic(waiting, p.Topic); err != nil {
			return err
		}
		return c.session.Produce(ctx, p)
	})
}
