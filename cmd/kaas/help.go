package main

import (
	"slices"

	"github.com/spf13/cobra"
)

const otherCommands = "Other:"

// helpGroups are the sections of kaas --help, in order.
var helpGroups = []struct {
	title    string
	commands []string
}{
	{"Run a broker:", []string{"broker", "operator", "health", "validate", "crds"}},
	{"Work with topics and records:", []string{"topics", "produce", "consume", "schemas", "groups", "transactions"}},
	{"Manage a cluster:", []string{"cluster", "clients", "configs", "users", "acls", "quotas"}},
	{"Run it from git:", []string{"diff", "apply"}},
	{"Back up and repair:", []string{"backup", "restore", "trash", "doctor"}},
	{"Move from another cluster:", []string{"import", "mirror"}},
	{otherCommands, []string{"profiles", "bench", "version"}},
}

// groupCommands leaves out a section whose commands are all hidden, as on macOS and Windows.
func groupCommands(root *cobra.Command) {
	for _, group := range helpGroups {
		for _, cmd := range root.Commands() {
			if cmd.Hidden || !slices.Contains(group.commands, cmd.Name()) {
				continue
			}
			cmd.GroupID = group.title
			if !root.ContainsGroup(group.title) {
				root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
			}
		}
	}
	root.SetHelpCommandGroupID(otherCommands)
	root.SetCompletionCommandGroupID(otherCommands)
}
