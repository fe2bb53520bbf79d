package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
)

// version is set by the Makefile (git describe).
var version = ""

func versionText() string {
	if version != "" {
		return version
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		return buildVersion(info)
	}
	return "unknown"
}

// buildVersion is the version of a plain go build or go install: the tag or else the commit, with
// "-dirty" for uncommitted changes. The Go tool records neither outside git or with -buildvcs=false.
func buildVersion(info *debug.BuildInfo) string {
	var revision, dirty string
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision":
			revision = setting.Value[:min(len(setting.Value), 12)]
		case setting.Key == "vcs.modified" && setting.Value == "true":
			dirty = "-dirty"
		}
	}
	// For a commit without a tag, the module's version is a pseudo-version that ends with the commit.
	module := strings.TrimSuffix(info.Main.Version, "+dirty")
	if strings.HasPrefix(module, "v") && (revision == "" || !strings.HasSuffix(module, revision)) {
		return module + dirty
	}
	if revision != "" {
		return revision + dirty
	}
	return "unknown"
}

func versionLine() string {
	return fmt.Sprintf("kaas %s (%s, %s/%s)", versionText(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Example: "  kaas version",
		Args:    cobra.NoArgs,
		RunE:    printVersion,
	}
}

func printVersion(cmd *cobra.Command, _ []string) error {
	_, err := fmt.Fprintln(cmd.OutOrStdout(), versionLine())
	return err
}

// addVersionFlag replaces cobra's own flag, which needs text/template for any other format than its default.
// TestUnusedMethodsAreDropped says what that costs.
func addVersionFlag(root *cobra.Command) {
	asked := root.Flags().BoolP("version", "v", false, "version for kaas")
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if *asked {
			return printVersion(cmd, args)
		}
		return cmd.Help()
	}
}
