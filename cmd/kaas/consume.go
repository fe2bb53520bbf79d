package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
)

const consumeHelp = `Print the value of each record on a line, starting at the end of the topics. A null value
is an empty line. Control characters are escaped on a terminal, and unchanged elsewhere.
-o json prints one object per record; bytes that are not UTF-8 are in keyBase64 and valueBase64.

Records that the partitions already have are merged by time, except in a group. Internal
topics are decoded, and so are Avro, Protobuf and JSON Schema with the broker's own registry
or the one that schema.registry.url names. In a topic with a subject, such as TOPIC-value,
a record that does not fit is reported on stderr, or in the field invalid of -o json.

--grep, --contains, --key, --header, --filter and --invalid print only the records that meet
all of them. A filter is a CEL expression over key, value, headers, topic, partition, offset
and timestamp.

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
		Use: "consume TOPIC...", Short: "Print or search the records of topics", Long: consumeHelp,
		Example: `  kaas consume orders --from-beginning --exit
  kaas consume orders --offset -10 --print partition,offset,key,value
  kaas consume orders --from-time 15m --read-committed -o json
  kaas consume orders payments --from-beginning --exit --grep 'order-4[0-9]+'
  kaas consume --topic-pattern 'orders.*' --from-time 1h --filter 'value.amount > 100'
  kaas consume orders --from-beginning --exit --invalid -o json
  kaas consume orders --group billing --count 100
  kaas consume jobs --share-group workers
  kaas consume images --partition 0 --offset 7 --count 1 --raw > logo.png`,
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("topic-pattern") && !slices.Contains(args, "") {
				return nil
			}
			return someNames("topic")(cmd, args)
		},
	}
	f := addClientFlags(cmd)
	cmd.ValidArgsFunction = f.complete((*cli.Session).TopicNames)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if c.Topics, c.Offset = args, ifSet(cmd, "offset", offset); fromBeginning {
			c.Offset = new(int64(0))
		}
		c.ReadCommittedGiven = cmd.Flags().Changed("read-committed")
		if c.Time, err = timeFlag(cmd, "from-time"); err != nil {
			return err
		}
		if cmd.Flags().Changed("count") && c.Count < 1 || cmd.Flags().Changed("max-scanned") && c.MaxScanned < 1 {
			return errors.New("--count and --max-scanned must be at least 1")
		}
		if cmd.Flags().Changed("group") && c.Group == "" {
			return errors.New("--group is empty; give it a name or leave it out")
		}
		if err := cmp.Or(refuseEmpty(cmd, "topic-pattern", "grep", "contains", "key", "header", "filter"), checkShareGroup(cmd, c.ShareGroup), c.Check()); err != nil {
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
	flags.StringSliceVar(&c.Print, "print", []string{"value"}, "the `fields` of a line, from timestamp, topic, partition, offset, headers, key and value")
	flags.StringVar(&c.Separator, "separator", "\t", "the `text` between fields")
	flags.BoolVar(&c.Raw, "raw", false, "print the stored bytes: add no newline, escape and decode nothing")
	addSearchFlags(cmd, &c)
	cmd.MarkFlagsMutuallyExclusive("from-beginning", "offset", "from-time")
	cmd.MarkFlagsMutuallyExclusive("group", "partition")
	cmd.MarkFlagsMutuallyExclusive("share-group", "group")
	cmd.MarkFlagsMutuallyExclusive("share-group", "partition")
	completeFlag(cmd, "group", f.complete((*cli.Session).GroupNames))
	completeFlag(cmd, "share-group", f.complete((*cli.Session).GroupNames))
	return cmd
}

func onceCondition(value *string) onceFlag {
	return onceFlag{value, "use | in an expression, or && in --filter"}
}

func addSearchFlags(cmd *cobra.Command, c *cli.Consume) {
	flags := cmd.Flags()
	flags.Var(onceCondition(&c.TopicPattern), "topic-pattern", "also read the topics whose whole name matches this regular `expression`, except internal ones")
	flags.VarP(onceCondition(&c.Search.Regexp), "grep", "", "find this regular `expression` in the key, the value or a header")
	flags.VarP(onceCondition(&c.Search.Text), "contains", "", "find this `text` in the key, the value or a header")
	flags.BoolVarP(&c.Search.IgnoreCase, "ignore-case", "i", false, "--grep and --contains ignore case")
	flags.VarP(onceCondition(&c.Search.Key), "key", "k", "find the records with exactly this `key`")
	flags.VarP(onceCondition(&c.Search.Header), "header", "H", "find the records with this header, as `name` or name=value")
	flags.VarP(onceCondition(&c.Search.Filter), "filter", "", "find the records for which this CEL `expression` is true")
	flags.BoolVar(&c.Search.Invalid, "invalid", false, "find the records that do not fit the subjects of their topic")
	flags.Int64Var(&c.MaxScanned, "max-scanned", 0, "exit after reading this `number` of records, found or not")
	flags.BoolVar(&c.NoDecode, "no-decode", false, "print and search the stored bytes")
	flags.BoolVar(&c.Unordered, "unordered", false, "print records as they arrive, instead of merging partitions by time")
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
