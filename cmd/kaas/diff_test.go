package main

import (
	"os"
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestExitStatusOfDiff(t *testing.T) {
	t.Parallel()
	dirWith := func(retentionMs string) string {
		dir := t.TempDir()
		manifest := "apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata: {name: a}\nspec: {config: {retention.ms: " + retentionMs + "}}\n"
		testutil.Must(t, os.WriteFile(filepath.Join(dir, "a.yaml"), []byte(manifest), 0o600))
		return dir
	}
	short, long := dirWith("604"), dirWith("604800000")
	for want, cases := range [][][]string{
		{{short, "--against", short}, {short, "--render"}},
		{{long, "--against", short}, {short, "--against", long, "--allow-data-loss"}, {long, "--against", t.TempDir()}},
		{
			{}, {short, "--against", long}, {short, "--nonsense"}, {short, "--against", short, "-o", "yaml"},
			{short, "--against", ""}, {short, "--against", short + "/absent"}, {t.TempDir(), "--against", short},
			{short + "\r", "--render"}, {dirWith("ten"), "--render"},
		},
	} {
		for _, args := range cases {
			if got := run(append([]string{"diff"}, args...)); got != want {
				t.Errorf("kaas diff %q exits with %d, want %d", args, got, want)
			}
		}
	}
}
