package share

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/codec/batch"
	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/internal/testkit/testutil"
)

var update = flag.Bool("update", false, "rewrite the expected output in testdata/*.txt")

// prunedLog is a log in memory that has a log start.
type prunedLog struct {
	*coordtest.Log
	start, end int64
	// corrupt is the offset of a batch that Replay shows with a changed byte, or -1.
	corrupt int64
}

func (l *prunedLog) Append(batches []byte) (end int64, err error) {
	if end, err = l.Log.Append(batches); err == nil {
		l.end = end
	}
	return end, err
}

func (l *prunedLog) Replay(ctx context.Context, visit func(batch.View) error) (_ int64, err error) {
	l.end, err = l.Log.Replay(ctx, func(v batch.View) error {
		if v.BaseOffset() == l.corrupt {
			v = bytes.Clone(v)
			v[len(v)-2] ^= 1
		}
		if v.LastOffset() < l.start {
			return nil
		}
		return visit(v)
	})
	return l.end, err
}

func (l *prunedLog) EndOffset() int64 { return l.end }

func (l *prunedLog) DeleteBefore(offset, _ int64) (bool, error) {
	if l.Uncommitted() > 0 {
		return false, nil
	}
	l.start = offset
	return true, nil
}

// shard runs a Machine turn by turn.
type shard struct {
	t      testing.TB
	config MachineConfig
	log    *prunedLog
	steps  *coord.Steps[*Machine]
	nowMs  int64
	logged bytes.Buffer
	seen   int64
	out    strings.Builder
}

const testPruneMs = 1000

func newShard(t testing.TB) *shard {
	s := &shard{t: t, log: &prunedLog{Log: coordtest.NewLog(), corrupt: -1}}
	s.config = MachineConfig{UpdatesPerSnapshot: 3, PruneIntervalMs: testPruneMs, Log: s.log, Deleted: func([16]byte) bool { return false },
		Damage: new(atomic.Int64), Logger: slog.New(slog.NewTextHandler(&s.logged, nil))}
	s.load()
	return s
}

func (s *shard) load() {
	var err error
	s.steps, err = coord.NewSteps(NewMachine(s.config), s.log, s.nowMs, s.nowMs)
	testutil.Must(s.t, err)
}

// crash keeps this many of the batches that are not committed.
func (s *shard) crash(keep int) {
	s.steps.End(coord.ErrLogFailed)
	s.log.Log = s.log.Crash(keep)
	s.load()
}

func (s *shard) turn(events ...func(*Machine, *coord.Turn)) {
	testutil.Must(s.t, s.steps.Turn(s.nowMs, s.nowMs, events...))
}

func (s *shard) send(r *StateRequest, done func(State, *kerr.Error)) {
	s.turn(func(m *Machine, t *coord.Turn) { m.Handle(t, r, done) })
}

func (s *shard) advance(ms int64) {
	for end := s.nowMs + ms; s.nowMs < end; {
		s.nowMs = min(s.nowMs+50, end)
		s.turn()
	}
}

var stateNames = []string{"available", "acquired", "acked", "archiving", "archived"}

func describe(s State) string {
	text := fmt.Sprintf("state=%d leader=%d start=%d complete=%d", s.StateEpoch, s.LeaderEpoch, s.StartOffset, s.CompleteCount)
	for _, b := range s.Batches {
		text += fmt.Sprintf(" %d-%d:%s:%d", b.First, b.Last, stateNames[b.State], b.DeliveryCount)
	}
	return text
}

// TestScripts runs testdata/*.txt: blocks of commands, a line "----", and their answers and records.
//
//	init|read|write|delete|summary|restore GROUP [FIELD=N]... [FIRST-LAST:STATE:COUNT]...
//	advance MS, hold, release, crash    time passes; commits stop and go on; uncommitted records are lost
//	garbage GROUP snapshot|update|key   appends a record that cannot be read
//	corrupt OFFSET, start OFFSET        changes a byte of that batch; moves the log start
//	topic-deleted                       the next load finds the topic deleted
func TestScripts(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		testutil.Must(t, err)
		s := newShard(t)
		var blocks []string
		for block := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
			commands, _, _ := strings.Cut(block, "\n----")
			s.out.Reset()
			for line := range strings.Lines(commands) {
				s.run(strings.Fields(line))
			}
			blocks = append(blocks, commands+"\n----\n"+s.out.String())
		}
		if got := strings.Join(blocks, "\n"); *update {
			testutil.Must(t, os.WriteFile(file, []byte(got), 0o644))
		} else if got != string(text) {
			t.Errorf("%s differs; run with -update and look at git diff; got\n%s", file, got)
		}
	}
}

func (s *shard) run(words []string) {
	var n int64
	_, _ = fmt.Sscan(words[len(words)-1], &n) // not every command has a number
	start := s.log.start
	switch words[0] {
	case "#":
	case "advance":
		s.advance(n)
	case "hold":
		s.log.Hold()
	case "release":
		s.log.Commit()
		s.turn()
	case "crash":
		s.logged.Reset()
		s.crash(0)
		s.seen = min(s.seen, s.log.end)
		if n := s.config.Damage.Swap(0); n > 0 || s.logged.Len() > 0 {
			fmt.Fprintf(&s.out, "damage %d, errors logged %d\n", n, strings.Count(s.logged.String(), "level=ERROR"))
		}
	case "corrupt":
		s.log.corrupt = n
	case "start":
		s.log.start = n
	case "topic-deleted":
		s.config.Deleted = func([16]byte) bool { return true }
	case "garbage":
		var b batch.Builder
		b.Append(0, appendKey(nil, map[string]int16{"update": updateRecord, "key": 9}[words[2]], Key{Group: words[1]}), []byte{0, 0, 1})
		records, err := b.Build(nil)
		testutil.Must(s.t, err)
		s.seen, err = s.log.Append(records)
		testutil.Must(s.t, err)
	default:
		s.request(words)
	}
	s.showRecords()
	if s.log.start != start {
		fmt.Fprintf(&s.out, "  log start %d\n", s.log.start)
	}
}

func (s *shard) request(words []string) {
	ops := map[string]Op{"init": OpInitialize, "read": OpRead, "write": OpWrite, "delete": OpDelete, "summary": OpSummary, "restore": OpRestore}
	r := &StateRequest{Op: ops[words[0]], Key: Key{Group: words[1]}}
	fields := map[string]any{"state": &r.State.StateEpoch, "leader": &r.State.LeaderEpoch, "start": &r.State.StartOffset,
		"complete": &r.State.CompleteCount, "created": &r.State.CreatedMs, "stale": &r.StaleEpoch}
	for _, word := range words[2:] {
		if name, value, ok := strings.Cut(word, "="); ok {
			_, err := fmt.Sscan(value, fields[name])
			testutil.Must(s.t, err)
			continue
		}
		var b StateBatch
		var name string
		_, err := fmt.Sscan(strings.NewReplacer("-", " ", ":", " ").Replace(word), &b.First, &b.Last, &name, &b.DeliveryCount)
		testutil.Must(s.t, err)
		for stateNames[b.State] != name {
			b.State++
		}
		r.State.Batches = append(r.State.Batches, b)
	}
	s.send(r, func(state State, err *kerr.Error) {
		s.showRecords()
		answer := "ok"
		if err != nil {
			answer = err.Message
		} else if r.Op == OpRead || r.Op == OpSummary {
			answer = describe(state)
		}
		fmt.Fprintf(&s.out, "%s %s: %s\n", words[0], words[1], answer)
	})
}

func (s *shard) showRecords() {
	var failure error
	err := s.log.Records(s.seen, func(offset int64, key, value []byte) {
		recordType, k := readKey(&kbin.Reader{Src: key})
		text := "tombstone"
		if value != nil {
			var state State
			epoch, err := readValue(&kbin.Reader{Src: value}, recordType, &state)
			text, failure = fmt.Sprintf("%s/%d %s", []string{"snapshot", "update"}[recordType], epoch, describe(state)), errors.Join(failure, err)
		}
		fmt.Fprintf(&s.out, "  %d: %s %s\n", offset, k.Group, text)
		s.seen = offset + 1
	})
	testutil.Must(s.t, errors.Join(err, failure))
}
