package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
	"kaas/registry/check"
)

func schemasCommand() *cobra.Command {
	cmd := commandGroup("schemas", "List, show, register, delete and check the schemas of a registry",
		"  kaas schemas register orders-value order.avsc\n  kaas schemas list\n"+
			"  kaas schemas list -X schema.registry.url=https://registry:8081")
	cmd.Long = `Work with a Confluent-compatible schema registry. Without schema.registry.url, the
commands ask the broker for its own registry, and log in there as they do to Kafka. That
question needs DescribeConfigs on the cluster. With schema.registry.url, no broker is needed.`
	f := addClientFlags(cmd)
	cmd.AddCommand(listSchemasCommand(f), showSchemaCommand(f), registerSchemaCommand(f),
		deleteSchemasCommand(f), compatibilityCommand(f), checkSchemasCommand(f))
	return cmd
}

// schemas is admin for a command of the schema registry.
func (f *clientFlags) schemas(cmd *cobra.Command, command func(context.Context, *cli.SchemaSession) error) error {
	return cli.RunSchemas(cmd.Context(), f.options(cmd), command)
}

// checkSchemaNumber refuses a version or an id that no registry has. A 0 would mean that the flag
// was left out.
func checkSchemaNumber(cmd *cobra.Command, name string, value int) error {
	if cmd.Flags().Changed(name) && (value < 1 || value > math.MaxInt32) {
		return fmt.Errorf("--%s must be at least 1 and at most %d", name, math.MaxInt32)
	}
	return nil
}

func listSchemasCommand(f *clientFlags) *cobra.Command {
	var deleted bool
	cmd := &cobra.Command{
		Use: "list [SUBJECT...]", Short: "List the subjects, or the versions of some",
		Example: "  kaas schemas list\n  kaas schemas list orders-value --deleted\n  kaas schemas list -o yaml > schemas.yaml",
		Args:    someSubjects,
		RunE: func(cmd *cobra.Command, subjects []string) error {
			return f.schemas(cmd, func(ctx context.Context, s *cli.SchemaSession) error {
				if len(subjects) == 0 {
					return s.ListSubjects(ctx, deleted)
				}
				return s.ListVersions(ctx, subjects, deleted)
			})
		},
	}
	cmd.Flags().BoolVar(&deleted, "deleted", false, "also list what is soft-deleted")
	return f.withManifests(cmd, func(cmd *cobra.Command, subjects []string) error {
		return f.schemas(cmd, func(ctx context.Context, s *cli.SchemaSession) error { return s.ExportSchemas(ctx, subjects, 0) })
	}, "deleted")
}

// someSubjects accepts any number of subjects. An unset shell variable must not stand for all of them.
func someSubjects(cmd *cobra.Command, subjects []string) error {
	if slices.Contains(subjects, "") {
		return someNames("subject")(cmd, subjects)
	}
	return nil
}

func showSchemaCommand(f *clientFlags) *cobra.Command {
	var at cli.SchemaAddress
	cmd := &cobra.Command{
		Use: "show [SUBJECT]", Aliases: []string{"describe"}, Short: "Print a schema",
		Long: `Print the text of a subject's latest schema, of one version, or of an id. Avro and JSON
Schema are indented. -o json prints the stored text with its id, version and references.`,
		Example: "  kaas schemas show orders-value\n  kaas schemas show orders-value --version 1 > order.avsc\n" +
			"  kaas schemas show --id 7 -o json",
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("id") && len(args) == 0 {
				return nil
			}
			return oneName("subject")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				at.Subject = args[0]
			}
			err := cmp.Or(checkSchemaNumber(cmd, "version", at.Version), checkSchemaNumber(cmd, "id", at.ID))
			if err != nil {
				return err
			}
			return f.schemas(cmd, func(ctx context.Context, s *cli.SchemaSession) error { return s.ShowSchema(ctx, at) })
		},
	}
	cmd.Flags().IntVar(&at.Version, "version", 0, "show the version with this `number` instead of the latest")
	cmd.Flags().IntVar(&at.ID, "id", 0, "show the schema with this `id`; a subject then selects its context")
	cmd.Flags().BoolVar(&at.Deleted, "deleted", false, "also find a version that is soft-deleted")
	cmd.MarkFlagsMutuallyExclusive("version", "id")
	return f.withManifests(cmd, func(cmd *cobra.Command, subjects []string) error {
		err := cmp.Or(checkSchemaNumber(cmd, "version", at.Version), checkSchemaNumber(cmd, "id", at.ID))
		if err != nil {
			return err
		}
		return f.schemas(cmd, func(ctx context.Context, s *cli.SchemaSession) error {
			return s.ExportSchemas(ctx, subjects, at.Version)
		})
	}, "id", "deleted")
}

func compatibilityCommand(f *clientFlags) *cobra.Command {
	var wanted string
	var unset bool
	cmd := &cobra.Command{
		Use: "compatibility [SUBJECT]", Short: "Show or set the compatibility level of a subject, or the global one",
		Long: `Show or set the compatibility level of a subject, or without a subject the global one. A subject
without a level of its own inherits the global one. If its KafkaSchema has spec.compatibility,
change the level there, because the broker restores it.`,
		Example: "  kaas schemas compatibility\n  kaas schemas compatibility orders-value --set FULL\n" +
			"  kaas schemas compatibility orders-value --unset",
		Args: cobra.MatchAll(someSubjects, func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return fmt.Errorf("%s takes one subject; give a level with --set", cmd.CommandPath())
			}
			return nil
		}),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			subject, set := cmp.Or(args...), cmd.Flags().Changed("set")
			level, err := check.ParseLevel(wanted)
			if set && err != nil {
				return fmt.Errorf("--set: %w", err)
			}
			return f.schemas(cmd, func(ctx context.Context, s *cli.SchemaSession) error {
				switch {
				case set:
					return s.SetCompatibility(ctx, subject, level)
				case unset:
					return s.UnsetCompatibility(ctx, subject)
				}
				return s.ShowCompatibility(ctx, subject)
			})
		},
	}
	cmd.Flags().StringVar(&wanted, "set", "", "set this `level`: NONE, or BACKWARD, FORWARD or FULL, each also with _TRANSITIVE")
	cmd.Flags().BoolVar(&unset, "unset", false, "remove the level, so that the global or the default one applies")
	cmd.MarkFlagsMutuallyExclusive("set", "unset")
	var levels []string
	for _, level := range check.Levels() {
		levels = append(levels, string(level))
	}
	completeFlag(cmd, "set", oneOf(levels...))
	return cmd
}

func registerSchemaCommand(f *clientFlags) *cobra.Command {
	var r cli.Registration
	cmd := &cobra.Command{
		Use: "register SUBJECT FILE", Short: "Add a version to a subject",
		Long: `Register the schema in FILE, or with - the one on standard input. If the subject has the
schema already, nothing changes. The registry refuses a schema that breaks the subject's
compatibility level.

The type follows from the file's name: .avsc is Avro, .proto is Protobuf, and .json is JSON
Schema if it has $schema or ends in .schema.json. Other files need --type.`,
		Example: "  kaas schemas register orders-value order.avsc\n" +
			"  kaas schemas register orders-value order.proto --reference money.proto=money:2",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 || slices.Contains(args, "") {
				return errors.New("kaas schemas register needs a subject and a file; see kaas schemas register --help")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Subject, r.File = args[0], args[1]
			content, err := r.Read(cmd.InOrStdin())
			if err != nil {
				return err
			}
			return f.schemas(cmd, func(ctx context.Context, s *cli.SchemaSession) error {
				return s.RegisterSchema(ctx, r, content)
			})
		},
	}
	cmd.Flags().StringVar(&r.Type, "type", "", "the `format` of the schema: avro, protobuf or json")
	cmd.Flags().StringArrayVar(&r.References, "reference", nil,
		"a schema that this one imports, as `NAME=SUBJECT[:VERSION]`; may be repeated")
	cmd.Flags().BoolVar(&r.Normalize, "normalize", false, "have the registry normalize the schema")
	completeFlag(cmd, "type", oneOf("avro", "protobuf", "json"))
	return cmd
}

func deleteSchemasCommand(f *clientFlags) *cobra.Command {
	var d cli.SchemaDeletion
	var yes bool
	cmd := &cobra.Command{
		Use: "delete SUBJECT...", Short: "Delete subjects, or one version of each", Args: someNames("subject"),
		Long: `Delete subjects, or one version of each. The deletion is soft: the schemas are still served
by their ids, so records stay readable. --permanent removes what is soft-deleted already.
Records that have such a schema can then no longer be decoded.`,
		Example: "  kaas schemas delete orders-value --version 3\n  kaas schemas delete orders-value\n" +
			"  kaas schemas delete orders-value --permanent",
		RunE: func(cmd *cobra.Command, subjects []string) error {
			err := checkSchemaNumber(cmd, "version", d.Version)
			if err == nil && !yes {
				err = cli.ConfirmSchemaDeletion(cmd.Context(), f.options(cmd), d.Describe(subjects))
			}
			if err != nil {
				return err
			}
			return f.schemas(cmd, func(ctx context.Context, s *cli.SchemaSession) error {
				return s.DeleteSchemas(ctx, subjects, d)
			})
		},
	}
	cmd.Flags().IntVar(&d.Version, "version", 0, "delete only the version with this `number`")
	cmd.Flags().BoolVar(&d.Permanent, "permanent", false, "remove what is soft-deleted already, with its ids")
	cmd.Flags().BoolVar(&d.IfExists, "if-exists", false, "succeed if there is nothing to delete")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, yesUsage)
	return cmd
}
