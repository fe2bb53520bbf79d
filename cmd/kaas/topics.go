package main

import (
	"context"

	"github.com/spf13/cobra"

	"kaas/internal/tools/cli"
)

func topicsCommand() *cobra.Command {
	cmd := commandGroup("topics", "List, describe, create, alter and delete topics", "  kaas topics create orders --partitions 3\n  kaas topics list")
	f := addClientFlags(cmd)
	topics := f.complete((*cli.Session).TopicNames)
	var internal, allConfigs bool
	var created, altered cli.TopicSpec

	list := &cobra.Command{
		Use: "list", Short: "List topics", Args: cobra.NoArgs,
		Example: "  kaas topics list\n  kaas topics list -o json | jq -r '.[].name'",
		RunE:    f.admin(func(ctx context.Context, s *cli.Session, _ []string) error { return s.ListTopics(ctx, internal) }),
	}
	list.Flags().BoolVar(&internal, "internal", false, "include internal topics")

	describe := &cobra.Command{
		Use: "describe TOPIC...", Short: "Show the partitions, offsets and configs of topics", Args: someNames("topic"), ValidArgsFunction: topics,
		Example: "  kaas topics describe orders --all-configs",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, names []string) error {
			return s.DescribeTopics(ctx, names, allConfigs)
		}),
	}
	describe.Flags().BoolVar(&allConfigs, "all-configs", false, "include the configs that the topic does not set itself")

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
	cmd.AddCommand(list, describe, create, alter, topicsDeleteCommand(f))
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
