package bench

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestBadFlagsAreRefusedBeforeARun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, missing := filepath.Join(dir, "file"), filepath.Join(dir, "missing")
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, bad := range [][]string{
		{"--starts", "0"}, {"--recovery-megabytes", "-1"}, {"--megabytes", "9999999999999"}, {"--rounds", "9223372036854775807"},
		{"--kubernetes-topics", "0"}, {"--warm-up", "-1s"}, {"--row-warm-up", "-1s"}, {"--launcher", missing},
		{"--data", missing}, {"--data", file}, {"--results", file},
		{"--rounds", "0", "compare"}, {"--results", file, "compare"},
	} {
		command := Command()
		command.SetOut(io.Discard)
		command.SetErr(io.Discard)
		// No scenario has this name, so nothing runs if the flag is accepted.
		command.SetArgs(append(bad[2:], "--rows", "unknown", "--results", "", bad[0], bad[1]))
		if err := command.Execute(); err == nil || !strings.HasPrefix(err.Error(), bad[0]) || !strings.Contains(err.Error(), bad[1]) {
			t.Errorf("%v: %v", bad, err)
		}
	}
}
