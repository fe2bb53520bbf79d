package main

import (
	"errors"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/validate"
)

func validateCommand() *cobra.Command {
	var output outputFlag
	var strict bool
	cmd := &cobra.Command{
		Use: "validate PATH...", Short: "Check manifests and a server.properties without a broker",
		Long: `Check manifests and broker configuration as the broker and the operator do. Nothing is
written and no connection is made. Each finding is printed as FILE:LINE: SEVERITY: MESSAGE.

A PATH is a YAML file, a .properties file, a directory, or - for YAML on standard input.
A directory is searched for *.yaml, *.yml and server.properties. Documents of other kinds
and unrelated YAML files are skipped. A KafkaSchema's schemaFile is read, with its imports.
Resources are also checked against each other, within their namespace if there are several.
If there is one properties file, topics are checked with its defaults.

The exit status is 1 if there is an error, or if nothing was found to check.`,
		Example: "  kaas validate resources/ server.properties\n  kustomize build overlays/production | kaas validate --strict -",
		Args: func(_ *cobra.Command, paths []string) error {
			if len(paths) == 0 {
				return errors.New("kaas validate needs a file, a directory, or - for standard input")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, paths []string) error {
			report := validate.Paths(paths, cmd.InOrStdin())
			if err := report.Write(cmd.OutOrStdout(), output.json); err != nil {
				return err
			}
			return report.Err(strict)
		},
	}
	output.addTo(cmd)
	cmd.Flags().BoolVar(&strict, "strict", false, "fail on warnings too")
	return cmd
}
