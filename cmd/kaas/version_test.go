package main

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestBuildVersion(t *testing.T) {
	t.Parallel()
	const commit = "0123456789abcdef0123456789abcdef01234567"
	for _, c := range []struct{ module, revision, modified, want string }{
		{"v0.0.0-20260101000000-0123456789ab", commit, "false", "0123456789ab"},
		{"v1.2.4-0.20260101000000-0123456789ab+dirty", commit, "true", "0123456789ab-dirty"},
		{"(devel)", commit, "false", "0123456789ab"},
		{"v1.2.3", commit, "false", "v1.2.3"},
		{"v1.2.3+dirty", commit, "true", "v1.2.3-dirty"},
		{"v1.2.3", "", "", "v1.2.3"},
		{"(devel)", "", "", "unknown"},
	} {
		info := debug.BuildInfo{
			Main:     debug.Module{Version: c.module},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: c.revision}, {Key: "vcs.modified", Value: c.modified}},
		}
		if got := buildVersion(&info); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestVersionFlag(t *testing.T) {
	t.Parallel()
	for arg, want := range map[string]string{"version": versionLine() + "\n", "--version": versionLine() + "\n", "-v": versionLine() + "\n", "--version=false": "kaas is a message broker"} {
		var out strings.Builder
		root := rootCommand()
		root.SetOut(&out)
		root.SetArgs([]string{arg})
		if err := root.Execute(); err != nil || !strings.HasPrefix(out.String(), want) {
			t.Errorf("kaas %s printed %q, %v", arg, out.String(), err)
		}
	}
}
