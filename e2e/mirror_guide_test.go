//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// mirrorGuide has the files and commands of docs/mirroring.md.
type mirrorGuide struct {
	clientFile, brokerKeys string
	// commands are those that the test has not taken yet, in the guide's order.
	commands []string
}

func readMirrorGuide(t *testing.T) *mirrorGuide {
	t.Helper()
	text, err := os.ReadFile(fromRoot(t, "docs/mirroring.md"))
	must(t, err)
	g := &mirrorGuide{}
	var properties []string
	for _, block := range fencedBlock.FindAllStringSubmatch(string(text), -1) {
		reason, language, content := block[1], block[2], block[3]
		switch {
		case reason != "":
		case language == "properties":
			properties = append(properties, content)
		case language == "sh":
			content = strings.TrimSpace(strings.ReplaceAll(content, "\\\n", ""))
			g.commands = append(g.commands, strings.Split(content, "\n")...)
		}
	}
	if len(properties) != 2 {
		t.Fatalf("the guide has %d blocks of properties, want the client file and the broker's keys", len(properties))
	}
	g.clientFile, g.brokerKeys = properties[0], properties[1]
	return g
}

// next returns the words of the guide's next command, which must begin with prefix.
func (g *mirrorGuide) next(t *testing.T, prefix string) []string {
	t.Helper()
	if len(g.commands) == 0 || !strings.HasPrefix(g.commands[0], prefix) {
		t.Fatalf("the test expects %q, but the guide goes on with %q", prefix, g.commands)
	}
	words := strings.Fields(strings.ReplaceAll(g.commands[0], "'", ""))
	g.commands = g.commands[1:]
	return words
}

// runAtSource runs the guide's next command, which must begin with prefix, against the source.
func (g *mirrorGuide) runAtSource(t *testing.T, source *secureSource, prefix string) {
	t.Helper()
	words := g.next(t, prefix)
	for i, word := range words {
		switch word {
		case "kafka:9093":
			words[i] = source.Address
		case "admin.properties":
			words[i] = secretFile(t, nil)
		case "mirror.txt":
			words[i] = secretFile(t, []byte("mirror-secret\n"))
		}
	}
	mustNameOnly(t, source.Address, strings.Join(words, " "))
	runKaas(t, source.Broker, words...)
}

// mustNameOnly keeps an edit of the guide from sending the test to another host.
func mustNameOnly(t *testing.T, address, text string) {
	t.Helper()
	if found := hostAndPort.FindAllString(text, -1); !slices.Equal(found, []string{address}) {
		t.Fatalf("this must name %s and no other address:\n%s", address, text)
	}
}

// startMirror starts kaas with the guide's files, in which address and password are filled in.
func (g *mirrorGuide) startMirror(t *testing.T, source *secureSource, address, password string) *harness.Broker {
	t.Helper()
	directory := t.TempDir()
	ours := strings.NewReplacer("kafka:9093", address, "mirror-secret", password,
		"/etc/kaas/source-ca.crt", source.ca.file, "/etc/kaas", directory)
	clientFile := ours.Replace(g.clientFile)
	mustNameOnly(t, address, clientFile)
	must(t, os.WriteFile(filepath.Join(directory, "source.properties"), []byte(clientFile), 0o600))
	return startOne(t, directory, false, nil, ours.Replace(g.brokerKeys), "mirror.sync.interval.ms=500")
}

// tryKaas runs a command line that begins with kaas, and returns both of its outputs.
func tryKaas(t *testing.T, b *harness.Broker, words ...string) (string, error) {
	t.Helper()
	arguments := append([]string{"-i", "HOME=" + b.Dir, "KAAS_BOOTSTRAP=" + b.Address, os.Getenv("KAAS_BIN")}, words[1:]...)
	stdout, stderr, err := try(t, nil, "env", arguments...)
	return stdout + stderr, err
}

func runKaas(t *testing.T, b *harness.Broker, words ...string) string {
	t.Helper()
	out, err := tryKaas(t, b, words...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(words, " "), err, out)
	}
	return out
}

// awaitOneProblem waits until the status fails with exactly one problem, which has all wanted parts.
func awaitOneProblem(t *testing.T, b *harness.Broker, wanted ...string) {
	t.Helper()
	eventually(t, time.Minute, func() error {
		out, err := tryKaas(t, b, "kaas", "mirror", "status")
		problems := strings.Split(out, "\nproblem: ")[1:]
		lacks := func(part string) bool { return !strings.Contains(problems[0], part) }
		if err == nil || len(problems) != 1 || slices.ContainsFunc(wanted, lacks) {
			return fmt.Errorf("want a failure and one problem with %q, got %v:\n%s", wanted, err, out)
		}
		return nil
	})
}

// awaitNoProblem repeats a status command until it succeeds, and returns its output.
func awaitNoProblem(t *testing.T, b *harness.Broker, words ...string) (out string) {
	t.Helper()
	eventually(t, time.Minute, func() (err error) {
		if out, err = tryKaas(t, b, words...); err != nil {
			return fmt.Errorf("%w:\n%s", err, out)
		}
		return nil
	})
	return out
}

// TestMoveInGuide follows docs/mirroring.md from a Kafka under load to a kaas that stands alone.
func TestMoveInGuide(t *testing.T) {
	testutil.Nightly(t, "moves a Kafka under load")
	t.Parallel()
	if targetIsKafka() || clusterMode() {
		t.Skip("the guide is followed with a standalone kaas")
	}
	needJava(t)
	ctx, random, guide := testContext(t), testutil.Rand(t), readMirrorGuide(t)
	source := startSecureSource(t)
	topics := fillSource(t, source.Broker, random)
	stopLoad := startLoad(t,
		plainLoad(t, source.Broker, "orders", orderPartitions, kgo.NoCompression()),
		plainLoad(t, source.Broker, "zstd", 2, kgo.ZstdCompression()),
		plainLoad(t, source.Broker, "stamped", 1, kgo.Lz4Compression()),
		transactionalLoad(t, source.Broker, "books-1"), transactionalLoad(t, source.Broker, "books-2"))
	groups := groupsOfEveryClient()
	startReading(t, source.Broker, groups, lastAtSource)()

	source.CreateTopic(t, "lines", 2, nil)
	source.CreateTopic(t, "counts", 2, nil)
	state, written := t.TempDir(), map[string]int{}
	startStreams := func(b *harness.Broker) *javaProgram {
		return startJava(t, "-Xmx256M", "WordCount", b.Address, "word-count", state, "lines", "counts",
			"num.stream.threads=1", "repartition.purge.interval.ms=500")
	}
	streams, sourceCounts := startStreams(source.Broker), newCounts(t, source.Broker)
	writeLines(t, source.Client(t), random, 200, written)

	// Step 1, with the mistakes that can be made there and in the client file.
	guide.runAtSource(t, source, "kaas users set")
	t.Run("wrong address", func(t *testing.T) {
		nobody := freeAddress(t)
		awaitOneProblem(t, guide.startMirror(t, source, nobody, "mirror-secret"), nobody, "connection refused", "bootstrap.servers")
	})
	t.Run("wrong password", func(t *testing.T) {
		awaitOneProblem(t, guide.startMirror(t, source, source.secure, "wrong"), "SASL_AUTHENTICATION_FAILED", "credentials")
	})
	t.Run("no ACL", func(t *testing.T) {
		awaitOneProblem(t, guide.startMirror(t, source, source.secure, "mirror-secret"), "Describe on the topics")
	})
	noRead := kadm.NewACLs().ResourcePatternType(kadm.ACLPatternLiteral).
		Deny("User:mirror").DenyHosts("*").Topics("private").Operations(kadm.OpRead)
	denied, err := source.Admin(t).CreateACLs(ctx, noRead)
	must(t, err)
	must(t, denied[0].Err)
	guide.runAtSource(t, source, "kaas acls create")
	guide.runAtSource(t, source, "kaas acls create")

	// Steps 2 and 3. The topic without Read holds up no other, and follows once it may.
	mirror := guide.startMirror(t, source, source.secure, "mirror-secret")
	awaitOneProblem(t, mirror, "private-0", "TOPIC_AUTHORIZATION_FAILED", "Read on the topic")
	awaitCopyOf(t, source.Broker, mirror, topics...)
	_, err = source.Admin(t).DeleteACLs(ctx, noRead)
	must(t, err)
	awaitCopyOf(t, source.Broker, mirror, "private")
	trim(t, source.Broker, 250)
	status := guide.next(t, "kaas mirror status")
	mustContain(t, awaitNoProblem(t, mirror, status...), append(topics, "private", "following")...)

	// Step 4. The members keep running through the promotion.
	awaitOffsets(t, mirror, groups)
	mustContain(t, runKaas(t, mirror, guide.next(t, "kaas groups describe")...), "orders", "138")
	awaitLastRecords := startReading(t, mirror, groups, lastAtCopy)
	awaitMembers(t, mirror, groups)

	// Step 5. The Streams application is killed with input left, which is the hardest way to stop.
	sourceCounts.waitForAll(t, written)
	words := writeLines(t, source.Client(t), random, 1_000, written)
	sourceCounts.waitFor(t, words/10)
	streams.kill()
	writeLines(t, source.Client(t), random, 100, written)
	stopLoad()
	mustRefuseWrites(t, mirror)
	producer, waiting := sourceProducer(t, mirror), make(chan error, 1)
	go func() { waiting <- sendBatch(ctx, producer, inEachOrderPartition(lastAtCopy)...) }()

	// Step 6.
	runKaas(t, mirror, guide.next(t, "kaas mirror promote")...)
	must(t, <-waiting)
	added := map[topicPartition]int64{}
	for partition := range int32(orderPartitions) {
		added[topicPartition{"orders", partition}] = 1
	}
	mustEqualSource(t, source.Broker, mirror, added)
	mustHaveEveryKind(t, mirror)
	mustHaveSourceConfig(t, source.Broker, mirror, topics...)
	awaitLastRecords()
	mustHaveReadEachOnce(t, mirror, groups)
	mustContain(t, awaitNoProblem(t, mirror, status...), "promoted")

	// Step 7, and the applications that had to wait for the promotion.
	source.Kill()
	restartWithoutSource(t, mirror)
	streams = startStreams(mirror)
	must(t, transactionalLoad(t, mirror, "books-1")(ctx, 0))
	writeLines(t, mirror.Client(t), random, 100, written)
	counts := newCounts(t, mirror)
	counts.waitForAll(t, written)
	counts.nothingMore(t)
	streams.kill()

	guide.failOver(t, mirror, topics)
	if len(guide.commands) > 0 {
		t.Errorf("the test has not run these commands of the guide: %q", guide.commands)
	}
}

// failOver gives a broker a standby, kills the broker, and promotes the standby as the guide says.
func (g *mirrorGuide) failOver(t *testing.T, first *harness.Broker, topics []string) {
	t.Helper()
	clientFile := secretFile(t, []byte("bootstrap.servers="+first.Address+"\n"))
	standby := startBroker(t, "mirror.source.config="+clientFile, "mirror.topics="+strings.Join(topics, "|"))
	awaitCopyOf(t, first, standby, topics...)
	want := offsetRanges(t, first, "orders")
	first.Kill()
	runKaas(t, standby, g.next(t, "kaas mirror promote --all --force")...)
	records := numbered("orders", orderPartitions, 1)
	must(t, sendBatch(testContext(t), sourceProducer(t, standby), records...))
	for _, r := range records {
		if end := want[topicPartition{"orders", r.Partition}].end; r.Offset < end+1_000_000 {
			t.Errorf("the standby goes on at offset %d of partition %d, want a gap after %d", r.Offset, r.Partition, end)
		}
	}
}

// mustRefuseWrites checks the errors that the guide names for a topic that is following.
func mustRefuseWrites(t *testing.T, b *harness.Broker) {
	t.Helper()
	request := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: rawBatch(time.Now().UnixMilli(), nil, "early")}},
	}}}
	response := exchange(t, streamsConn(t, b), request).(*kmsg.ProduceResponse)
	if err := kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode); !errors.Is(err, kerr.NotEnoughReplicas) {
		t.Fatalf("Produce before the promotion: %v, want NOT_ENOUGH_REPLICAS", err)
	}
	var below kadm.Offsets
	below.AddOffset("orders", 0, 1, -1)
	deleted, err := b.Admin(t).DeleteRecords(testContext(t), below)
	if err = errors.Join(err, deleted.Error()); !errors.Is(err, kerr.PolicyViolation) {
		t.Fatalf("DeleteRecords before the promotion: %v, want POLICY_VIOLATION", err)
	}
}

func restartWithoutSource(t *testing.T, b *harness.Broker) {
	t.Helper()
	if code := b.Stop(); code != 0 {
		t.Fatalf("the broker ended with status %d", code)
	}
	lines := strings.Split(strings.Join(b.Settings, "\n"), "\n") // the guide's keys are one setting
	b.Settings = slices.DeleteFunc(lines, func(line string) bool {
		return strings.HasPrefix(line, "mirror.source.config=")
	})
	b.Start()
}
