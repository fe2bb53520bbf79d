package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"kaas/internal/tools/cli"
)

const timeForms = "RFC 3339, a local date and time, seconds or milliseconds since 1970, or an age such as 90m or 7d"

// stream runs produce or consume. The first signal asks it to finish, and a second ends the process.
func (f *clientFlags) stream(cmd *cobra.Command, command func(context.Context, *cli.Session) error) error {
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	signal.Ignore(syscall.SIGPIPE) // a consumer must still leave its group
	return cli.Run(ctx, f.options(cmd), command)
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

Text may be UTF-16, and have CRLF and byte order marks; records get UTF-8 without them.
--input binary-lines splits at LF and changes nothing else. --input raw sends all of the
input as one record, unchanged. --input json reads the lines that kaas consume -o json
prints, and takes their keys, values and headers.`,
		Example: `  echo hello | kaas produce orders
  echo 'alice:42' | kaas produce orders --key-separator : --header source=shell
  kaas produce images --input raw --key logo < logo.png
  echo '{"key":"alice","value":null}' | kaas produce orders --input json`,
		Args: oneName("topic"),
	}
	f := addClientFlags(cmd)
	cmd.ValidArgsFunction = f.complete((*cli.Session).TopicNames)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		p.Topic, p.Key, p.Partition = args[0], ifSet(cmd, "key", key), ifSet(cmd, "partition", partition)
		p.CompressionGiven = cmd.Flags().Changed("compression")
		if err := p.Check(); err != nil {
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
	cmd.MarkFlagsMutuallyExclusive("key", "key-separator")
	completeFlag(cmd, "input", oneOf("lines", "binary-lines", "json", "raw"))
	completeFlag(cmd, "compression", oneOf("none", "gzip", "snappy", "lz4", "zstd"))
	return cmd
}

const consumeHelp = `Print the value of each record on a line, starting at the end of the topic. A null value
is an empty line. Control characters are escaped on a terminal, and unchanged elsewhere.
-o json prints one object per record; bytes that are not UTF-8 are in keyBase64 and valueBase64.

With --group, reading starts at the group's offsets, and printed records are committed.
--from-beginning, --offset and --from-time then apply to partitions without an offset, or
with one beyond the end.

With --share-group, members share the records of each partition. Printed records are accepted,
and --exit waits until the group has finished those that the topic had at the start.

SIGINT and a closed pipe end the command with status 0. After SIGINT, the status is 1 if
--exit or --count was not reached.`

func consumeCommand() *cobra.Command {
	var c cli.Consume
	var fromBeginning bool
	var offset int64
	cmd := &cobra.Command{
		Use: "consume TOPIC", Short: "Print the records of a topic", Long: consumeHelp,
		Example: `  kaas consume orders --from-beginning --exit
  kaas consume orders --offset -10 --print partition,offset,key,value
  kaas consume orders --from-time 15m --read-committed -o json
  kaas consume orders --group billing --count 100
  kaas consume jobs --share-group workers
  kaas consume images --partition 0 --offset 7 --count 1 --raw > logo.png`,
		Args: oneName("topic"),
	}
	f := addClientFlags(cmd)
	cmd.ValidArgsFunction = f.complete((*cli.Session).TopicNames)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if c.Topic, c.Offset = args[0], ifSet(cmd, "offset", offset); fromBeginning {
			c.Offset = new(int64(0))
		}
		c.ReadCommittedGiven = cmd.Flags().Changed("read-committed")
		if c.Time, err = timeFlag(cmd, "from-time"); err != nil {
			return err
		}
		if cmd.Flags().Changed("count") && c.Count < 1 {
			return errors.New("--count must be at least 1")
		}
		if cmd.Flags().Changed("group") && c.Group == "" {
			return errors.New("--group is empty; give it a name or leave it out")
		}
		if err := cmp.Or(checkShareGroup(cmd, c.ShareGroup), c.Check()); err != nil {
			return err
		}
		return f.stream(cmd, func(ctx context.Context, s *cli.Session) error { return s.Consume(ctx, c) })
	}
	flags := cmd.Flags()
	flags.BoolVar(&fromBeginning, "from-beginning", false, "start at the oldest record")
	flags.Int64Var(&offset, "offset", 0, "start at this `offset` in each partition; a negative one counts back from the end")
	flags.String("from-time", "", "start at this `time`: "+timeForms)
	flags.Int32SliceVarP(&c.Partitions, "partition", "p", nil, "read only these `partitions`, separated by commas")
	flags.StringVarP(&c.Group, "group", "g", "", "read as a member of this `group`, and commit offsets")
	flags.StringVar(&c.ShareGroup, "share-group", "", "read as a member of this share `group`, and accept the printed records")
	flags.BoolVar(&c.ReadCommitted, "read-committed", false, "leave out open and aborted transactions")
	flags.BoolVarP(&c.Exit, "exit", "e", false, "exit at the end that the topic had when the command started")
	flags.Int64VarP(&c.Count, "count", "n", 0, "exit after this `number` of records")
	flags.StringSliceVar(&c.Print, "print", []string{"value"}, "the `fields` of a line, from timestamp, partition, offset, headers, key and value")
	flags.StringVar(&c.Separator, "separator", "\t", "the `text` between fields")
	flags.BoolVar(&c.Raw, "raw", false, "add no newline and escape nothing")
	cmd.MarkFlagsMutuallyExclusive("from-beginning", "offset", "from-time")
	cmd.MarkFlagsMutuallyExclusive("group", "partition")
	cmd.MarkFlagsMutuallyExclusive("share-group", "group")
	cmd.MarkFlagsMutuallyExclusive("share-group", "partition")
	completeFlag(cmd, "group", f.complete((*cli.Session).GroupNames))
	completeFlag(cmd, "share-group", f.complete((*cli.Session).GroupNames))
	return cmd
}

// checkShareGroup refuses the flags that a share group decides for all of its members.
func checkShareGroup(cmd *cobra.Command, group string) error {
	switch flags := cmd.Flags(); {
	case !flags.Changed("share-group"):
		return nil
	case group == "":
		return errors.New("--share-group is empty; give it a name or leave it out")
	case flags.Changed("read-committed"):
		return errors.New("--read-committed does not apply to a share group; set the group's share.isolation.level")
	}
	for _, name := range []string{"from-beginning", "offset", "from-time"} {
		if cmd.Flags().Changed(name) {
			return fmt.Errorf("--%s does not apply to a share group; set its start with kaas groups reset --share", name)
		}
	}
	return nil
}
