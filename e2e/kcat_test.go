//go:build e2e

package e2e

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
)

// realFileLines is how many lines the produced file has. The issue asks for
// 100,000 at least.
const realFileLines = 200_000

// TestKcatRoundTrip sends a real file through the broker once for each codec
// and reads it back with a consumer group of two members. The file's lines
// carry their number, so that the file can be put together again from any
// mixture of partitions and compared byte by byte.
func TestKcatRoundTrip(t *testing.T) {
	t.Parallel()
	needKcat(t)
	b := startBroker(t)
	file, content := realFile(t)
	codecs := []struct {
		name string
		id   int // the low three bits of a batch's attributes
	}{{"none", 0}, {"gzip", 1}, {"snappy", 2}, {"lz4", 3}, {"zstd", 4}}
	// kcat commits every 5 s whatever it is told, so all groups read before the first is checked.
	members := map[string][]*kcatMember{}
	for _, codec := range codecs {
		topic, group := "file-"+codec.name, "readers-"+codec.name
		b.CreateTopic(t, topic, 4, nil)
		members[group] = []*kcatMember{joinGroup(t, b, group, topic), joinGroup(t, b, group, topic)}
	}
	for _, codec := range codecs {
		// The group is complete before anything is produced, so both members read.
		awaitStableGroup(t, b, "readers-"+codec.name, 2)
		run(t, nil, "kcat", "-b", b.Address, "-P", "-t", "file-"+codec.name, "-z", codec.name, "-l", file,
			"-X", "sticky.partitioning.linger.ms=0", "-X", "acks=all", "-X", "linger.ms=20")
	}
	for _, codec := range codecs {
		t.Run(codec.name, func(t *testing.T) {
			topic, group := "file-"+codec.name, "readers-"+codec.name
			checkRoundTrip(t, b, group, topic, members[group], content)
			checkCodecOnDisk(t, b, topic, codec.id)
		})
	}
}

// checkRoundTrip reads from both members until every line has come, ends them
// and compares what they saw with the file, and what the group committed with
// the ends of the partitions.
func checkRoundTrip(t *testing.T, b *harness.Broker, group, topic string, members []*kcatMember, content []byte) {
	t.Helper()
	ends := endOffsets(t, b, topic)
	var total int64
	for _, end := range ends {
		total += end
	}
	if total != realFileLines {
		t.Fatalf("the end offsets add up to %d, not to the %d lines produced: %v", total, realFileLines, ends)
	}
	eventually(t, 60*time.Second, func() error {
		if seen := members[0].received() + members[1].received(); seen < realFileLines {
			return fmt.Errorf("%d of %d lines have come back", seen, realFileLines)
		}
		return nil
	})
	awaitCommitted(t, b, group, topic, ends)
	next := map[int32]int64{}
	lastLine := map[int32]int{}
	lines := make([]string, realFileLines)
	for i, member := range members {
		records := member.leave(t)
		if len(records) == 0 {
			t.Errorf("member %d of the group read nothing", i)
		}
		for _, record := range records {
			if record.offset != next[record.partition] {
				t.Fatalf("partition %d: offset %d came where %d was due", record.partition, record.offset, next[record.partition])
			}
			next[record.partition]++
			number, err := strconv.Atoi(strings.TrimLeft(record.value[:6], " "))
			must(t, err)
			if lines[number] != "" || number < lastLine[record.partition] {
				t.Fatalf("line %d came twice or after line %d of its partition", number, lastLine[record.partition])
			}
			lastLine[record.partition] = number
			lines[number] = record.value
		}
	}
	if back := []byte(strings.Join(lines, "\n") + "\n"); !bytes.Equal(back, content) {
		t.Fatalf("the file came back changed: sha256 %x, sent %x", sha256.Sum256(back), sha256.Sum256(content))
	}
}

// checkCodecOnDisk looks at the batches of each partition's log: what was sent compressed must lie
// there compressed, with the codec that was used. kcat sends a batch of a few lines as it is if
// compression would not shrink it.
func checkCodecOnDisk(t *testing.T, b *harness.Broker, topic string, codec int) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(b.LogDir, topic+"-*", "*.log"))
	must(t, err)
	if len(logs) == 0 {
		t.Fatalf("no log file below %s belongs to %s", b.LogDir, topic)
	}
	eventually(t, time.Minute, func() error { // small batches reach the files a second later
		stored := 0
		for _, path := range logs {
			log, err := os.ReadFile(path)
			must(t, err)
			for _, header := range headersOf(log) {
				stored += int(header.count)
			}
		}
		if stored < realFileLines {
			return fmt.Errorf("the files have %d of %d records", stored, realFileLines)
		}
		return nil
	})
	for _, path := range logs {
		log, err := os.ReadFile(path)
		must(t, err)
		large := 0
		const headerBytes = 61 // of a v2 batch; zeros may follow the last one
		for ; len(log) >= headerBytes && binary.BigEndian.Uint32(log[8:]) > 0; log = log[12+binary.BigEndian.Uint32(log[8:]):] {
			got, records := int(binary.BigEndian.Uint16(log[21:])&7), binary.BigEndian.Uint32(log[57:])
			if records >= 100 {
				large++
			}
			if log[16] != 2 || got != codec && (got != 0 || records >= 100) {
				t.Fatalf("%s: a batch of %d records has magic %d and codec %d, it was sent with %d", path, records, log[16], got, codec)
			}
		}
		if large == 0 {
			t.Errorf("%s holds no batch of 100 records", path)
		}
	}
}

// awaitStableGroup waits until a group is stable with so many members.
func awaitStableGroup(t *testing.T, b *harness.Broker, group string, count int) {
	t.Helper()
	admin := b.Admin(t)
	eventually(t, 60*time.Second, func() error {
		described, err := admin.DescribeGroups(testContext(t), group)
		if err != nil {
			return err
		}
		d := described[group]
		if d.Err != nil || d.State != "Stable" || len(d.Members) != count {
			return fmt.Errorf("group %s is %s with %d members (%v)", group, d.State, len(d.Members), d.Err)
		}
		return nil
	})
}

// awaitCommitted waits until a group has committed the ends of a topic's
// partitions. Its members are still there and commit now and then: the commit
// that a client makes when it leaves is one attempt and no promise.
func awaitCommitted(t *testing.T, b *harness.Broker, group, topic string, ends map[int32]int64) {
	t.Helper()
	admin := b.Admin(t)
	eventually(t, 30*time.Second, func() error {
		committed, err := admin.FetchOffsets(testContext(t), group)
		if err != nil {
			return err
		}
		for partition, end := range ends {
			if at, ok := committed.Lookup(topic, partition); !ok || at.At != end {
				return fmt.Errorf("group %s has committed %d in partition %d, which ends at %d", group, at.At, partition, end)
			}
		}
		return nil
	})
}

type kcatRecord struct {
	partition int32
	offset    int64
	value     string
}

// kcatMember is one kcat process in a group. Its output goes to a file, which
// is counted while the process runs and read whole after it has ended.
type kcatMember struct {
	command *exec.Cmd
	output  string
	stderr  *process.Tail
	counted int   // whole lines before readTo
	readTo  int64 // where counting goes on
}

func joinGroup(t *testing.T, b *harness.Broker, group, topic string) *kcatMember {
	t.Helper()
	output, err := os.CreateTemp(t.TempDir(), "kcat-*.txt")
	must(t, err)
	member := &kcatMember{output: output.Name(), stderr: &process.Tail{}}
	member.command = exec.Command("kcat", "-b", b.Address, "-u", "-f", "%p %o %s\n",
		"-X", "auto.offset.reset=earliest", "-X", "heartbeat.interval.ms=500", "-X", "auto.commit.interval.ms=250", "-G", group, topic)
	member.command.Stdout, member.command.Stderr = output, member.stderr
	member.command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, member.command.Start())
	must(t, output.Close())
	t.Cleanup(func() {
		_ = member.command.Process.Kill() // usually ended by leave already
		_ = member.command.Wait()
	})
	return member
}

// received counts the lines that have come so far.
func (m *kcatMember) received() int {
	file, err := os.Open(m.output)
	if err != nil {
		return m.counted
	}
	defer file.Close()
	buffer := make([]byte, 1<<20)
	for {
		n, err := file.ReadAt(buffer, m.readTo)
		m.counted += bytes.Count(buffer[:n], []byte{'\n'})
		m.readTo += int64(n)
		if err != nil || n == 0 {
			return m.counted
		}
	}
}

// leave ends the member in good order (it commits and leaves the group) and
// returns all that it has read.
func (m *kcatMember) leave(t *testing.T) []kcatRecord {
	t.Helper()
	must(t, m.command.Process.Signal(syscall.SIGTERM))
	if err := m.command.Wait(); err != nil {
		t.Fatalf("kcat as a member of a group: %v\n%s", err, m.stderr)
	}
	file, err := os.Open(m.output)
	must(t, err)
	defer file.Close()
	var records []kcatRecord
	scanner := bufio.NewScanner(file)
	scanner.Buffer(nil, 16<<20)
	for scanner.Scan() {
		partition, rest, _ := strings.Cut(scanner.Text(), " ")
		offset, value, ok := strings.Cut(rest, " ")
		if !ok || len(value) < 7 {
			t.Fatalf("kcat printed a line that was not produced: %q", scanner.Text())
		}
		p, err := strconv.ParseInt(partition, 10, 32)
		must(t, err)
		o, err := strconv.ParseInt(offset, 10, 64)
		must(t, err)
		records = append(records, kcatRecord{int32(p), o, value})
	}
	must(t, scanner.Err())
	return records
}

// realFile writes the first lines of Go's own source tree, which every
// machine that builds kaas has, to a file, each with its number in front as
// `cat -n` does, and returns its name and content.
func realFile(t *testing.T) (path string, content []byte) {
	t.Helper()
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	must(t, err)
	var buffer bytes.Buffer
	lines := 0
	source := filepath.Join(strings.TrimSpace(string(goroot)), "src")
	err = filepath.WalkDir(source, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || filepath.Ext(path) != ".go" {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for line := range bytes.Lines(text) {
			if lines == realFileLines {
				return filepath.SkipAll
			}
			fmt.Fprintf(&buffer, "%6d\t%s\n", lines, bytes.TrimRight(line, "\r\n"))
			lines++
		}
		return nil
	})
	must(t, err)
	if lines < realFileLines {
		t.Fatalf("%s (%s) has only %d lines", source, runtime.Version(), lines)
	}
	path = filepath.Join(t.TempDir(), "input.txt")
	must(t, os.WriteFile(path, buffer.Bytes(), 0o644))
	return path, buffer.Bytes()
}
