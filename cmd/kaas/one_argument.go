//go:build linux

package main

import (
	"fmt"

	"github.com/spf13/cobra"
)

// oneArgument requires one argument that is not empty. Its error repeats none, because a URL may
// hold a signature.
func oneArgument(cmd *cobra.Command, args []string, what string) error {
	switch path := cmd.CommandPath(); {
	case len(args) > 1:
		return fmt.Errorf("%s takes one argument, not %d: %s", path, len(args), what)
	case len(args) == 0 || args[0] == "":
		return fmt.Errorf("%s needs %s; see %s --help", path, what, path)
	}
	return nil
}
