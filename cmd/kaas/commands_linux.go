package main

import "github.com/spf13/cobra"

// serverCommands run a broker or work on its files.
func serverCommands() []*cobra.Command {
	return []*cobra.Command{
		brokerCommand(), operatorCommand(), healthCommand(), trashCommand(), importCommand(),
		doctorCommand(), benchCommand(), backupCommand(), restoreCommand(),
	}
}
