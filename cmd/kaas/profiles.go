package main

import (
	"errors"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
	"kaas/internal/flags"
)

func profilesCommand() *cobra.Command {
	cmd := commandGroup("profiles", "Keep the addresses and logins of clusters under names",
		"  kaas profiles set staging --bootstrap kafka:9093 --command-config client.properties\n  kaas topics list --profile staging")
	cmd.Long = `Keep the addresses and logins of clusters under names. They are in kaas/profiles.json below
the user's configuration directory, or in the file that KAAS_PROFILES names.`
	f := &clientFlags{}
	f.output.addTo(cmd)
	set := &cobra.Command{
		Use: "set NAME", Short: "Create a profile, or change some of its values", Args: oneName("profile"), ValidArgsFunction: completeProfiles,
		Example: "  kaas profiles set staging -X schema.registry.url=https://registry:8081",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := refuseEmpty(cmd, "bootstrap", "command-config"); err != nil {
				return err
			}
			return cli.SetProfile(f.givenOptions(cmd), args[0])
		},
	}
	set.Flags().StringVarP(&f.bootstrap, "bootstrap", "b", "", "brokers as `host:port`, separated by commas")
	flags.AliasBootstrapServer(set.Flags())
	set.Flags().StringVar(&f.commandConfig, "command-config", "", "a `file` of Kafka client properties, which is read at each use")
	set.Flags().StringArrayVarP(&f.overrides, "property", "X", nil, "a client property as `key=value`; key= removes it; may be repeated")
	var none bool
	use := &cobra.Command{
		Use: "use {NAME | --none}", Short: "Choose the profile of commands that name no cluster", Example: "  kaas profiles use staging", ValidArgsFunction: completeProfiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			if none {
				args = append(args, "")
			}
			if len(args) != 1 || !none && args[0] == "" {
				return errors.New("give either the name of a profile or --none")
			}
			return cli.UseProfile(f.givenOptions(cmd), args[0])
		},
	}
	use.Flags().BoolVar(&none, "none", false, "use no profile")
	cmd.AddCommand(set, use, &cobra.Command{
		Use: "list", Short: "List the profiles, without the values of their properties", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cli.ListProfiles(f.givenOptions(cmd)) },
	}, &cobra.Command{
		Use: "delete NAME", Short: "Delete a profile", Args: oneName("profile"), ValidArgsFunction: completeProfiles,
		RunE: func(cmd *cobra.Command, args []string) error { return cli.DeleteProfile(f.givenOptions(cmd), args[0]) },
	})
	return cmd
}

func completeProfiles(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	names, err := cli.ProfileNames()
	if err != nil {
		cobra.CompDebugln(err.Error(), false)
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
