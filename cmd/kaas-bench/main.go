// Command kaas-bench holds the benchmark scenarios and the regression guard. `kaas bench` replaces
// itself with this program and passes on all its arguments.
//
// Started directly, `kaas-bench ARGUMENTS` is `kaas bench ARGUMENTS` of the kaas in the same directory.
package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"kaas/bench"
	"kaas/bench/generator"
	"kaas/internal/flags"
	"kaas/internal/testkit/clouddisk"
)

func main() {
	if clouddisk.IsServer() {
		os.Exit(clouddisk.Serve())
	}
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintf(os.Stderr, "kaas: %v\n", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	// The loops that a scenario starts from this binary inherit the variable.
	if os.Getenv(generator.BrokerVariable) == "" {
		self, err := os.Executable()
		if err != nil {
			return err
		}
		if err := os.Setenv(generator.BrokerVariable, filepath.Join(filepath.Dir(self), "kaas")); err != nil {
			return err
		}
		args = append([]string{"bench"}, args...)
	}
	root := &cobra.Command{Use: "kaas", SilenceUsage: true, SilenceErrors: true}
	root.SetFlagErrorFunc(flags.ExplainError)
	root.AddCommand(bench.Command())
	root.SetArgs(args)
	return root.Execute()
}
