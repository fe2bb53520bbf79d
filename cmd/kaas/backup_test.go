package main

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/cluster/sharedvolume"
	"kaas/internal/testkit/s3env"
	"kaas/logstore/checkpoint"
)

func refusalOf(t *testing.T, arguments ...string) string {
	root := rootCommand()
	root.SetOut(io.Discard)
	root.SetErr(io.Discard)
	root.SetArgs(arguments)
	err := root.Execute()
	if err == nil {
		t.Fatalf("kaas %s succeeds", arguments)
	}
	return err.Error()
}

func TestBackupRefusesAnUnknownOverride(t *testing.T) {
	if got := refusalOf(t, "backup", t.TempDir(), "--override", "log.dirs="+t.TempDir(), "--override", "log.dris=x"); !strings.Contains(got, `"log.dris" is unknown`) {
		t.Error(got)
	}
}

func TestBackupsAndUnfinishedRestoresAreLeftAlone(t *testing.T) {
	for name, want := range map[string]string{checkpoint.MetaName: "run kaas restore again", checkpoint.BackupName: "use kaas restore"} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(checkpoint.UnfinishedRestore), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, command := range [][]string{
			{"broker", "--standalone", "--override", "log.dirs=" + dir, "--override", "http.address=", "--override", "listeners=PLAINTEXT://127.0.0.1:0"},
			{"doctor", dir}, {"doctor", dir, "--repair"},
		} {
			if got := refusalOf(t, command...); !strings.Contains(got, want) {
				t.Errorf("kaas %s: %s", command, got)
			}
		}
		if _, err := sharedvolume.Open(t.Context(), sharedvolume.Options{Dirs: []string{dir}, Logger: slog.New(slog.DiscardHandler)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("cluster mode: %v", err)
		}
		if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
			t.Errorf("the directory with %s has %v, %v", name, entries, err)
		}
	}
}

func TestRestoreRefusesFlagsWithoutEffect(t *testing.T) {
	if err := s3env.Setenv("http://127.0.0.1:1"); err != nil {
		t.Fatal(err)
	}
	for arguments, want := range map[string]string{
		"dir --at 1h":                   "--at needs s3://",
		"dir --copy":                    "--copy needs s3://",
		"dir --namespace kaas":          "need --kubernetes",
		"s3://bucket --list --at 1h":    "exclude each other",
		"s3://bucket --copy --force":    "exclude each other",
		"s3://bucket --at yesterday":    `--at: "yesterday" is not a time`,
		"s3://bucket --at=":             "is not a time",
		"s3:/bucket":                    "is not s3://bucket/prefix",
		"https://bucket/prefix --force": "AWS_ENDPOINT_URL",
	} {
		dir := filepath.Join(t.TempDir(), "data")
		if got := refusalOf(t, strings.Fields("restore --override log.dirs="+dir+" "+arguments)...); !strings.Contains(got, want) {
			t.Errorf("kaas restore %s: %s", arguments, got)
		}
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("kaas restore %s makes the log directory", arguments)
		}
	}
}

func TestRepeatedNameIsRefused(t *testing.T) {
	const set = "configs set --bootstrap 127.0.0.1:1 key=value "
	for _, arguments := range []string{
		"restore " + t.TempDir() + " --topic a --topic b",
		set + "-t a --topic b",
		set + "--group a --group b",
		set + "--broker 1 --broker 2",
		set + "--client-metrics a --client-metrics b",
	} {
		if got := refusalOf(t, strings.Fields(arguments)...); !strings.Contains(got, "may be given once") {
			t.Errorf("kaas %s: %s", arguments, got)
		}
	}
}

func TestMissingOrSurplusArgument(t *testing.T) {
	for arguments, want := range map[string]string{
		"restore":                 "kaas restore needs the backup's directory, s3://bucket/prefix or azblob://",
		"backup":                  "kaas backup needs the backup's directory",
		"doctor volume":           "kaas doctor volume needs a directory",
		"trash restore":           "kaas trash restore needs a topic's name or id",
		"restore a b?sig=hunter2": "kaas restore takes one argument, not 2",
	} {
		got := refusalOf(t, strings.Fields(arguments)...)
		if !strings.HasPrefix(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("kaas %s: %s", arguments, got)
		}
	}
}
