package recovery_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/remotelog"
)

var topicID = [16]byte{1, 2, 3}

// state is a section of testdata/states.txt, which describes the syntax.
type state struct {
	name    string
	steps   [][]string
	results map[string]string
}

func readStates(t *testing.T) (states []*state) {
	text, err := os.ReadFile("testdata/states.txt")
	testutil.Must(t, err)
	var s *state
	for line := range strings.Lines(string(text)) {
		switch word, rest, _ := strings.Cut(strings.TrimSpace(line), " "); word {
		case "", "#":
		case "==":
			s = &state{name: rest, results: map[string]string{}}
			states = append(states, s)
		case "like":
			s.steps = slices.Clone(states[slices.IndexFunc(states, func(s *state) bool { return s.name == rest })].steps)
		case "plan", "read", "lost", "keeps", "removes", "doctor", "repaired", "refused", "warned":
			s.results[word] = rest
		default:
			s.steps = append(s.steps, strings.Fields(line))
		}
	}
	return states
}

// builder writes a log directory with the partition t-0.
type builder struct {
	t    *testing.T
	root string
}

func (s *state) build(t *testing.T) builder {
	b := builder{t, testutil.MemoryDir(t)}
	testutil.Must(t, os.Mkdir(b.path(""), 0o755))
	testutil.Must(t, os.Mkdir(filepath.Join(b.root, layout.ResourcesName), 0o755))
	testutil.Must(t, checkpoint.WritePartitionMetadata(vfs.OS, b.path(""), topicID))
	testutil.Must(t, checkpoint.WriteMeta(vfs.OS, b.root, checkpoint.MetaProperties{ClusterID: "states", DirectoryID: checkpoint.NewUUIDString()}))
	for _, step := range s.steps {
		b.step(step[0], step[1:])
	}
	return b
}

func (b builder) step(verb string, args []string) {
	switch verb {
	case "file":
		b.write(b.path(args[0]), b.batches(args[1:]))
	case "sealed":
		b.write(b.path(args[0]+layout.LogSuffix), b.batches(args[1:]))
		b.indexes(args[0], args[1:])
	case "indexes":
		b.indexes(args[0], args[1:])
	case "remove":
		for _, pattern := range args {
			for _, name := range b.glob(pattern) {
				testutil.Must(b.t, os.Remove(name))
			}
		}
	case "length":
		length := recovery.Length{SizeBytes: int64(len(b.batches(args[1:]))), EndOffset: b.number(args[len(args)-1]) + 1}
		b.write(b.path(args[0]+layout.LengthSuffix), length.Encode())
	case "checkpoint":
		b.checkpoints(args)
	case "journal":
		b.journal(b.root, args)
	case "kept":
		b.journal(b.path(""), args)
	case "remote":
		b.remote(args)
	case "flip":
		content, err := os.ReadFile(b.path(args[0]))
		testutil.Must(b.t, err)
		content[b.number(args[1])] ^= 1
		b.write(b.path(args[0]), content)
	case "stopped":
		start(b.t, b.root)
	case "kafka":
		testutil.Must(b.t, new(checkpoint.Offsets).Write(vfs.OS, b.root, layout.HighWatermarkName))
	default:
		b.t.Fatalf("unknown step %q", verb)
	}
}

func (b builder) number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	testutil.Must(b.t, err)
	return n
}

func (b builder) path(name string) string {
	if digits := strings.IndexByte(name, '.'); digits > 0 && name[0] >= '0' && name[0] <= '9' {
		name = strings.Repeat("0", 20-digits) + name
	}
	return filepath.Join(b.root, "t-0", name)
}

func (b builder) glob(pattern string) []string {
	names, err := filepath.Glob(b.path(pattern))
	if err != nil || len(names) == 0 {
		b.t.Fatalf("there is no %s: %v", pattern, err)
	}
	return names
}

func (b builder) write(name string, content []byte) {
	testutil.Must(b.t, os.WriteFile(name, content, 0o644))
}

func batchAt(t *testing.T, offset int64) []byte {
	b := batch.Builder{BaseOffset: offset}
	b.Append(1000+offset%1000, nil, fmt.Appendf(nil, "%0100d", offset))
	built, err := b.Build(nil)
	testutil.Must(t, err)
	batch.View(built).SetPartitionLeaderEpoch(0)
	return built
}

func (b builder) batches(words []string) (log []byte) {
	next := int64(0)
	for _, word := range words {
		switch offset, flipped := strings.CutSuffix(word, "!"); word {
		case "torn":
			log = append(log, batchAt(b.t, next)[:90]...)
		case "zeros":
			log = append(log, make([]byte, 4096)...)
		default:
			next = b.number(offset) + 1
			if log = append(log, batchAt(b.t, next-1)...); flipped {
				log[len(log)-5] ^= 1
			}
		}
	}
	return log
}

func (b builder) indexes(name string, words []string) {
	base, _, _ := strings.Cut(name, ".")
	built, at := index.NewBuilder(b.number(base), 1), int64(0)
	for _, word := range words {
		v := batchAt(b.t, b.number(word))
		built.Add(v, at)
		at += int64(len(v))
	}
	built.Finish()
	offsets, times := index.EncodeOffsets(built.Index.Offsets.View()), index.EncodeTimes(built.Index.Times.View())
	sums := index.Sums{Offsets: index.SumOf(offsets), Times: index.SumOf(times)}
	for suffix, content := range map[string][]byte{layout.IndexSuffix: offsets, layout.TimeIndexSuffix: times, layout.SumsSuffix: sums.Encode()} {
		b.write(b.path(base+suffix+name[len(base):]), content)
	}
}

func (b builder) checkpoints(settings []string) {
	offsets := map[string]int64{}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		offsets[name] = b.number(value)
	}
	for name, file := range map[string]string{"point": layout.RecoveryPointName, "start": layout.LogStartName, "cleaned": layout.CleanedToName} {
		var c checkpoint.Offsets
		if offset, set := offsets[name]; set {
			c.Add("t", 0, offset)
		}
		testutil.Must(b.t, c.Write(vfs.OS, b.root, file))
	}
	line := fmt.Appendf(nil, "t 0 %s %d %d", checkpoint.UUIDString(topicID), offsets["listed"], offsets["point"])
	b.write(filepath.Join(b.root, layout.InventoryName), fmt.Appendf(line, " %08x\n", crc32c.Sum(line)))
}

func (b builder) remote(offsets []string) {
	f := &remotelog.File{TopicID: topicID}
	for i, end := range offsets[1:] {
		g := remotelog.Segment{BaseOffset: b.number(offsets[i]), EndOffset: b.number(end), Locator: end}
		g.SizeBytes = (g.EndOffset - g.BaseOffset) * int64(len(batchAt(b.t, 0)))
		f.Segments = append(f.Segments, g)
	}
	testutil.Must(b.t, remotelog.Write(vfs.OS, b.path(""), f))
}

func (b builder) journal(dir string, args []string) {
	plus := slices.Index(args, "+")
	records := b.batches(args[plus+1:])
	entry := journal.Entry{
		Topic: "t", TopicID: topicID, BaseOffset: b.number(args[0]),
		Position: int64(len(b.batches(args[1:plus]))), EndOffset: b.number(args[len(args)-1]) + 1,
	}
	var block journal.Block
	block.Reset()
	copy(block.Add(&entry, len(records)), records)
	j, err := journal.Create(vfs.OS, dir, block.Len(), 1)
	testutil.Must(b.t, err)
	testutil.Must(b.t, j.Write(&block))
	testutil.Must(b.t, j.Close())
}
