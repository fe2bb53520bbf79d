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

func TestDiffJudgesTheDefaultsOfServerProperties(t *testing.T) {
	t.Parallel()
	dirWith := func(properties string) string {
		dir := t.TempDir()
		manifest := "apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata: {name: a}\n"
		testutil.Must(t, os.WriteFile(filepath.Join(dir, "a.yaml"), []byte(manifest), 0o600))
		if properties != "" {
			testutil.Must(t, os.WriteFile(filepath.Join(dir, "server.properties"), []byte(properties), 0o600))
		}
		return dir
	}
	day, hour, none := dirWith("log.retention.hours=24"), dirWith("log.retention.minutes=60"), dirWith("")
	for _, c := range []struct {
		args []string
		want int
	}{
		{[]string{hour, "--against", day}, exitDiffFailed},
		{[]string{hour, "--against", day, "--allow-data-loss"}, exitDifferences},
		{[]string{day, "--against", hour}, 0},
		{[]string{hour, "--against", dirWith("log.retention.ms=3600000")}, 0},
		{[]string{hour, "--against", none}, 0},
		{[]string{none, "--against", dirWith("log.retention.ms=-1")}, 0},
	} {
		if got := run(append([]string{"diff"}, c.args...)); got != c.want {
			t.Errorf("kaas diff %q exits with %d, want %d", c.args, got, c.want)
		}
	}
}
