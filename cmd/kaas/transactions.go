package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
)

const hangingHelp = `A transaction hangs if it is open in a partition and no coordinator will end it. It stops
read_committed consumers there. Looking for one needs Read on the topics and Describe on all
transactional ids.`

// hangingFlags choose hanging transactions instead of transactional ids.
type hangingFlags struct {
	cli.Hanging
	wanted bool
}

func (h *hangingFlags) addTo(cmd *cobra.Command, f *clientFlags, usage string) {
	cmd.Flags().BoolVar(&h.wanted, "hanging", false, usage)
	cmd.Flags().StringArrayVarP(&h.Topics, "topic", "t", nil, "with --hanging: look only in this `topic`; may be repeated")
	cmd.Flags().DurationVar(&h.OlderThan, "older-than", 15*time.Minute, "with --hanging: the least age of the producer's last record")
	completeFlag(cmd, "topic", f.complete((*cli.Session).TopicNames))
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case !h.wanted && (len(h.Topics) > 0 || cmd.Flags().Changed("older-than")):
			return errors.New("--topic and --older-than need --hanging")
		case !h.wanted && len(h.Producers) > 0:
			return errors.New("--producer-id needs --hanging")
		case h.OlderThan < 0 || slices.Contains(h.Topics, ""):
			return errors.New("--older-than must not be negative, and --topic not empty")
		}
		return nil
	}
}

func transactionsCommand() *cobra.Command {
	cmd := commandGroup("transactions", "List, describe and abort transactions, and find hanging ones", "  kaas transactions list --state Ongoing\n  kaas transactions list --hanging")
	f := addClientFlags(cmd)
	var hanging hangingFlags
	var states []string
	var execute bool
	list := &cobra.Command{
		Use: "list", Short: "List transactional ids, or hanging transactions", Long: "List transactional ids, or hanging transactions.\n\n" + hangingHelp,
		Args: cobra.NoArgs, Example: "  kaas transactions list --hanging --topic orders",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, _ []string) error {
			if hanging.wanted {
				return s.HangingTransactions(ctx, hanging.Hanging, false)
			}
			return s.ListTransactions(ctx, states)
		}),
	}
	list.Flags().StringSliceVar(&states, "state", nil, "only these `states`, such as Ongoing, separated by commas")
	completeFlag(list, "state", oneOf(cli.TransactionStates...))
	hanging.addTo(list, f, "list the hanging transactions instead")
	list.MarkFlagsMutuallyExclusive("state", "hanging")
	abort := &cobra.Command{
		Use: "abort {ID... | --hanging}", Short: "Preview or abort open transactions",
		Long:    "Show which transactions would be aborted, and abort them with --execute. The producer of an\naborted transactional id is fenced.\n\n" + hangingHelp,
		Example: "  kaas transactions abort payments-7 --execute\n  kaas transactions abort --hanging --topic orders",
		Args: func(_ *cobra.Command, ids []string) error {
			if hanging.wanted == (len(ids) > 0) || slices.Contains(ids, "") {
				return errors.New("give either transactional ids or --hanging")
			}
			return nil
		},
		RunE: f.admin(func(ctx context.Context, s *cli.Session, ids []string) error {
			if hanging.wanted {
				return s.HangingTransactions(ctx, hanging.Hanging, execute)
			}
			return s.AbortTransactions(ctx, ids, execute)
		}),
	}
	abort.Flags().BoolVar(&execute, "execute", false, "abort them")
	abort.Flags().Int64SliceVar(&hanging.Producers, "producer-id", nil, "with --hanging: abort only for these producer `ids`")
	hanging.addTo(abort, f, "the hanging transactions; needs Alter on the cluster")
	cmd.AddCommand(list, abort, &cobra.Command{
		Use: "describe ID...", Short: "Show the state, age and partitions of transactions", Args: someNames("transactional id"),
		Example: "  kaas transactions describe payments-7", ValidArgsFunction: cobra.NoFileCompletions,
		RunE: f.admin(func(ctx context.Context, s *cli.Session, ids []string) error { return s.DescribeTransactions(ctx, ids) }),
	})
	return cmd
}
