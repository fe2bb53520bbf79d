//go:build linux

package main

import (
	"fmt"
	"io"
	"net/http"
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

func TestWritesToAMirroredTopicSayWhy(t *testing.T) {
	t.Parallel()
	at := " -b " + kaastest.Start(t, kaastest.WithTopic("copy", 1, "mirror.state=following")).Address()
	awaitText(t, "is mirrored, and takes no records until kaas mirror promote", func() string {
		_, _, err := runClient(t, "produce copy --timeout 1s"+at)
		return fmt.Sprint(err)
	})
}

// awaitText waits until the words of what get returns contain want.
func awaitText(t *testing.T, want string, get func() string) {
	t.Helper()
	last := ""
	defer func() {
		if t.Failed() {
			t.Log(last)
		}
	}()
	testutil.Await(t, "the text has "+want, func() bool {
		last = get()
		return strings.Contains(strings.Join(strings.Fields(last), " "), want)
	})
}

func TestMirrorIsShownAndPromoted(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	address := kaastest.Start(t, kaastest.WithTopic("orders", 1), kaastest.WithTopic("payments", 1)).Address()
	source, file := " -b "+address, filepath.Join(t.TempDir(), "source.properties")
	testutil.Must(t, os.WriteFile(file, []byte("bootstrap.servers="+address), 0o600))
	mustRunClient(t, "produce orders"+source)
	mustRunClient(t, "groups reset billing --topic orders --to-earliest --execute"+source)
	ready := startProcess(t, onFreePorts("--override", "mirror.source.config="+file, "--override", "mirror.sync.interval.ms=100")...).awaitReady()
	target := " -b " + kafkaAddress(ready)
	client := func(line string) func() string {
		return func() string {
			stdout, _, _ := runClient(t, line+target) // a problem is part of the output
			return stdout
		}
	}
	page := func(path string) func() string {
		return func() string {
			response, err := http.Get("http://" + ready["http"].(string) + path)
			testutil.Must(t, err)
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			testutil.Must(t, err)
			return string(body)
		}
	}
	awaitText(t, "orders 0 following 2 2 0", client("mirror status orders"))
	awaitText(t, "payments 1 following 0", client("mirror status"))
	awaitText(t, `kaas_mirror_partitions{state="following"} 2`, page("/metrics"))
	awaitText(t, address, page("/console/mirror"))
	awaitText(t, "Mirror lag", page("/console/"))

	if _, _, err := runClient(t, "mirror promote orders --timeout 3s"+target); err == nil || !strings.Contains(err.Error(), "nothing was promoted") {
		t.Errorf("got %v", err)
	}
	mustRunClient(t, "mirror promote orders"+target)
	mustRunClient(t, "produce orders"+target)
	awaitText(t, "orders already promoted payments promoted", client("mirror promote --all --force"))
	mustRunClient(t, "topics alter orders --partitions 2"+target)
	awaitText(t, "orders 2 promoted", client("mirror status"))
	mustRunClient(t, "mirror status"+target)

	mustRunClient(t, "produce orders"+source)
	awaitText(t, "problem: orders-0: the source has records beyond the promotion", client("mirror status"))
	awaitText(t, `kaas_mirror_left_behind_offsets{topic="orders"} 2`, page("/metrics"))
}

func TestForcedPromotionNeedsNoSource(t *testing.T) {
	t.Parallel()
	target := " -b " + kaastest.Start(t, kaastest.WithTopic("local", 1)).Address()
	if _, notices, err := runClient(t, "mirror status"+target); err != nil || !strings.Contains(notices, "nothing is mirrored") {
		t.Errorf("got %q, %v", notices, err)
	}
	mustRunClient(t, "topics create orders --partitions 2 --config mirror.state=following"+target)
	for line, want := range map[string]string{
		"mirror status":                       "mirroring has a problem",
		"mirror status local":                 "topic local is not mirrored",
		"mirror promote orders":               "mirror.source.config is not set",
		"mirror promote --force orders local": "topic local is not mirrored",
		"mirror promote --force absent":       "UNKNOWN_TOPIC_OR_PARTITION",
		"mirror promote --all orders":         "either the names of topics or --all",
	} {
		if _, _, err := runClient(t, line+target); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("kaas %s: got %v, want %q", line, err, want)
		}
	}
	for range 2 {
		mustRunClient(t, "mirror promote orders --force --timeout 10s"+target)
	}
	mustRunClient(t, "produce orders"+target)
}
