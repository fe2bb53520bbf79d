//go:build !linux

package main

import (
	"fmt"

	"github.com/spf13/cobra"
)

// serverCommands only say that they need Linux.
func serverCommands() (commands []*cobra.Command) {
	for _, name := range []string{"broker", "operator", "health", "trash", "import", "doctor", "bench", "backup", "restore"} {
		commands = append(commands, &cobra.Command{
			Use: name, Hidden: true, DisableFlagParsing: true,
			RunE: func(*cobra.Command, []string) error {
				return fmt.Errorf("kaas %s needs Linux; run it in the container image, or with kubectl exec in a broker's pod", name)
			},
		})
	}
	return commands
}

func forwardBench(*cobra.Command, []string) error { return nil }
