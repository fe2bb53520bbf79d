package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
)

var quotaEntityTypes = []string{"user", "client-id", "ip"}

func quotasCommand() *cobra.Command {
	cmd := commandGroup("quotas", "List, set and delete the quotas of users, client ids and addresses",
		"  kaas quotas set --client-id loader producer_byte_rate=1048576\n  kaas quotas list")
	f := addClientFlags(cmd)
	for _, kind := range quotaEntityTypes {
		cmd.PersistentFlags().String(kind, "", "the "+kind+" of this `name`")
		cmd.PersistentFlags().Bool("default-"+kind, false, "every "+kind+" without quotas of its own")
	}
	var entity cli.QuotaEntity
	choose := func(cmd *cobra.Command, _ []string) (err error) {
		if entity, err = chosenEntity(cmd); err != nil || cmd.Name() == "list" && len(entity) == 0 {
			return err
		}
		return entity.Check()
	}
	list := &cobra.Command{
		Use: "list", Short: "List all quotas, or those of some entities", Args: cobra.NoArgs, PreRunE: choose, Example: "  kaas quotas list --user alice",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, _ []string) error { return s.ListQuotas(ctx, entity) }),
	}
	f.withManifests(list, f.admin(func(ctx context.Context, s *cli.Session, _ []string) error { return s.ExportQuotas(ctx, entity) }))
	cmd.AddCommand(list, &cobra.Command{
		Use: "set QUOTA=NUMBER...", Short: "Set quotas", Args: someNames("quota"), PreRunE: choose,
		Long: `Set quotas. Each holds for each broker. Users and client ids have producer_byte_rate,
consumer_byte_rate, request_percentage and controller_mutation_rate. An IP address has
connection_creation_rate.

By default, kaas keeps the quotas of a user without a KafkaUser only until the broker stops.
Write that user's manifest first, or run the broker with admin.compatibility=kafka.`,
		Example: "  kaas quotas set --user alice --default-client-id consumer_byte_rate=10485760",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, settings []string) error {
			return s.SetQuotas(ctx, entity, settings)
		}),
	}, f.askFirst(&cobra.Command{
		Use: "delete [QUOTA...]", Short: "Delete some or all quotas of one entity", PreRunE: choose, Example: "  kaas quotas delete --client-id loader",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, keys []string) error {
			return s.DeleteQuotas(ctx, entity, keys)
		}),
	}, func([]string) string { return "quotas of " + entity.String() }))
	return cmd
}

func chosenEntity(cmd *cobra.Command) (cli.QuotaEntity, error) {
	entity := cli.QuotaEntity{}
	for _, kind := range quotaEntityTypes {
		switch name, isDefault := cmd.Flag(kind).Value.String(), cmd.Flag("default-"+kind).Value.String() == "true"; {
		case name != "" && isDefault:
			return nil, fmt.Errorf("give either --%s or --default-%[1]s", kind)
		case name != "":
			entity[kind] = &name
		case isDefault:
			entity[kind] = nil
		}
	}
	return entity, refuseEmpty(cmd, quotaEntityTypes...)
}
