package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestHelpGroupsEveryCommand(t *testing.T) {
	t.Parallel()
	root := rootCommand()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	if !root.AllChildCommandsHaveGroup() {
		t.Errorf("add the new command to helpGroups:\n%s", root.UsageString())
	}
}

func TestHelpHasNoEmptySection(t *testing.T) {
	t.Parallel()
	run := func(*cobra.Command, []string) {}
	root := &cobra.Command{Use: "kaas"}
	root.AddCommand(&cobra.Command{Use: "backup", Hidden: true, Run: run})
	root.AddCommand(&cobra.Command{Use: "version", Run: run})
	groupCommands(root)
	help := root.UsageString()
	if strings.Contains(help, "Back up") || !strings.Contains(help, "Other:\n  version") {
		t.Error(help)
	}
}
