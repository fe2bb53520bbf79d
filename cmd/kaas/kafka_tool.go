package main

import (
	"github.com/spf13/cobra"

	"kaas/cmd/kaas/kafkatools"
)

// kafkaToolCommand is hidden, because only the scripts of the test image call it.
func kafkaToolCommand() *cobra.Command {
	return &cobra.Command{
		Use:                "kafka-tool NAME [ARGUMENT...]",
		Short:              "Act as one of Kafka's tools",
		Hidden:             true,
		DisableFlagParsing: true,
		Args:               cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := streamContext(cmd.Context())
			defer stop()
			streams := kafkatools.Streams{In: cmd.InOrStdin(), Out: cmd.OutOrStdout(), Err: cmd.ErrOrStderr()}
			return kafkatools.Run(ctx, args[0], args[1:], streams)
		},
	}
}
