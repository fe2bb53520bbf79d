package main

import (
	"cmp"
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
)

const timeForms = "RFC 3339, a local date and time, seconds or milliseconds since 1970, or an age such as 90m or 7d"

// stream runs produce or consume. The first signal asks it to finish, and a second ends the process.
func (f *clientFlags) stream(cmd *cobra.Command, command func(context.Context, *cli.Session) error) error {
	ctx, stop := streamContext(cmd.Context())
	defer stop()
	return cli.Run(ctx, f.options(cmd), command)
}

func streamContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	signal.Ignore(syscall.SIGPIPE) // a consumer must still leave its group
	return ctx, stop
}

func produceCommand() *cobra.Command {
	var p cli.Produce
	var key string
	var partition int32
	cmd := &cobra.Command{
		Use: "produce TOPIC", Short: "Send the lines of standard input to a topic",
		Long: `Send each line of standard input as a record, with acks=all and idempotence. The exit
status is 0 only if every record was acknowledged. A missing topic is created if the broker
allows auto-creation.

Text may be UTF-16 with a byte order mark, and have CRLF; records get UTF-8 without either.
--input binary-lines splits at LF and changes nothing else. --input raw sends all of the
input as one record, unchanged. --input json reads the lines that kaas consume -o json
prints, and takes their keys, values and headers.

With --value-schema or --key-schema, that part is JSON, and is encoded as Avro, Protobuf or
JSON Schema with a schema from the broker's own registry, or from the one that
schema.registry.url names. Without that flag, a key or value must already fit the topic's
subject, if it has one such as TOPIC-value. --plain sends it unchecked.`,
		Example: `  echo hello | kaas produce orders
  echo 'alice:42' | kaas produce orders --key-separator : --header source=shell
  kaas produce images --input raw --key logo < logo.png
  echo '{"key":"alice","value":null}' | kaas produce orders --input json
  echo '{"id":7}' | kaas produce orders --value-schema orders-value`,
		Args: oneName("topic"),
	}
	f := addClientFlags(cmd)
	cmd.ValidArgsFunction = f.complete((*cli.Session).TopicNames)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		p.Topic, p.Key, p.Partition = args[0], ifSet(cmd, "key", key), ifSet(cmd, "partition", partition)
		p.CompressionGiven = cmd.Flags().Changed("compression")
		if err := cmp.Or(refuseEmpty(cmd, "key-schema", "value-schema"), p.Check()); err != nil {
			return err
		}
		return f.stream(cmd, func(ctx context.Context, s *cli.Session) error { return s.Produce(ctx, p) })
	}
	flags := cmd.Flags()
	flags.StringVar(&p.Input, "input", "lines", "the `format` of the input: lines, binary-lines, json or raw")
	flags.StringVarP(&key, "key", "k", "", "the `key` of every record that has none")
	flags.StringVarP(&p.KeySeparator, "key-separator", "K", "", "split each line into key and value at the first such `text`")
	flags.StringArrayVarP(&p.Headers, "header", "H", nil, "a header for every record, as `key=value`; may be repeated")
	flags.Int32VarP(&partition, "partition", "p", 0, "send to this `partition`; by default keys are hashed as by Java's producer")
	flags.StringVarP(&p.Compression, "compression", "z", "none", "the `codec`: none, gzip, snappy, lz4 or zstd")
	flags.Int32Var(&p.MaxMessageBytes, "max-message-bytes", 0, "the largest batch in `bytes`; by default the topic's max.message.bytes, if it may be read")
	for part, choice := range map[string]*cli.SchemaChoice{"key": &p.KeySchema, "value": &p.ValueSchema} {
		flags.StringVar(&choice.Name, part+"-schema", "", "encode the "+part+" with this `schema`: a subject, SUBJECT:VERSION or an id")
		flags.StringVar(&choice.MessageType, part+"-type", "", "the Protobuf `message` of the "+part+"; by default the schema's first")
	}
	flags.BoolVar(&p.Plain, "plain", false, "send keys and values without a schema even if the topic has a subject for them")
	cmd.MarkFlagsMutuallyExclusive("key", "key-separator")
	completeFlag(cmd, "input", oneOf("lines", "binary-lines", "json", "raw"))
	completeFlag(cmd, "compression", oneOf("none", "gzip", "snappy", "lz4", "zstd"))
	return cmd
}
