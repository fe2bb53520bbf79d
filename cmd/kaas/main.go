package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	_ "kaas/cmd/kaas/firstgc"
	"kaas/internal/flags"
	"kaas/internal/limits"
)

func main() { os.Exit(run(os.Args[1:])) }

// run returns the exit code: 0 after a clean end, 1 after an error, which
// stands on stderr in one line. kaas doctor and kaas diff have their own.
func run(args []string) int {
	root := rootCommand()
	root.SetArgs(args)
	root.InitDefaultCompletionCmd()
	refuseUnknownSubcommands(root)
	err := checkArguments(root, args)
	if err == nil {
		err = forwardBench(root, args)
	}
	if err == nil {
		err = root.Execute()
	}
	if errors.Is(err, errDifferences) {
		return exitDifferences
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "kaas:", withLongArgument(err, args))
		if own, ok := errors.AsType[exitError](err); ok {
			return own.exitStatus()
		}
		if cmd, _, _ := root.Find(args); cmd.Parent() == root && cmd.Name() == "diff" {
			return exitDiffFailed
		}
		return 1
	}
	return 0
}

// withLongArgument names an argument that no request can carry. The client library's error does not,
// and quotes all of it.
func withLongArgument(err error, args []string) string {
	for i, arg := range args {
		if len(arg) > limits.StringBytes {
			return fmt.Sprintf("argument %d has %d bytes, and a name or setting may have %d: %.200v",
				i+1, len(arg), limits.StringBytes, err)
		}
	}
	return err.Error()
}

// exitError has its own exit status.
type exitError interface {
	error
	exitStatus() int
}

func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "kaas",
		Short:         "A Kafka-compatible broker",
		Long:          "kaas is a message broker that implements the Apache Kafka protocol.\ndocs/compatibility.md lists the tested clients and the differences from Kafka.",
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	addVersionFlag(root)
	root.SetFlagErrorFunc(flags.ExplainError)
	root.AddCommand(append(clientCommands(), validateCommand(), diffCommand(), applyCommand())...)
	root.AddCommand(append(serverCommands(), crdsCommand(), versionCommand())...)
	groupCommands(root)
	return root
}
