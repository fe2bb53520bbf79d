package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
)

const whoseConfigs = "one of --broker, --default-broker, --group, --topic and --client-metrics"

func configsCommand() *cobra.Command {
	cmd := commandGroup("configs", "Show and change the settings of brokers, groups, topics and client metrics",
		"  kaas configs describe\n  kaas configs set --default-broker log.retention.ms=86400000")
	f, flags := addClientFlags(cmd), cmd.PersistentFlags()
	flags.Var(onceName(new(string)), "broker", "the broker with this `id`")
	flags.Bool("default-broker", false, "the defaults of all brokers")
	flags.VarP(onceName(new(string)), "group", "g", "the `group`")
	flags.VarP(onceName(new(string)), "topic", "t", "the `topic`")
	flags.Var(onceName(new(string)), "client-metrics", "the `subscription` to client metrics")
	completeFlag(cmd, "group", f.complete((*cli.Session).GroupNames))
	completeFlag(cmd, "topic", f.complete((*cli.Session).TopicNames))
	var resource *cli.ConfigResource
	choose := func(cmd *cobra.Command, _ []string) (err error) {
		if resource, err = chosenResource(cmd); err == nil && resource == nil && cmd.Name() != "describe" {
			return errors.New("say whose settings are meant, with " + whoseConfigs)
		}
		return err
	}
	var all bool
	describe := &cobra.Command{
		Use: "describe [KEY...]", Short: "Show the settings that differ from the defaults, by default of each broker", PreRunE: choose,
		Example: "  kaas configs describe --broker 1 --all\n  kaas configs describe --group workers share.auto.offset.reset\n" +
			"  kaas configs describe -o yaml > configs.yaml    # also of all groups and client metrics",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, keys []string) error {
			return s.DescribeConfigs(ctx, resource, keys, all)
		}),
	}
	describe.Flags().BoolVar(&all, "all", false, "include the defaults")
	export := f.admin(func(ctx context.Context, s *cli.Session, _ []string) error { return s.ExportConfigs(ctx, resource) })
	f.withManifests(describe, func(cmd *cobra.Command, keys []string) error {
		if len(keys) > 0 {
			return errors.New("a manifest with only some keys would remove the others; leave out either the keys or -o yaml")
		}
		return export(cmd, nil)
	}, "all")
	cmd.AddCommand(describe, &cobra.Command{
		Use: "set KEY=VALUE...", Short: "Change settings", Args: someNames("setting"), PreRunE: choose,
		Example: "  kaas configs set --group workers share.auto.offset.reset=earliest",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, settings []string) error {
			return s.AlterConfigs(ctx, *resource, settings, nil)
		}),
	}, &cobra.Command{
		Use: "unset KEY...", Short: "Return settings to their defaults", Args: someNames("setting"), PreRunE: choose,
		Example: "  kaas configs unset --default-broker log.retention.ms",
		RunE: f.admin(func(ctx context.Context, s *cli.Session, keys []string) error {
			return s.AlterConfigs(ctx, *resource, nil, keys)
		}),
	})
	return cmd
}

// chosenResource returns nil if no flag names one.
func chosenResource(cmd *cobra.Command) (*cli.ConfigResource, error) {
	var chosen []*cli.ConfigResource
	if cmd.Flag("default-broker").Value.String() == "true" {
		chosen = append(chosen, &cli.ConfigResource{Type: cli.BrokerConfigs})
	}
	for name, r := range map[string]*cli.ConfigResource{
		"broker": {Type: cli.BrokerConfigs}, "group": {Type: cli.GroupConfigs}, "topic": {Type: cli.TopicConfigs}, "client-metrics": {Type: cli.MetricsConfigs},
	} {
		if err := refuseEmpty(cmd, name); err != nil {
			return nil, err
		}
		if r.Name = cmd.Flag(name).Value.String(); r.Name != "" {
			chosen = append(chosen, r)
		}
	}
	if len(chosen) > 1 {
		return nil, fmt.Errorf("%s takes only %s", cmd.CommandPath(), whoseConfigs)
	}
	return cmp.Or(chosen...), nil
}
