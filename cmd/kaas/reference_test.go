package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"kaas/bench"
	"kaas/internal/testkit/docs"
)

// TestGeneratedCommandLine fails when docs/reference/cli.md differs from the commands' help.
// With KAAS_GENERATE=1 (make generate) it writes the page.
func TestGeneratedCommandLine(t *testing.T) {
	t.Parallel()
	page := bytes.NewBufferString(docs.Header + "# Command line\n\n" +
		"Every command prints its section of this page with `--help`. The exit status is 0 on success and 1 after an error,\nwhich is printed to stderr.\n\n" +
		"| command | purpose |\n|---|---|\n")
	// The page shows the commands of an installation that has kaas-bench.
	root := rootCommand()
	partial, _, err := root.Find([]string{"bench"})
	if err != nil {
		t.Fatal(err)
	}
	root.RemoveCommand(partial)
	root.AddCommand(bench.Command())
	commands := visibleCommands(root)
	for _, cmd := range commands[1:] {
		fmt.Fprintf(page, "| [`%s`](#%s) | %s |\n", cmd.CommandPath(), strings.ReplaceAll(cmd.CommandPath(), " ", "-"), cmd.Short)
	}
	for _, cmd := range commands {
		writeCommand(t, page, cmd)
	}
	if err := docs.CheckOrWrite("../../docs/reference/cli.md", page.Bytes()); err != nil {
		t.Error(err)
	}
}

func visibleCommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, child := range cmd.Commands() {
		if child.IsAvailableCommand() {
			all = append(all, visibleCommands(child)...)
		}
	}
	return all
}

func writeCommand(t *testing.T, page *bytes.Buffer, cmd *cobra.Command) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	// Some defaults depend on the machine; the page must not.
	neutral := strings.NewReplacer(fmt.Sprintf("(default %q)", self), "(default: this program)",
		fmt.Sprintf("(default %q)", os.TempDir()), "(default: $TMPDIR or /tmp)")
	cmd.InitDefaultHelpFlag()
	cmd.InitDefaultVersionFlag()
	fmt.Fprintf(page, "\n## %s\n\n```text\n%s\n\nUsage:\n  %s\n", cmd.CommandPath(), strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short)), cmd.UseLine())
	if cmd.HasExample() {
		fmt.Fprintf(page, "\nExamples:\n%s\n", strings.TrimRight(cmd.Example, "\n"))
	}
	fmt.Fprintf(page, "\nFlags:\n%s", neutral.Replace(cmd.LocalFlags().FlagUsages()))
	if cmd.HasAvailableInheritedFlags() {
		fmt.Fprintf(page, "\nGlobal Flags:\n%s", neutral.Replace(cmd.InheritedFlags().FlagUsages()))
	}
	page.WriteString("```\n")
}
