//go:build linux

package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/kafkaimport"
)

func importKafkaCommand() *cobra.Command {
	var options kafkaimport.Options
	cmd := &cobra.Command{
		Use:   "kafka DIR...",
		Short: "Take over the data of a stopped single-node Apache Kafka",
		Long: `Take over the directories of a stopped single-node Apache Kafka (KRaft) in place. Name
all of its log.dirs, and its metadata.log.dir if that is another one.

Topics, dynamic configuration, SCRAM users, ACLs and quotas become resources, which
are listed on stdout. No segment is copied. Committed offsets and transactions stay
in the internal topics. What kaas cannot keep is listed on stderr.

Nothing is changed unless all checks pass, and an interrupted import can be repeated.
Kafka cannot use the directories again once kaas has started on them.`,
		Example: `  kaas import kafka --config server.properties --dry-run /var/lib/kafka
  kaas import kafka --config server.properties /var/lib/kafka
  kaas broker server.properties`,
		Args: someNames("log directory"),
		RunE: func(cmd *cobra.Command, dirs []string) error {
			options.Dirs = dirs
			result, err := kafkaimport.Run(options)
			if err != nil {
				return err
			}
			for _, warning := range result.Warnings {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
			}
			_, err = io.WriteString(cmd.OutOrStdout(), strings.Join(append(result.Resources, importSummary(result, options.DryRun)), "\n"))
			return err
		},
	}
	cmd.Flags().StringVar(&options.Config, "config", "", "Kafka's server.properties `file`; without it, the default retention by time is turned off")
	cmd.Flags().BoolVar(&options.DryRun, "dry-run", false, "check and list the resources, and write nothing")
	return cmd
}

func importSummary(result *kafkaimport.Result, dryRun bool) string {
	start := fmt.Sprintf("Start kaas with node.id=%d and log.dirs=%s.\n", result.NodeID, strings.Join(result.LogDirs, ","))
	switch {
	case result.Repeated:
		return fmt.Sprintf("An earlier import wrote %s, which stays as it is. %s", result.ResourcesDir, start)
	case dryRun:
		return fmt.Sprintf("Dry run: %d resources would be written to %s.\n", len(result.Resources), result.ResourcesDir)
	}
	return fmt.Sprintf("Wrote %d resources to %s. %s", len(result.Resources), result.ResourcesDir, start)
}
