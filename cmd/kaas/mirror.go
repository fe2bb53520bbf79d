package main

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
	"kaas/kube/filestore"
)

func mirrorCommand() *cobra.Command {
	cmd := commandGroup("mirror", "Watch and promote topics that are mirrored from another cluster",
		"  kaas mirror status\n  kaas mirror promote --all")
	f := addClientFlags(cmd)
	cmd.AddCommand(mirrorStatusCommand(f), mirrorPromoteCommand(f), mirrorUsersCommand(f))
	return cmd
}

func mirrorStatusCommand(f *clientFlags) *cobra.Command {
	var byPartition bool
	cmd := &cobra.Command{
		Use:   "status [TOPIC...]",
		Short: "Show the state and lag of mirrored topics, and what needs action",
		Long: `Show the source, the age of the copied group offsets, and the state and lag of each
mirrored topic. Named topics are shown by partition.

The exit status is 1 if there is a problem. Lag and warnings are none.
It needs DescribeConfigs on the cluster and on the topics.`,
		Example: "  kaas mirror status\n  kaas mirror status orders -o json",
		Args: func(_ *cobra.Command, topics []string) error {
			if slices.Contains(topics, "") {
				return errors.New("the topic name is empty")
			}
			return nil
		},
		ValidArgsFunction: f.complete((*cli.Session).TopicNames),
		RunE: f.admin(func(ctx context.Context, s *cli.Session, topics []string) error {
			return s.MirrorStatus(ctx, topics, byPartition)
		}),
	}
	cmd.Flags().BoolVar(&byPartition, "partitions", false, "show each partition")
	return cmd
}

func mirrorPromoteCommand(f *clientFlags) *cobra.Command {
	var all, force bool
	cmd := &cobra.Command{
		Use:   "promote {TOPIC... | --all}",
		Short: "End the mirroring of topics for good, and make them writable",
		Long: `End the mirroring of topics for good, and make them writable. Stop or move the source's
producers first.

The command waits until every partition has all of the source's records and no open
transaction, the source has not been written to for 5 s, and the group offsets have been
copied once more. If that takes longer than --timeout, it names the obstacle and changes
nothing. It can be repeated.

--force does not wait and needs no source. It loses the lag, and can tear a transaction
across partitions and group offsets. The known lag and the aborted transactions are listed.

It needs DescribeConfigs on the cluster, and AlterConfigs on the topics.`,
		Example: "  kaas mirror promote orders payments\n  kaas mirror promote --all --timeout 5m\n  kaas mirror promote --all --force",
		Args: func(_ *cobra.Command, topics []string) error {
			if all == (len(topics) > 0) || slices.Contains(topics, "") {
				return errors.New("give either the names of topics or --all")
			}
			return nil
		},
		ValidArgsFunction: f.complete((*cli.Session).TopicNames),
		RunE: func(cmd *cobra.Command, topics []string) error {
			return cli.Run(cmd.Context(), f.options(cmd), func(ctx context.Context, s *cli.Session) error {
				return s.PromoteMirror(ctx, topics, force)
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "promote every mirrored topic")
	cmd.Flags().BoolVar(&force, "force", false, "promote what has been copied so far, and lose the rest")
	return cmd
}

func mirrorUsersCommand(f *clientFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "users",
		Short: "Print the users, ACLs and quotas of the source as manifests",
		Long: `Print the users, ACLs and quotas of a cluster as KafkaUsers and KafkaQuotas. Unlike for the
other mirror commands, --bootstrap and --command-config name the source. Nothing is changed.

Passwords cannot be fetched, so set them with kaas users set. What kaas cannot express is
named on stderr. If leaving it out could widen access, the command fails and prints nothing.

It needs Describe and DescribeConfigs on the cluster.`,
		Example: "  kaas mirror users --command-config source.properties > users.yaml\n  kaas validate users.yaml",
		Args:    cobra.NoArgs,
		RunE: f.admin(func(ctx context.Context, s *cli.Session, _ []string) error {
			return s.MirrorUsers(ctx, filestore.EncodeDocument)
		}),
	}
}
