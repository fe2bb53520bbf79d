//go:build e2e

package e2e

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
)

// commandLine runs the client commands of kaas against one listener. With KAAS_E2E_TARGET=kafka,
// that is Apache Kafka's.
type commandLine struct {
	t     *testing.T
	flags []string
}

func (c commandLine) command(stdin, words string) *exec.Cmd {
	cmd := exec.CommandContext(testContext(c.t), os.Getenv("KAAS_BIN"), append(strings.Fields(words), c.flags...)...)
	cmd.Stdin = strings.NewReader(stdin)
	return cmd
}

func (c commandLine) try(stdin, words string) (stdout, stderr string, err error) {
	var out, problems strings.Builder
	cmd := c.command(stdin, words)
	cmd.Stdout, cmd.Stderr = &out, &problems
	err = cmd.Run()
	return out.String(), problems.String(), err
}

func (c commandLine) ok(stdin, words string) string {
	c.t.Helper()
	stdout, stderr, err := c.try(stdin, words)
	if err != nil {
		c.t.Fatalf("kaas %s: %v: %s", words, err, stderr)
	}
	return stdout
}

func (c commandLine) prints(words, want string) {
	c.t.Helper()
	if got := c.ok("", words); got != want {
		c.t.Errorf("kaas %s printed %.300q, want %.300q", words, got, want)
	}
}

// shows waits for a text in the output, whose white space is reduced to single spaces.
func (c commandLine) shows(words, want string) {
	c.t.Helper()
	eventually(c.t, 30*time.Second, func() error {
		stdout, stderr, err := c.try("", words)
		if err != nil || !strings.Contains(strings.Join(strings.Fields(stdout), " "), want) {
			return fmt.Errorf("kaas %s: %v, want %q in:\n%s%s", words, err, want, stdout, stderr)
		}
		return nil
	})
}

func (c commandLine) fails(stdin, words, want string) (stdout string) {
	c.t.Helper()
	stdout, stderr, err := c.try(stdin, words)
	exit, _ := errors.AsType[*exec.ExitError](err)
	if exit == nil || exit.ExitCode() != 1 || strings.Count(stderr, "\n") != 1 || !strings.Contains(stderr, want) || strings.Contains(stderr, "-secret") {
		c.t.Errorf("kaas %s: %v, want status 1 and one line with %q, got %q", words, err, want, stderr)
	}
	return stdout
}

// follow starts a command and returns after its first line.
func (c commandLine) follow(words string) (*exec.Cmd, io.Closer) {
	c.t.Helper()
	cmd := c.command("", words)
	out, err := cmd.StdoutPipe()
	must(c.t, err)
	must(c.t, cmd.Start())
	_, err = bufio.NewReader(out).ReadString('\n')
	must(c.t, err)
	return cmd, out
}

func TestCommandLine(t *testing.T) {
	t.Parallel()
	b := startBrokerWithoutDisk(t, "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
	for name, test := range map[string]func(commandLine, *harness.Broker){
		"topics": commandLineTopics, "records": commandLineRecords, "groups": commandLineGroups, "transactions": commandLineTransactions,
		"search": commandLineSearch, "schemas": commandLineSchemas, "settings": commandLineSettings, "aborts": commandLineAborts,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(commandLine{t, []string{"--bootstrap", b.Address}}, b)
		})
	}
}

func commandLineTopics(c commandLine, b *harness.Broker) {
	c.prints("topics create first second -p 2 -c retention.ms=86400000", "topic first created\ntopic second created\n")
	mustContain(c.t, c.fails("", "topics create first third", "TOPIC_ALREADY_EXISTS"), "topic third created")
	c.prints("topics create first --if-not-exists", "topic first unchanged\n")
	c.fails("", "topics alter first -p 1 -c retention.ms=1", "INVALID_PARTITIONS")
	c.fails("", "topics alter first -p 9 -c no.such.key=1", "INVALID_CONFIG")
	c.shows("topics describe first", "first retention.ms 86400000")
	c.ok("", "topics alter first -p 3 --delete-config retention.ms")
	c.shows("topics list", "first 3 1")
	c.shows("topics describe first -o json", `"configs": []`)
	c.shows("cluster", "BROKER HOST PORT")
	mustContain(c.t, run(c.t, nil, os.Getenv("KAAS_BIN"), "__complete", "consume", "--bootstrap", b.Address, "sec"), "second\n")
	mustContain(c.t, c.fails("", "topics delete absent second", "topic absent"), "topic second deleted")
	c.fails("", "topics describe absent", "kaas topics create")
	c.fails("", "consume absent", "does not exist")
	c.fails("", "topics lsit", "unknown command")
	commandLine{c.t, []string{"--bootstrap", freeAddress(c.t)}}.fails("", "topics list", "connection refused")
}

func commandLineRecords(c commandLine, _ *harness.Broker) {
	c.ok("", "topics create lines copy -p 1 -c max.message.bytes=4000000")
	c.prints("consume lines --from-beginning --exit", "")
	lines := "one\n\n\x00\xff\r\n" + strings.Repeat("x", 3_000_000) + "\nlast"
	c.ok(lines, "produce lines")
	c.prints("consume lines --from-beginning --exit", lines+"\n")
	c.ok("a\nb\xfe", "produce lines --input raw -z zstd")
	c.prints("consume lines --offset -1 --exit --raw", "a\nb\xfe")
	c.ok("k:v:w\n", "produce lines -K : -H h=1 -p 0")
	c.prints("consume lines --offset 6 -n 1 --print offset,headers,key,value", "6\th=1\tk\tv:w\n")
	c.ok(`{"key":"k","value":null}`, "produce lines --input json")
	c.prints("consume lines --from-time 1h -n 1", "one\n")
	c.prints("consume lines --from-time 2999-01-01 --exit", "")

	c.ok(c.ok("", "consume lines --from-beginning --exit -o json"), "produce copy --input json")
	const all = " --from-beginning --exit --print headers,key,value"
	c.prints("consume copy"+all, c.ok("", "consume lines"+all))
	c.shows("consume copy --offset -1 --exit -o json", `"key":"k","value":null`)
	c.shows("consume copy --offset 1 -n 1 -o json", `"key":null,"value":""`)

	c.fails("fits\n"+strings.Repeat("x", 4_000_001), "produce lines", "line 2")
	c.fails(strings.Repeat("x", 4_100_000), "produce lines --max-message-bytes 5000000", "MESSAGE_TOO_LARGE")
	c.fails("k:v\nnone\n", "produce lines -K :", "1 record was acknowledged")
	c.fails("x\n", "produce lines -p 1", "no partition 1")
	c.ok("\ufeffa:one\r\nb:two\r\n \r\n\r\n", "produce copy -K :")
	c.ok("\xff\xfe{\x00\"\x00v\x00a\x00l\x00u\x00e\x00\"\x00:\x00\"\x00\xfc\x00\"\x00}\x00\r\x00\n\x00", "produce copy --input json")
	c.ok("\ufeffkept\r\n", "produce copy --input binary-lines")
	c.ok("\xff\xfea\r\n", "produce copy --input raw")
	c.prints("consume copy --offset -5 --exit --print key,value", "a\tone\nb\ttwo\n\tü\n\t\ufeffkept\r\n\t\xff\xfea\r\n\n")
	commandLine{c.t, append([]string{"--group", "billing\r"}, c.flags...)}.fails("", "consume copy --exit", "argument 5 has a carriage return")
	c.ok("x\n", "produce automatic")
	cmd, out := c.follow("consume automatic --from-beginning")
	must(c.t, out.Close())
	must(c.t, cmd.Wait())
}

func commandLineGroups(c commandLine, b *harness.Broker) {
	c.ok("", "topics create work -p 2")
	c.ok("a\nb\nc\nd\n", "produce work -p 1")
	c.prints("consume work -g billing --from-beginning -n 1", "a\n")
	c.shows("groups describe billing", "billing work 1 1 4 3")
	c.prints("consume work -g billing --exit", "b\nc\nd\n")
	c.prints("consume work -g billing --exit", "")
	c.shows("groups reset billing --topic work:1 --to-earliest", "billing work 1 4 0")
	c.shows("groups describe billing", "billing work 1 4 4 0")
	c.ok("", "groups reset billing --all-topics --shift-by -2 --execute")
	cmd, _ := c.follow("consume work -g billing")
	c.fails("", "groups reset billing --all-topics --to-latest --execute", "stop its consumers")
	c.fails("", "groups delete billing", "NON_EMPTY_GROUP")
	must(c.t, cmd.Process.Signal(os.Interrupt))
	must(c.t, cmd.Wait())
	var groups []struct {
		State string
		Lag   int
	}
	must(c.t, json.Unmarshal([]byte(c.ok("", "groups describe billing -o json")), &groups))
	if len(groups) != 1 || groups[0].State != "Empty" || groups[0].Lag != 0 {
		c.t.Errorf("after SIGINT the group is %+v, want it Empty and without lag", groups)
	}
	c.prints("groups delete billing", "group billing deleted\n")
	c.fails("", "groups describe billing", "GROUP_ID_NOT_FOUND")

	beyond := kadm.Offsets{}
	beyond.AddOffset("work", 0, 0, -1)
	beyond.AddOffset("work", 1, 9999, -1)
	must(c.t, b.Admin(c.t).CommitAllOffsets(testContext(c.t), "restored", beyond))
	c.fails("", "consume work -g restored --exit --command-config "+secretFile(c.t, []byte("auto.offset.reset=none")), "no valid offset for partition 1")
	for flag, want := range map[string]string{"--exit": "", "--from-beginning": "a\nb\nc\nd\n"} {
		must(c.t, b.Admin(c.t).CommitAllOffsets(testContext(c.t), "restored", beyond))
		c.prints("consume work -g restored --exit "+flag, want)
	}
	c.shows(fmt.Sprintf("groups reset restored --topic work:1 --to-time %d", time.Now().Unix()+60), "restored work 1 4 4")

	b.Client(c.t, kgo.ConsumerGroup("new\x1b[2J"), kgo.ConsumeTopics("work"), kgo.ServerSideBalancer())
	c.shows("groups list", `new\x1b[2J consumer`)
	c.shows("groups describe new\x1b[2J", "consumer Stable")
}

// commandLineTransactions ends with an aborted record just before the last stable offset.
func commandLineTransactions(c commandLine, b *harness.Broker) {
	c.ok("", "topics create ledger -p 1")
	ctx := testContext(c.t)
	begin := func(id string) *kgo.Client {
		client := b.Client(c.t, kgo.TransactionalID(id))
		must(c.t, client.BeginTransaction())
		must(c.t, client.ProduceSync(ctx, &kgo.Record{Topic: "ledger", Value: []byte(id), Timestamp: time.Now().Add(-time.Hour)}).FirstErr())
		return client
	}
	must(c.t, begin("committed").EndTransaction(ctx, kgo.TryCommit))
	c.shows("consume ledger --from-beginning --exit --read-committed", "committed")
	aborted := begin("aborted")
	open := begin("open")
	must(c.t, aborted.EndTransaction(ctx, kgo.TryAbort))
	c.shows("topics describe ledger", " 0 5")
	c.prints("consume ledger --from-beginning --exit --read-committed", "committed\n")
	c.prints("consume ledger --from-beginning --exit", "committed\naborted\nopen\n")

	c.ok("", "groups reset auditors --topic ledger --to-offset 1 --execute")
	c.shows("groups describe auditors --time-lag", "auditors ledger 0 1 5 4 - 36")
	must(c.t, open.EndTransaction(ctx, kgo.TryAbort))
	c.shows("groups describe auditors --time-lag", "auditors ledger 0 1 6 5 - 0")
}

func TestCommandLineLogins(t *testing.T) {
	t.Parallel()
	s := startSecureBroker(t)
	with := func(listener string, properties ...string) commandLine {
		file := secretFile(t, []byte(strings.Join(properties, "\n")))
		return commandLine{t, []string{"--bootstrap", s.listeners[listener], "--command-config", file}}
	}
	trust := "ssl.truststore.type=PEM\nssl.truststore.location=" + s.ca.file
	login := func(mechanism, user, password string) commandLine {
		return with("SASL_SSL", "security.protocol=SASL_SSL", trust, "sasl.mechanism="+mechanism,
			fmt.Sprintf("sasl.jaas.config=%sscram.ScramLoginModule required username=%q password=%q;", jaasModules, user, password))
	}
	admin, alice := login("PLAIN", "admin", "admin-secret"), login("SCRAM-SHA-512", "alice", "alice-secret")
	admin.ok("", "topics create orders")
	admin.ok("alice-secret\n", "users set alice")
	admin.shows("users list", "alice SCRAM-SHA-512")
	admin.ok("", "acls create --principal alice --operation read --topic ord --prefixed")
	admin.shows("acls list --topic orders -o json", `"resourceName": "ord", "patternType": "PREFIXED", "operation": "READ"`)
	alice.shows("topics list", "orders")
	alice.fails("x\n", "produce orders", "_AUTHORIZATION_FAILED")
	alice.fails("", "consume orders --group denied", "GROUP_AUTHORIZATION_FAILED")
	alice.fails("", "topics delete orders", "TOPIC_AUTHORIZATION_FAILED")
	alice.fails("", "users list", "CLUSTER_AUTHORIZATION_FAILED")
	admin.ok("", "acls create --principal alice --operation write --topic orders")
	alice.shows("produce orders --input raw -o json", `"records": 1`)
	admin.fails("", "acls delete --principal alice --operation read --topic orders", "there is no ACL")
	admin.ok("", "acls delete --principal alice --operation read --topic ord --prefixed")
	admin.prints("users delete alice", "user alice deleted\n")
	admin.fails("", "users delete nobody", "no SCRAM credentials")

	login("SCRAM-SHA-256", "scram256", "scram256-secret").ok("", "cluster")
	with("MTLS", "security.protocol=SSL", trust, "ssl.keystore.type=PEM", "ssl.keystore.location="+s.ca.issue(t, "admin", time.Hour)).shows("topics list", "orders")
	with("SASL_SSL", "security.protocol=SASL_SSL", trust, "sasl.mechanism=OAUTHBEARER",
		"sasl.oauthbearer.token.endpoint.url=file://"+secretFile(t, []byte(s.issuer.token(t, "admin", nil, nil)))).shows("topics list", "orders")

	login("PLAIN", "admin", "wrong-secret").fails("", "cluster", "SASL_AUTHENTICATION_FAILED")
	with("SSL").fails("", "cluster", "security.protocol=PLAINTEXT")
	with("SASL_PLAINTEXT").fails("", "cluster", "security.protocol=PLAINTEXT")
	with("PLAINTEXT", "security.protocol=SSL", trust).fails("", "cluster", "security.protocol=SSL")
	stranger := "ssl.truststore.type=PEM\nssl.truststore.location=" + newCertificateAuthority(t).file
	with("SSL", "security.protocol=SSL", stranger).fails("", "cluster", "ssl.truststore.location")
	with("SSL", "security.protocol=SSL", stranger, "ssl.endpoint.identification.algorithm=").fails("", "cluster", "ssl.truststore.location")
}

func TestCommandLineLosesItsBroker(t *testing.T) {
	t.Parallel()
	b := startBrokerWithoutDisk(t)
	c := commandLine{t, []string{"--bootstrap", b.Address, "--timeout", "3s"}}
	b.CreateTopic(t, "orders", 1, nil)
	producer := c.command("", "produce orders")
	producer.Stdin = nil
	in, err := producer.StdinPipe()
	must(t, err)
	must(t, producer.Start())
	_, err = io.WriteString(in, "acknowledged\n")
	must(t, err)
	consumer, _ := c.follow("consume orders --from-beginning")
	b.Kill()
	_, err = io.WriteString(in, "lost\n")
	must(t, err)
	for _, cmd := range []*exec.Cmd{producer, consumer} {
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 1 {
			t.Errorf("%v: %v, want status 1", cmd.Args, err)
		}
	}
}
