//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// typed runs a command whose standard input is a terminal on which the keys are typed.
func (c commandLine) typed(keys, words string) (output string, err error) {
	c.t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(c.t, err)
	defer keyboard.Close()
	must(c.t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	must(c.t, err)
	terminal, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(c.t, err)
	defer terminal.Close()
	_, err = keyboard.WriteString(keys)
	must(c.t, err)
	cmd := c.command("", words)
	cmd.Stdin = terminal
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestCommandLineDeletions(t *testing.T) {
	t.Parallel()
	if targetIsKafka() {
		t.Skip("the log lines and the policy are kaas's own")
	}
	b := startBrokerWithoutDisk(t, "offsets.topic.num.partitions=1", "super.users=User:ANONYMOUS", "admin.compatibility=kafka", "audit.log.enable=true",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", `delete.topic.policy=topic == "kept" ? "Ask the owner." : ""`)
	c := commandLine{t, []string{"--bootstrap", b.Address}}
	const acl = " --principal alice --operation read --topic orders"
	c.ok("", "topics create orders kept spare")
	c.ok("", "groups reset billing --topic kept --to-earliest --execute")
	c.ok("secret", "users set alice")
	c.ok("", "acls create"+acl)

	c.prints("topics delete orders --dry-run", "topic orders would be deleted\n")
	c.fails("", "topics delete kept --dry-run", "Ask the owner")
	c.fails("", "topics delete absent --dry-run", "UNKNOWN_TOPIC_OR_PARTITION")
	c.fails("", "topics delete orders __consumer_offsets --yes", "add --internal")
	if !clusterMode() { // there the broker refuses it
		c.prints("topics delete __consumer_offsets --internal --dry-run", "topic __consumer_offsets would be deleted\n")
	}
	for _, words := range []string{"topics delete orders", "groups delete billing", "acls delete" + acl, "users delete alice"} {
		for _, keys := range []string{"\n", "no\n", "\x04"} {
			if out, err := c.typed(keys, words); err == nil || !strings.Contains(out, " on "+b.Address+"? [y/N]") || !strings.Contains(out, "nothing was deleted") {
				t.Fatalf("kaas %s, answered with %q: %v: %s", words, keys, err, out)
			}
		}
		if out, err := c.typed("y\n", words); err != nil { // it would fail if the item were gone
			t.Fatalf("kaas %s, answered with y: %v: %s", words, err, out)
		}
	}
	if out, err := c.typed("", "topics delete spare --yes"); err != nil || out != "topic spare deleted\nkaas: this was on "+b.Address+"\n" {
		t.Errorf("with --yes: %v: %s", err, out)
	}
	if out, err := (commandLine{t, nil}).typed("n\n", "trash purge orders --override log.dirs="+b.LogDir); err == nil || !strings.Contains(out, "nothing was deleted") {
		t.Errorf("trash purge: %v: %s", err, out)
	}

	const by = `"principal":"User:ANONYMOUS","host":"127.0.0.1"`
	eventually(t, 30*time.Second, func() error {
		log := b.Log()
		for start, rest := range map[string]string{
			`"a request deleted a topic","topic":"orders"`: by, `"a request deleted a group","group":"billing"`: by,
			`"a request deleted a user's credential","user":"alice"`: by, `"a request deleted a user","user":"alice"`: by,
			`"a request deleted an ACL","of":"User:alice"`:      by,
			`"a user is deleted because its KafkaUser is gone"`: `"user":"alice"`, `"validateOnly":true`: `"result":"NONE"`,
		} {
			_, after, found := strings.Cut(log, start)
			if line, _, _ := strings.Cut(after, "\n"); !found || !strings.Contains(line, rest) {
				return fmt.Errorf("the log has no line with %s and %s", start, rest)
			}
		}
		return nil
	})
	if n := strings.Count(b.Log(), "a request deleted a topic"); n != 2 {
		t.Errorf("%d deletions of topics are logged, want 2", n)
	}
}

func TestCommandLineDryRunWithV7Advertised(t *testing.T) {
	t.Parallel()
	if targetIsKafka() {
		t.Skip("Apache Kafka has no DeleteTopics v7")
	}
	c := commandLine{t, []string{"--bootstrap", startBrokerWithoutDisk(t, "unstable.api.versions.enable=true").Address}}
	c.ok("", "topics create orders")
	c.prints("topics delete orders --dry-run", "topic orders would be deleted\n")
	c.ok("", "topics describe orders")
}

func TestCommandLineNamesDevMode(t *testing.T) {
	t.Parallel()
	c := commandLine{t, []string{"--bootstrap", startOne(t, t.TempDir(), false, []string{"--dev"}).Address}}
	c.ok("x\n", "produce orders")
	for _, words := range []string{"topics create other", "topics alter orders -p 9", "topics alter orders -c retention.ms=1", "users set alice"} {
		c.fails("secret", words, "dev mode")
	}
}

func TestCommandLineNamesADamagedBatch(t *testing.T) {
	t.Parallel()
	if targetIsKafka() || clusterMode() {
		t.Skip("it edits the files of a standalone broker")
	}
	b := startBrokerWithoutDisk(t, "log.flush.interval.messages=2") // nothing is served from memory
	c := commandLine{t, []string{"--bootstrap", b.Address}}
	c.ok("", "topics create orders -p 2")
	c.ok("a\nb\n", "produce orders -p 1")
	c.ok("damaged\n", "produce orders -p 1")
	segment, err := os.OpenFile(filepath.Join(b.LogDir, "orders-1", "00000000000000000000.log"), os.O_RDWR, 0)
	must(t, err)
	defer segment.Close()
	content := make([]byte, 4096)
	n, _ := segment.Read(content) // a failure fails the write below
	_, err = segment.WriteAt([]byte("D"), int64(strings.Index(string(content[:n]), "damaged")))
	must(t, err)
	for _, flags := range []string{"--exit", "--timeout 3s"} {
		if out := c.fails("", "consume orders --from-beginning "+flags, "topic orders, partition 1, offset 2: "); out != "a\nb\n" {
			t.Errorf("printed %q before the damage", out)
		}
	}
	c.prints("consume orders --from-beginning -n 2", "a\nb\n")
}
