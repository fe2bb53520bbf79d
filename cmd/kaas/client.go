package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
	"kaas/internal/flags"
	"kaas/internal/text"
)

const (
	// clientTimeout is the default of --timeout. It outlasts the takeover of a dead broker's partitions.
	clientTimeout = 30 * time.Second
	// clientCompletionTimeout is how long a shell waits for topic and group names.
	clientCompletionTimeout = time.Second
)

// clientCommands talk to a running cluster.
func clientCommands() []*cobra.Command {
	return []*cobra.Command{topicsCommand(), produceCommand(), consumeCommand(), schemasCommand(), groupsCommand(), usersCommand(), aclsCommand(),
		clusterCommand(), clientsCommand(), configsCommand(), quotasCommand(), transactionsCommand(), mirrorCommand(), profilesCommand(), kafkaToolCommand()}
}

// outputFlag is the value of -o.
type outputFlag struct{ json bool }

func (f *outputFlag) Type() string { return "format" }

func (f *outputFlag) String() string {
	if f.json {
		return "json"
	}
	return "text"
}

func (f *outputFlag) Set(value string) error {
	if f.json = value == "json"; !f.json && value != "text" && value != "table" {
		if value == "yaml" {
			return errors.New("use text or json; only the commands that list and describe topics, users, ACLs, quotas, " +
				"configs and schemas print manifests")
		}
		return errors.New("use text or json")
	}
	return nil
}

func (f *outputFlag) addTo(cmd *cobra.Command) {
	cmd.PersistentFlags().VarP(f, "output", "o", "text or json")
	completeFlag(cmd, "output", oneOf("text", "json"))
}

// clientFlags are the flags that all client commands have.
type clientFlags struct {
	bootstrap, commandConfig string
	profile                  string
	overrides                []string
	timeout                  time.Duration
	output                   outputFlag
}

func addClientFlags(cmd *cobra.Command) *clientFlags {
	f, flagSet := &clientFlags{}, cmd.PersistentFlags()
	flagSet.StringVarP(&f.bootstrap, "bootstrap", "b", "", "brokers as `host:port`, separated by commas (default: those of --command-config, $KAAS_BOOTSTRAP, or "+cli.DefaultBootstrap+")")
	flags.AliasBootstrapServer(flagSet)
	flagSet.StringVar(&f.commandConfig, "command-config", "", "a `file` of Kafka client properties for TLS and SASL (default: $KAAS_COMMAND_CONFIG)")
	flagSet.StringArrayVarP(&f.overrides, "property", "X", nil, "a client property as `key=value`, which wins over the file and the profile; may be repeated")
	flagSet.StringVar(&f.profile, "profile", "", "take the cluster from the profile of this `name` (default: $KAAS_PROFILE, or the current one)")
	completeFlag(cmd, "profile", completeProfiles)
	flagSet.DurationVar(&f.timeout, "timeout", clientTimeout, "how long to wait for the cluster")
	f.output.addTo(cmd)
	// An unset shell variable must not send a command to the default broker, or without its login.
	cmd.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		return refuseEmpty(cmd, "bootstrap", "command-config", "profile")
	}
	return f
}

func (f *clientFlags) options(cmd *cobra.Command) cli.Options {
	o := f.givenOptions(cmd)
	o.Variables = cli.Variables{
		Bootstrap: getenv("KAAS_BOOTSTRAP"), CommandConfig: getenv("KAAS_COMMAND_CONFIG"), Profile: getenv("KAAS_PROFILE"),
	}
	o.NamesCluster = slices.Contains([]string{"delete", "trim", "reset", "abort", "promote"}, cmd.Name())
	return o
}

// givenOptions leaves out the environment.
func (f *clientFlags) givenOptions(cmd *cobra.Command) cli.Options {
	return cli.Options{
		Bootstrap: f.bootstrap, CommandConfig: f.commandConfig, Profile: f.profile, Overrides: f.overrides,
		JSON: f.output.json, Timeout: f.timeout, In: cmd.InOrStdin(), Out: cmd.OutOrStdout(), Err: cmd.ErrOrStderr(),
	}
}

// getenv drops the CR that an environment file from Windows leaves.
func getenv(name string) string { return strings.TrimSuffix(os.Getenv(name), "\r") }

// checkArguments refuses what a script or a list from Windows adds to an argument of a client command.
// It would become an invisible part of a group, a user or a key. Commands that create nothing take
// such names, so that they can be removed.
func checkArguments(root *cobra.Command, args []string) error {
	cmd, _, err := root.Find(args)
	if err != nil || cmd.Flag("command-config") == nil || slices.Contains([]string{"list", "describe", "show", "delete"}, cmd.Name()) {
		return nil // Execute reports an unknown command
	}
	anyText := []string{"--separator", "--key-separator", "-K", "--to-time", "--from-time", "--before-time"}
	for i, arg := range args {
		flag, _, _ := strings.Cut(arg, "=")
		if slices.Contains(anyText, flag) || i > 0 && slices.Contains(anyText, args[i-1]) {
			continue
		}
		if strings.HasSuffix(arg, "\r") || strings.Contains(arg, "\ufeff") {
			return fmt.Errorf("argument %d has a carriage return or a byte order mark; save the script or list that it comes from as UTF-8 with LF line endings", i+1)
		}
	}
	return nil
}

const yesUsage = "do not ask; there is no question anyway unless standard input is a terminal"

// askFirst makes a command that deletes ask on a terminal. what says what the arguments stand for, or
// returns "" if nothing would be deleted.
func (f *clientFlags) askFirst(cmd *cobra.Command, what func(args []string) string) *cobra.Command {
	yes, run := cmd.Flags().BoolP("yes", "y", false, yesUsage), cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if subject := what(args); !*yes && subject != "" {
			if err := cli.ConfirmDeletion(cmd.Context(), f.options(cmd), subject); err != nil {
				return err
			}
		}
		return run(cmd, args)
	}
	return cmd
}

// admin makes the RunE of a command that ends within the timeout.
func (f *clientFlags) admin(command func(ctx context.Context, s *cli.Session, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return cli.RunAdmin(cmd.Context(), f.options(cmd), func(ctx context.Context, s *cli.Session) error { return command(ctx, s, args) })
	}
}

// complete offers the names that the cluster has. It offers none if the cluster does not answer soon.
func (f *clientFlags) complete(list func(*cli.Session, context.Context) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) (names []string, _ cobra.ShellCompDirective) {
		options := f.options(cmd)
		options.Timeout = clientCompletionTimeout
		err := cli.RunAdmin(cmd.Context(), options, func(ctx context.Context, s *cli.Session) (err error) {
			names, err = list(s, ctx)
			return err
		})
		if err != nil {
			cobra.CompDebugln(err.Error(), false)
		}
		// Any client can name a group, and a shell may expand what it is offered.
		return slices.DeleteFunc(names, func(name string) bool {
			return !strings.HasPrefix(name, prefix) || slices.Contains(args, name) || cli.Escape(name) != name || strings.ContainsAny(name, "$`\\\"'(){}<>;&|*?!")
		}), cobra.ShellCompDirectiveNoFileComp
	}
}

func oneOf(values ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
}

func completeFlag(cmd *cobra.Command, name string, complete cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(name, complete); err != nil {
		panic(err) // the flag is not defined
	}
}

// commandGroup is a command that only has subcommands. A misspelt one is an error.
func commandGroup(use, short, example string) *cobra.Command {
	return &cobra.Command{Use: use, Short: short, Example: example, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
}

// someNames accepts one or more names that are not empty.
func someNames(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || slices.Contains(args, "") {
			return fmt.Errorf("%s needs the name of a %s; see %[1]s --help", cmd.CommandPath(), what)
		}
		return nil
	}
}

// oneName accepts exactly one name. It does not show other arguments, which may be a password.
func oneName(what string) cobra.PositionalArgs {
	return cobra.MatchAll(someNames(what), func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 {
			return fmt.Errorf("%s takes one %s, got %d arguments; see %[1]s --help", cmd.CommandPath(), what, len(args))
		}
		return nil
	})
}

// ifSet returns the value of a flag, or nil if the flag was not given.
func ifSet[T any](cmd *cobra.Command, name string, value T) *T {
	if !cmd.Flags().Changed(name) {
		return nil
	}
	return &value
}

// refuseEmpty keeps an unset shell variable from turning a flag off.
func refuseEmpty(cmd *cobra.Command, names ...string) error {
	for _, name := range names {
		if flag := cmd.Flag(name); flag.Changed && flag.Value.String() == "" {
			return fmt.Errorf("--%s is empty; give it a value or leave it out", name)
		}
	}
	return nil
}

// timeFlag parses a flag's time, and returns nil if the flag was not given.
func timeFlag(cmd *cobra.Command, name string) (*time.Time, error) {
	if !cmd.Flags().Changed(name) {
		return nil, nil
	}
	at, err := text.ParseTime(cmd.Flag(name).Value.String(), time.Now())
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", name, err)
	}
	return &at, nil
}

func clusterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "cluster", Short: "Show the cluster's brokers and how many partitions each leads", Args: cobra.NoArgs,
		Example: "  kaas cluster\n  kaas cluster --bootstrap kafka:9093 --command-config client.properties -o json",
	}
	cmd.RunE = addClientFlags(cmd).admin(func(ctx context.Context, s *cli.Session, _ []string) error { return s.DescribeCluster(ctx) })
	return cmd
}

// refuseUnknownSubcommands makes a misspelt subcommand an error. Below the root, cobra prints the
// help and succeeds if the parent has no function of its own.
func refuseUnknownSubcommands(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if cmd.HasSubCommands() && !cmd.Runnable() {
			cmd.Args, cmd.RunE = cobra.NoArgs, func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
		refuseUnknownSubcommands(cmd)
	}
}
