package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
	"kaas/cmd/kaas/validate"
)

const checkSchemasHelp = `Say whether a broker would accept the KafkaSchema manifests in DIR. They are compared with
a registry, or with --against offline with the manifests from before a change. Nothing is
registered. Each finding is printed as FILE:LINE: SEVERITY: MESSAGE.

DIR is searched for *.yaml and *.yml. Resources of other kinds are skipped. A schemaFile is
read, with its imports. Manifests are applied in the order of their references, so one change
can touch a schema and its users.

A manifest that lowers its compatibility level, or sets compatibilityPolicy to LENIENT, gets a
warning, because the broker accepts it. Offline, only the last version of each subject is known.

The exit status is 1 if there is an error, if DIR has no KafkaSchema, or if the registry or
the old directory cannot be read.`

func checkSchemasCommand(f *clientFlags) *cobra.Command {
	var baseline validate.Baseline
	var strict bool
	cmd := &cobra.Command{
		Use: "check DIR", Short: "Check that KafkaSchema manifests break no compatibility", Long: checkSchemasHelp,
		Example: "  kaas schemas check resources/\n  kaas schemas check resources/ --against ../main/resources/ --strict",
		Args:    oneName("directory"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := refuseEmpty(cmd, "against"); err != nil {
				return err
			}
			hasDefaults := cmd.Flags().Changed("default-compatibility") || cmd.Flags().Changed("default-compatibility-policy")
			if baseline.Dir == "" && (baseline.AllowEmpty || hasDefaults) {
				return errors.New("--allow-empty, --default-compatibility and --default-compatibility-policy need --against")
			}
			schemas, err := validate.ReadSchemas(args[0])
			switch {
			case err != nil:
			case baseline.Dir != "":
				err = schemas.CompareWithDirectory(cmd.Context(), baseline)
			default:
				err = f.schemas(cmd, func(ctx context.Context, s *cli.SchemaSession) error {
					return schemas.CompareWithRegistry(ctx, s)
				})
			}
			if err != nil {
				return err
			}
			report := schemas.Result()
			if err := report.Write(cmd.OutOrStdout(), f.output.json); err != nil {
				return err
			}
			return report.Err(strict)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&baseline.Dir, "against", "", "compare with the manifests in this `directory`, and make no connection")
	flags.StringVar(&baseline.Level, "default-compatibility", "BACKWARD",
		"with --against, the `level` of subjects whose manifest sets none")
	flags.StringVar(&baseline.Policy, "default-compatibility-policy", "STRICT",
		"with --against, the `policy` of subjects whose manifest sets none: STRICT or LENIENT")
	flags.BoolVar(&baseline.AllowEmpty, "allow-empty", false, "accept an old directory that has no KafkaSchema yet")
	flags.BoolVar(&strict, "strict", false, "fail on warnings too, such as a lowered compatibility level")
	return cmd
}
