package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
	"kaas/cmd/kaas/gitops"
	"kaas/cmd/kaas/validate"
)

const diffHelp = `Show what kaas apply would change to make a broker match the manifests in the paths.
A PATH is a directory, a file, or - for standard input. With --against, compare the manifests with
older ones instead, and make no connection. Nothing is written.

The plan has the changed fields of each resource, their effects, what the broker would refuse, and
each change that destroys data. Against a broker, it estimates the records and bytes that would be
lost. Passwords are never shown.

The exit status is 0 without differences and 1 with differences. It is 2 after any error, if a
change would be refused, or if one destroys data and --allow-data-loss is not given.`

// The exit status of kaas diff is that of kubectl diff.
const (
	exitDifferences = 1
	exitDiffFailed  = 2
)

// errDifferences is a result, so it is not printed.
var errDifferences = errors.New("there are differences")

// planFormat is the value of -o for a plan.
type planFormat struct {
	name    string
	allowed []string
}

func (f *planFormat) Type() string   { return "format" }
func (f *planFormat) String() string { return f.name }

func (f *planFormat) Set(value string) error {
	if !slices.Contains(f.allowed, value) {
		return errors.New("use " + f.usage())
	}
	f.name = value
	return nil
}

func (f *planFormat) usage() string {
	last := len(f.allowed) - 1
	return strings.Join(f.allowed[:last], ", ") + " or " + f.allowed[last]
}

// write prints nothing for a nil plan.
func (f *planFormat) write(out io.Writer, plan *gitops.Plan) error {
	switch {
	case plan == nil:
		return nil
	case f.name == "json":
		return cli.WriteJSON(out, plan)
	case f.name == "markdown":
		return plan.WriteMarkdown(out)
	}
	return plan.WriteText(out)
}

// planFlags are the flags of kaas diff and kaas apply.
type planFlags struct {
	*clientFlags
	gitops.Options
	format planFormat
}

func addPlanFlags(cmd *cobra.Command, formats ...string) *planFlags {
	f := &planFlags{clientFlags: addClientFlags(cmd), format: planFormat{"text", formats}}
	output := cmd.Flag("output")
	output.Value, output.Usage = &f.format, f.format.usage()
	flags := cmd.Flags()
	flags.StringVar(&f.Set, "set", "", "the `name` of this set of manifests, which owns the resources that it lists")
	flags.StringVar(&f.TakeOver, "take-over", "", "take the listed resources of the set with this `name`")
	flags.BoolVar(&f.Prune, "prune", false, "delete the resources of the set that have no manifest")
	flags.BoolVar(&f.AllowDataLoss, "allow-data-loss", false, "accept changes that destroy data, such as a shorter retention or a pruned topic")
	cmd.ValidArgsFunction = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)
	cmd.Args = func(cmd *cobra.Command, paths []string) error {
		if len(paths) == 0 || slices.Contains(paths, "") {
			return fmt.Errorf("%s needs a directory, a file, or - for standard input", cmd.CommandPath())
		}
		return nil
	}
	return f
}

// online reads the manifests before it connects.
func (f *planFlags) online(cmd *cobra.Command, paths []string, command func(context.Context, *gitops.Run) error) error {
	if err := cmp.Or(refuseEmpty(cmd, "set"), refuseEmpty(cmd, "take-over")); err != nil {
		return err
	}
	if f.Prune && f.Set == "" {
		return errors.New("--prune needs --set NAME, because it deletes only what that set owns")
	}
	if f.TakeOver != "" && f.Set == "" {
		return errors.New("--take-over needs --set NAME, the set that gets the resources")
	}
	set, err := readSet(cmd, paths)
	if err != nil {
		return err
	}
	options := f.options(cmd)
	return cli.Run(cmd.Context(), options, func(ctx context.Context, s *cli.Session) error {
		broker := gitops.Connection{Session: s, Given: options}
		return command(ctx, &gitops.Run{Options: f.Options, Broker: broker, Cluster: s.Bootstrap, Dir: set, Patience: s.Timeout})
	})
}

// readSet refuses paths without resources, because they or their checkout are likely wrong.
func readSet(cmd *cobra.Command, paths []string) (*validate.Set, error) {
	set, err := validate.ReadSet(paths, cmd.InOrStdin())
	if err != nil || len(set.Manifests)+len(set.OtherSecrets) > 0 || set.Result().Errors > 0 {
		return set, err
	}
	if slices.Equal(paths, []string{"-"}) {
		return nil, errors.New("standard input has no resource of kaas; check the command that writes it")
	}
	return nil, fmt.Errorf("%q has no resource of kaas in a .yaml or .yml file; check the path", strings.Join(paths, " "))
}

func diffCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "diff PATH...", Short: "Show what applying manifests would change", Long: diffHelp,
		Example: "  kaas diff resources/ --set platform --prune\n" +
			"  kaas diff resources/ --against ../main/resources/ -o markdown\n" +
			"  kaas diff resources/ --render | kubectl apply -f -",
	}
	f := addPlanFlags(cmd, "text", "markdown", "json")
	against := cmd.Flags().String("against", "", "compare with the manifests at this `path`, and make no connection")
	render := cmd.Flags().Bool("render", false, "print the manifests with their schema files inlined, and make no connection")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := refuseEmpty(cmd, "against"); err != nil {
			return err
		}
		if *render {
			return renderSet(cmd, args)
		}
		var plan *gitops.Plan
		var err error
		if *against != "" {
			plan, err = diffOffline(cmd, args, *against, f.Options)
		} else {
			err = f.online(cmd, args, func(ctx context.Context, run *gitops.Run) (err error) {
				plan, err = run.Diff(ctx)
				return err
			})
		}
		err = cli.OneLine(errors.Join(err, f.format.write(cmd.OutOrStdout(), plan)))
		if err == nil && len(plan.Changes)+len(plan.Losses) > 0 {
			return errDifferences
		}
		return err
	}
	return cmd
}

func diffOffline(cmd *cobra.Command, paths []string, oldPath string, options gitops.Options) (*gitops.Plan, error) {
	if oldPath == "-" && slices.Contains(paths, "-") {
		return nil, errors.New("standard input can be only one side of a comparison")
	}
	set, err := readSet(cmd, paths)
	if err != nil {
		return nil, err
	}
	old, err := validate.ReadSet([]string{oldPath}, cmd.InOrStdin())
	if err != nil {
		return nil, fmt.Errorf("--against: %w", err)
	}
	return gitops.DiffOffline(cmd.Context(), set, old, options)
}

// renderSet prints nothing of a directory with errors, because a tool would prune what is missing.
func renderSet(cmd *cobra.Command, paths []string) error {
	for _, name := range []string{"against", "output", "prune", "set", "take-over", "allow-data-loss"} {
		if cmd.Flags().Changed(name) {
			return fmt.Errorf("--render compares nothing; leave out --%s", name)
		}
	}
	set, err := readSet(cmd, paths)
	if err != nil {
		return cli.OneLine(err)
	}
	if report := set.Result(); report.Errors > 0 {
		return errors.Join(report.Write(cmd.ErrOrStderr(), false), report.Err(false))
	}
	return set.Render(cmd.OutOrStdout(), cmd.ErrOrStderr())
}
