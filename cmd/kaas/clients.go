package main

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"kaas/broker/traffic"
	"kaas/cmd/kaas/cli"
)

func clientsCommand() *cobra.Command {
	var view cli.ClientsView
	var watch bool
	cmd := &cobra.Command{
		Use: "clients", Short: "Show who is connected and who makes the traffic", Args: cobra.NoArgs,
		Long: `List the connections of all brokers, busiest first, and the clients that ended in the last
minutes. Figures with /s cover the last seconds. The others are totals since the login.

Without Describe on the cluster, you see only the clients of your own user. If a broker does
not answer, the others are shown and the exit status is 1. The brokers must be kaas.`,
		Example: `  kaas clients --watch
  kaas clients --by user
  kaas clients --topic orders -o json
  kaas clients --producer-id 1799446650000001`,
	}
	f := addClientFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cmp.Or(refuseEmpty(cmd, "by", "topic"), view.Check()); err != nil {
			return err
		}
		if view.By != "" && len(view.ProducerIDs) > 0 {
			return errors.New("--by does not apply to --producer-id; leave one out")
		}
		if watch {
			return f.stream(cmd, func(ctx context.Context, s *cli.Session) error { return s.WatchClients(ctx, view) })
		}
		return f.admin(func(ctx context.Context, s *cli.Session, _ []string) error { return s.ListClients(ctx, view) })(cmd, args)
	}
	flags := cmd.Flags()
	flags.StringVar((*string)(&view.By), "by", "", "sum the connections by this `name`: user, client-id or host")
	flags.VarP(onceName(&view.Topic), "topic", "t", "show who writes and who reads this `topic`")
	flags.BoolVarP(&watch, "watch", "w", false, "refresh every 2 seconds until Ctrl-C")
	flags.Int64SliceVar(&view.ProducerIDs, "producer-id", nil, "show who has recently written with these producer `ids`")
	completeFlag(cmd, "by", oneOf(string(traffic.ByUser), string(traffic.ByClientID), string(traffic.ByHost)))
	completeFlag(cmd, "topic", f.complete((*cli.Session).TopicNames))
	return cmd
}
