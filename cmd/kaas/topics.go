package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
)

func topicsCommand() *cobra.Command {
	cmd := commandGroup("topics", "List, describe, create, alter, trim, move and delete topics", "  kaas topics create orders --partitions 3\n  kaas topics list")
	f := addClientFlags(cmd)
	topics := f.complete((*cli.Session).TopicNames)
	var internal, allConfigs bool
	var created, altered cli.TopicSpec
	export := f.admin(func(ctx context.Context, s *cli.Session, names []string) error { return s.ExportTopics(ctx, names) })

	list := &cobra.Command{
		Use: "list", Short: "List topics with their sizes", Args: cobra.NoArgs,
		Example: "  kaas topics list\n  kaas topics list -o json | jq -r '.[].name'\n  kaas topics list -o yaml > topics.yaml",
		RunE:    f.admin(func(ctx context.Context, s *cli.Session, _ []string) error { return s.ListTopics(ctx, internal) }),
	}
	list.Flags().BoolVar(&internal, "internal", false, "include internal topics")
	f.withManifests(list, export, "internal")

	describe := &cobra.Command{
		Use: "describe TOPIC...", Short: "Show the partitions, offsets and configs of topics", Args: someNames("topic"), ValidArgsFunction: topics,
		Example: "  kaas topics describe orders --all-configs",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, names []string) error {
			return s.DescribeTopics(ctx, names, allConfigs)
		}),
	}
	describe.Flags().BoolVar(&allConfigs, "all-configs", false, "include the configs that the topic does not set itself")
	f.withManifests(describe, export, "all-configs")

	create := &cobra.Command{
		Use: "create TOPIC...", Short: "Create topics", Args: someNames("topic"), ValidArgsFunction: cobra.NoFileCompletions,
		Example: "  kaas topics create orders --partitions 3 --config retention.ms=86400000",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, names []string) error {
			return s.CreateTopics(ctx, names, created)
		}),
	}
	create.Flags().Int32VarP(&created.Partitions, "partitions", "p", -1, "the `number` of partitions; -1 is the broker's default")
	create.Flags().Int16VarP(&created.Replicas, "replication-factor", "r", -1, "the `number` of replicas; -1 is the broker's default")
	create.Flags().StringArrayVarP(&created.Configs, "config", "c", nil, "a topic config as `key=value`; may be repeated")
	create.Flags().BoolVar(&created.IfNotExists, "if-not-exists", false, "succeed without a change if the topic exists")

	alter := &cobra.Command{
		Use: "alter TOPIC...", Short: "Add partitions to topics or change their configs", Args: someNames("topic"), ValidArgsFunction: topics,
		Example: "  kaas topics alter orders --partitions 6\n  kaas topics alter orders --config cleanup.policy=compact --delete-config retention.ms",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, names []string) error {
			return s.AlterTopics(ctx, names, altered)
		}),
	}
	alter.Flags().Int32VarP(&altered.Partitions, "partitions", "p", -1, "the new total `number` of partitions; -1 keeps it")
	alter.Flags().StringArrayVarP(&altered.Configs, "config", "c", nil, "set a config, as `key=value`; may be repeated")
	alter.Flags().StringArrayVar(&altered.DeleteConfigs, "delete-config", nil, "return a `key` to the broker's default; may be repeated")
	alter.MarkFlagsOneRequired("partitions", "config", "delete-config")
	cmd.AddCommand(list, describe, create, alter, topicsTrimCommand(f), topicsMoveCommand(f), topicsDeleteCommand(f))
	return cmd
}

func topicsDeleteCommand(f *clientFlags) *cobra.Command {
	var deletion cli.TopicDeletion
	cmd := &cobra.Command{
		Use: "delete TOPIC...", Short: "Delete topics and their records, by exact name", Args: someNames("topic"),
		Example: "  kaas topics delete orders payments\n  kaas topics delete orders --dry-run", ValidArgsFunction: f.complete((*cli.Session).TopicNames),
		PreRunE: func(_ *cobra.Command, names []string) error { return deletion.Check(names) },
		RunE: f.admin(func(ctx context.Context, s *cli.Session, names []string) error {
			return s.DeleteTopics(ctx, names, deletion)
		}),
	}
	cmd.Flags().BoolVar(&deletion.IfExists, "if-exists", false, "succeed if the topic does not exist")
	cmd.Flags().BoolVar(&deletion.Internal, "internal", false, "allow internal topics, such as __consumer_offsets")
	cmd.Flags().BoolVar(&deletion.DryRun, "dry-run", false, "only check permissions and the broker's policy; fails on Apache Kafka")
	return f.askFirst(cmd, func(names []string) string {
		if deletion.DryRun {
			return ""
		}
		return cli.Named("topic", names) + " with " + cli.Contents(names)
	})
}

func topicsTrimCommand(f *clientFlags) *cobra.Command {
	var trim cli.Trim
	var offset int64
	cmd := &cobra.Command{
		Use: "trim TOPIC", Short: "Preview or delete a topic's oldest records", Args: oneName("topic"), ValidArgsFunction: f.complete((*cli.Session).TopicNames),
		Long:    "Show where each partition would start, and delete the records before that with --execute.\nThey do not go to the trash.",
		Example: "  kaas topics trim orders --before-time 7d\n  kaas topics trim orders --partition 0 --before-offset 1200 --execute",
		PreRunE: func(cmd *cobra.Command, _ []string) (err error) {
			trim.Offset = ifSet(cmd, "before-offset", offset)
			if trim.Time, err = timeFlag(cmd, "before-time"); err == nil && (offset < 0 || (trim.Offset == nil) == (trim.Time == nil)) {
				return errors.New("give either --before-time, or --before-offset with an offset of 0 or more")
			}
			return err
		},
		RunE: f.admin(func(ctx context.Context, s *cli.Session, args []string) error { return s.TrimTopic(ctx, args[0], trim) }),
	}
	cmd.Flags().Int64Var(&offset, "before-offset", 0, "keep the records from this `offset` on")
	cmd.Flags().String("before-time", "", "keep the records from the first one at or after this `time`: "+timeForms)
	cmd.Flags().Int32SliceVarP(&trim.Partitions, "partition", "p", nil, "only these `partitions`, separated by commas")
	cmd.Flags().BoolVar(&trim.Execute, "execute", false, "delete the records")
	return cmd
}

func topicsMoveCommand(f *clientFlags) *cobra.Command {
	var partitions, brokers []int32
	cmd := &cobra.Command{
		Use: "move TOPIC", Short: "Move partitions to another broker, and wait for that", Args: oneName("topic"), ValidArgsFunction: f.complete((*cli.Session).TopicNames),
		Long:    "Move partitions to another broker, and wait for that. On kaas, they stay pinned there.\nOn Apache Kafka, --to lists as many brokers as a partition has replicas.",
		Example: "  kaas topics move orders --partition 0,1 --to 2",
		PreRunE: func(*cobra.Command, []string) error {
			if len(partitions) == 0 || len(brokers) == 0 {
				return errors.New("name the partitions with --partition, and their broker with --to")
			}
			return nil
		},
		RunE: f.admin(func(ctx context.Context, s *cli.Session, args []string) error {
			return s.MovePartitions(ctx, args[0], partitions, brokers)
		}),
	}
	cmd.Flags().Int32SliceVarP(&partitions, "partition", "p", nil, "the `partitions`, separated by commas")
	cmd.Flags().Int32SliceVar(&brokers, "to", nil, "the `id` of the broker, from kaas cluster")
	return cmd
}
