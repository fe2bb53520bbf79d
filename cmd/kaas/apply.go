package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
	"kaas/cmd/kaas/gitops"
)

const applyHelp = `Make a broker match the manifests in the paths, with your login, and wait until each resource is
Ready. A PATH is a directory, a file, or - for standard input. The plan is that of kaas diff. The
files are only read, and a second run changes nothing.

Nothing is written if a manifest is invalid, if a change would be refused, or if one destroys
data and --allow-data-loss is not given. If a run is interrupted, the next one completes it.

A set owns the resources that it creates, and adopts those that it lists and no set owns. Only
--prune deletes, and only what the set owns. A pruned topic goes to the trash, and comes back when
its manifest does.

--timeout bounds each request, and the time in which no resource becomes Ready.`

func applyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "apply PATH...", Short: "Make a broker match manifests", Long: applyHelp,
		Example: "  kaas apply resources/ --set platform\n  kaas apply resources/ --set platform --prune --allow-data-loss\n" +
			"  kustomize build overlays/production | kaas apply - --set platform",
	}
	f := addPlanFlags(cmd, "text", "json")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		out, asText := cmd.OutOrStdout(), f.format.name == "text"
		plans := 0
		show := func(plan *gitops.Plan) error {
			plans++
			if plans > 1 {
				fmt.Fprintln(cmd.ErrOrStderr(), "kaas: a write has met another change or a busy broker, so the rest was planned again")
			}
			if !asText {
				return nil
			}
			return plan.WriteText(out)
		}
		var result *gitops.Plan
		err := f.online(cmd, args, func(ctx context.Context, run *gitops.Run) (err error) {
			result, err = run.Apply(ctx, show)
			return err
		})
		switch {
		case !asText:
			err = errors.Join(err, f.format.write(out, result))
		case err == nil && len(result.Changes) == 0:
			_, err = fmt.Fprintln(out, "Nothing has changed, and every resource is Ready.")
		case err == nil:
			_, err = fmt.Fprintln(out, "Applied, and every resource is Ready.")
		}
		return cli.OneLine(err)
	}
	return cmd
}
