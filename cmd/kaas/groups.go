package main

import (
	"context"
	"errors"
	"math"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
)

func groupsCommand() *cobra.Command {
	cmd := commandGroup("groups", "List, describe, reset and delete groups of any type", "  kaas groups list\n  kaas groups describe billing")
	f := addClientFlags(cmd)
	groups := f.complete((*cli.Session).GroupNames)
	var timeLag bool
	describe := &cobra.Command{
		Use: "describe GROUP...", Short: "Show the members, offsets and lag of groups", Args: someNames("group"), ValidArgsFunction: groups,
		Example: "  kaas groups describe billing\n  kaas groups describe billing -o json | jq '.[0].lag'",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, names []string) error {
			return s.DescribeGroups(ctx, names, timeLag)
		}),
	}
	describe.Flags().BoolVar(&timeLag, "time-lag", false, "add the age of each partition's first unread record; needs permission to read the topics")
	remove := f.askFirst(&cobra.Command{
		Use: "delete GROUP...", Short: "Delete groups that have no members, with their offsets", Args: someNames("group"), ValidArgsFunction: groups,
		Example: "  kaas groups delete billing",
		RunE:    f.admin(func(ctx context.Context, s *cli.Session, names []string) error { return s.DeleteGroups(ctx, names) }),
	}, func(names []string) string { return cli.Named("group", names) + " with all offsets" })
	cmd.AddCommand(&cobra.Command{
		Use: "list", Short: "List groups with their lag", Args: cobra.NoArgs, Example: "  kaas groups list -o json",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, _ []string) error { return s.ListGroups(ctx) }),
	}, describe, remove, groupsResetCommand(f))
	return cmd
}

func groupsResetCommand(f *clientFlags) *cobra.Command {
	var reset cli.Reset
	var all, earliest, latest bool
	var offset, shift int64
	cmd := &cobra.Command{
		Use: "reset GROUP", Short: "Preview or commit new offsets for a group",
		Long: `Show new offsets for a group that has no members, and commit them with --execute.
An offset outside a partition becomes the partition's start or end.`,
		Example: `  kaas groups reset billing --topic orders --to-earliest
  kaas groups reset billing --all-topics --to-time 2h --execute
  kaas groups reset billing --topic orders:0,1 --shift-by -10 --execute`,
		Args: oneName("group"), ValidArgsFunction: f.complete((*cli.Session).GroupNames),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if reset.Time, err = timeFlag(cmd, "to-time"); err != nil {
				return err
			}
			reset.Offset, reset.Shift = ifSet(cmd, "to-offset", offset), ifSet(cmd, "shift-by", shift)
			switch {
			case !all && len(reset.Topics) == 0:
				return errors.New("name the topics with --topic, or use --all-topics")
			case offset < 0:
				return errors.New("--to-offset must not be negative; use --shift-by to go back")
			case earliest:
				reset.Offset = new(int64(0))
			case latest:
				reset.Offset = new(int64(math.MaxInt64))
			case reset.Offset == nil && reset.Shift == nil && reset.Time == nil:
				return errors.New("use one of --to-earliest, --to-latest, --to-offset, --to-time and --shift-by")
			}
			return cli.RunAdmin(cmd.Context(), f.options(cmd), func(ctx context.Context, s *cli.Session) error { return s.ResetGroup(ctx, args[0], reset) })
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVarP(&reset.Topics, "topic", "t", nil, "a `topic`, or some of its partitions as topic:0,1; may be repeated")
	flags.BoolVar(&all, "all-topics", false, "every partition for which the group has an offset")
	flags.BoolVar(&earliest, "to-earliest", false, "to the start")
	flags.BoolVar(&latest, "to-latest", false, "to the end")
	flags.Int64Var(&offset, "to-offset", 0, "to this `offset`")
	flags.String("to-time", "", "to the first record at or after this `time`: "+timeForms)
	flags.Int64Var(&shift, "shift-by", 0, "forward by this `number` of offsets, or back if it is negative")
	flags.BoolVar(&reset.Share, "share", false, "if the group does not exist, create it as a share group")
	flags.BoolVar(&reset.Execute, "execute", false, "commit the new offsets")
	cmd.MarkFlagsMutuallyExclusive("topic", "all-topics")
	cmd.MarkFlagsMutuallyExclusive("to-earliest", "to-latest", "to-offset", "to-time", "shift-by")
	completeFlag(cmd, "topic", f.complete((*cli.Session).TopicNames))
	return cmd
}
