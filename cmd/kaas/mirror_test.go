//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

// runClient runs a command in this process. The words of line are its arguments.
func runClient(t *testing.T, line string) (stdout, stderr string, err error) {
	var out, notices strings.Builder
	root := rootCommand()
	root.SetArgs(strings.Fields(line))
	root.SetIn(strings.NewReader("one\ntwo\n"))
	root.SetOut(&out)
	root.SetErr(&notices)
	err = root.ExecuteContext(t.Context())
	return out.String(), notices.String(), err
}

func mustRunClient(t *testing.T, line string) string {
	t.Helper()
	stdout, stderr, err := runClient(t, line)
	if err != nil {
		t.Fatalf("kaas %s: %v\n%s%s", line, err, stdout, stderr)
	}
	return stdout
}

func TestMirrorUsersGivesAnotherBrokerTheSameRules(t *testing.T) {
	t.Parallel()
	start := func(dir string) string {
		return " -b " + kafkaAddress(startProcess(t, onFreePorts("--override", "log.dirs="+dir,
			"--override", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"--override", "super.users=User:ANONYMOUS", "--override", "admin.compatibility=kafka")...).awaitReady())
	}
	source := start(t.TempDir())
	password := filepath.Join(t.TempDir(), "password")
	testutil.Must(t, os.WriteFile(password, []byte("hunter2-hunter2"), 0o600))
	for _, line := range []string{
		"users set only-login --password-file " + password,
		"acls create --principal * --operation read --topic orders --group billing",
		"acls create --principal CN=bob,O=Shop --operation read --topic orders --deny --host 192.0.2.7",
		"quotas set --user alice producer_byte_rate=10485760",
		"quotas set --client-id loader consumer_byte_rate=2048",
	} {
		mustRunClient(t, line+source)
	}
	manifests, notices, err := runClient(t, "mirror users"+source)
	if err != nil || !strings.Contains(notices, "passwords cannot be fetched") || !strings.Contains(manifests, "only-login") {
		t.Fatalf("got %v\n%s%s", err, manifests, notices)
	}
	dir := t.TempDir()
	target, resources := start(dir), filepath.Join(dir, "resources")
	file := filepath.Join(t.TempDir(), "users.yaml")
	testutil.Must(t, os.WriteFile(file, []byte(manifests), 0o600))
	mustRunClient(t, "validate --strict "+file)
	testutil.Must(t, os.Rename(file, filepath.Join(resources, "users.yaml")))
	for _, list := range []string{"acls list", "quotas list"} {
		want := mustRunClient(t, list+source)
		testutil.Await(t, "the target has\n"+want, func() bool { return mustRunClient(t, list+target) == want })
	}
}

func TestMirrorUsersOfAClusterWithoutAuthorizer(t *testing.T) {
	t.Parallel()
	manifests, notices, err := runClient(t, "mirror users -b "+kaastest.Start(t).Address())
	if err != nil || strings.Contains(manifests, "kind:") || !strings.Contains(notices, "no authorizer") {
		t.Errorf("got %v\n%s%s", err, manifests, notices)
	}
}
