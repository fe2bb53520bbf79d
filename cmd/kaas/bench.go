//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	loadgen "kaas/bench/generator"
)

const (
	benchProgram = "kaas-bench"
	benchMissing = "the program kaas-bench is neither beside kaas nor in PATH; the packages contain it, and make kaas-bench builds it"
)

// benchCommand has the subcommands that kaas runs itself. Its own help and its error are reached
// only when forwardBench finds no kaas-bench.
func benchCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:                "bench",
		Short:              loadgen.BenchSummary,
		Long:               loadgen.BenchSummary + ".\n\nOnly load and frames are available, because\n" + benchMissing + ".",
		Args:               cobra.ArbitraryArgs,
		FParseErrWhitelist: cobra.FParseErrWhitelist{UnknownFlags: true},
		RunE: func(*cobra.Command, []string) error {
			return errors.New("only bench load and bench frames are available: " + benchMissing)
		},
	}
	cmd.AddCommand(loadgen.Command(), loadgen.FramesCommand())
	return cmd
}

// forwardBench replaces this process with kaas-bench if that is installed and args run one of its
// commands, ask for its help or complete it. Otherwise it returns nil.
func forwardBench(root *cobra.Command, args []string) error {
	words := args
	if len(words) > 1 && (words[0] == cobra.ShellCompRequestCmd || words[0] == cobra.ShellCompNoDescRequestCmd) {
		words = words[1 : len(words)-1] // the last word is being typed
	}
	if len(words) > 0 && words[0] == "help" {
		words = words[1:]
	}
	if cmd, _, err := root.Find(words); err != nil || cmd.CommandPath() != "kaas bench" {
		return nil // Execute reports an unknown command
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find %s: %w", benchProgram, err)
	}
	for _, name := range []string{filepath.Join(filepath.Dir(self), benchProgram), benchProgram} {
		path, err := exec.LookPath(name)
		if err != nil {
			continue
		}
		if err := os.Setenv(loadgen.BrokerVariable, self); err != nil {
			return err
		}
		return fmt.Errorf("run %s: %w", path, syscall.Exec(path, append([]string{path}, args...), os.Environ()))
	}
	return nil
}
