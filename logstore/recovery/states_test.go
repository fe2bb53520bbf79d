package recovery_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/archive/backup"
	"kaas/cmd/kaas/doctor"
	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/logstore/layout"
)

// TestStates gives each reader of a partition's directory its own copy of each state.
func TestStates(t *testing.T) {
	t.Parallel()
	readers := map[string]func(*state, *testing.T, builder){
		"start": (*state).start, "takeover": (*state).takeOver, "doctor": (*state).doctor, "backup": (*state).backUp,
	}
	for _, s := range readStates(t) {
		for name, reader := range readers {
			t.Run(s.name+"/"+name, func(t *testing.T) {
				t.Parallel()
				reader(s, t, s.build(t))
			})
		}
	}
}

// A partition that was set aside keeps its journal, which has the only copy of some records.
func TestRepairAppliesTheJournalOfAStrayPartition(t *testing.T) {
	t.Parallel()
	states := readStates(t)
	b := states[slices.IndexFunc(states, func(s *state) bool { return s.name == "kept journal ahead of the log" })].build(t)
	b.step("file", []string{"3.log", "3", "4!", "5"})
	aside := filepath.Join(b.root, layout.AsideDir("t", 0, topicID, layout.StrayDirSuffix))
	testutil.Must(t, os.Rename(b.path(""), aside))
	_, err := doctor.Repair(t.Context(), doctor.Options{Dirs: []string{b.root}})
	testutil.Must(t, err)
	testutil.Must(t, os.Rename(aside, b.path("")))
	expectSettled(t, b.root, "0 1 2 3 5 6 7 8 9 to 10")
}

func expect(t *testing.T, what, got, want string) {
	if t.Helper(); got != want {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func config() logstore.Config {
	c := logstore.DefaultConfig()
	c.RetentionMs = -1
	return c
}

func options(dir string, log *bytes.Buffer) logstore.Options {
	return logstore.Options{Dirs: []string{dir}, JournalBytes: -1, ProbeIntervalMs: -1, Logger: slog.New(slog.NewTextHandler(log, nil))}
}

func expectCleanScrub(t *testing.T, s *logstore.Store) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.Scrub(ctx, time.Millisecond, 1<<30)
	}()
	testutil.Await(t, "a pass of the scrub", func() bool { return s.Counters().ScrubPasses.Load() > 0 })
	cancel()
	if <-done; s.Counters().ScrubDamagedSegments.Load() > 0 {
		t.Error("the scrub has found damage")
	}
}

// consume describes the partition as "read" does in the data.
func consume(t *testing.T, p *logstore.Partition) (read string) {
	start, local := p.LogStartOffset(), p.Tier.Tiers().LocalStartOffset
	if start < local {
		if read = fmt.Sprintf("remote %d-%d ", start, local-1); p.Remote().Lost() != nil {
			read = "unlisted " + read
		}
		if _, err := p.Reader().Read(logstore.ReadRequest{
			Offset:      start,
			MaxBytes:    1,
			MinOneBatch: true,
			Isolation:   logstore.ReadCommitted,
		}); !errors.Is(err, logstore.ErrStorage) {
			t.Errorf("a remote read without a bucket: %v", err)
		}
	}
	for next := local; next < p.LogEndOffset(); {
		slice, err := p.Reader().Read(logstore.ReadRequest{
			Offset:      next,
			MaxBytes:    1,
			MinOneBatch: true,
			Isolation:   logstore.ReadCommitted,
		})
		testutil.Must(t, err)
		v := make(batch.View, slice.Len)
		err = slice.CopyTo(v)
		slice.Release()
		testutil.Must(t, err)
		testutil.Must(t, v.Validate())
		if next = v.LastOffset() + 1; v.RecordCount() > 0 {
			read += fmt.Sprint(v.BaseOffset(), " ")
			expect(t, "a batch", string(v), string(batchAt(t, v.BaseOffset())))
		}
	}
	return fmt.Sprint(read, "to ", p.LogEndOffset())
}

// serve opens a log directory as a broker does, runs the checks and stops. It returns what was logged.
func serve(t *testing.T, dir string, checks ...func(*testing.T, *logstore.Store)) string {
	var log bytes.Buffer
	s, err := logstore.Open(t.Context(), options(dir, &log))
	testutil.Must(t, err)
	_, err = s.Ensure("t", topicID, 0, config())
	testutil.Must(t, err)
	for _, check := range checks {
		check(t, s)
	}
	testutil.Must(t, s.Close(t.Context()))
	return log.String()
}

// start is serve that first reads the partition.
func start(t *testing.T, dir string, checks ...func(*testing.T, *logstore.Store)) (read string, lost bool) {
	readAll := func(t *testing.T, s *logstore.Store) { read = consume(t, s.Get("t", 0)) }
	log := serve(t, dir, slices.Insert(checks, 0, readAll)...)
	return read, strings.Contains(log, "are missing")
}

// expectSettled checks a directory that has nothing left to report.
func expectSettled(t *testing.T, dir, want string) {
	t.Helper()
	read, lost := start(t, dir)
	if expect(t, "records", read, want); lost {
		t.Error("a start reports missing records")
	}
}

func (s *state) expectKept(b builder) {
	if pattern, ok := s.results["keeps"]; ok {
		b.glob(pattern)
	}
	for pattern := range strings.FieldsSeq(s.results["removes"]) {
		if names, err := filepath.Glob(b.path(pattern)); err != nil || len(names) > 0 {
			b.t.Errorf("%v is left: %v", names, err)
		}
	}
}

func (s *state) start(t *testing.T, b builder) {
	read, lost := start(t, b.root, expectCleanScrub)
	expect(t, "records", read, s.results["read"])
	if _, want := s.results["lost"]; lost != want {
		t.Errorf("missing records are reported: %v, want %v", lost, want)
	}
	expectSettled(t, b.root, s.results["read"])
	s.expectKept(b)
}

type liveFence struct{}

func (liveFence) Check() error { return nil }

func (s *state) takeOver(t *testing.T, b builder) {
	dir := testutil.MemoryDir(t)
	testutil.Must(t, os.Mkdir(filepath.Join(dir, layout.IncomingName), 0o755))
	o := options(dir, new(bytes.Buffer))
	o.Fence, o.ProducerIDs = liveFence{}, func() (first, count int64, err error) { return 0, 0, errors.ErrUnsupported }
	store, err := logstore.Open(t.Context(), o)
	testutil.Must(t, err)
	defer func() { testutil.Must(t, store.Close(t.Context())) }()
	sealed, err := store.OpenSealed(b.root)
	testutil.Must(t, err)
	lead := logstore.Lead{Topic: "t", TopicID: topicID, LeaderEpoch: 1}
	_, err = store.Stage(t.Context(), dir, lead, sealed, "")
	testutil.Must(t, err)
	p, err := store.Adopt(dir, lead, config())
	testutil.Must(t, err)
	expect(t, "records", consume(t, p), s.results["read"])
}

func findings(report *doctor.Report) string {
	var kinds []string
	for _, f := range report.Findings {
		if f.Severity != doctor.Note {
			kinds = append(kinds, f.Kind)
		}
	}
	slices.Sort(kinds)
	return strings.Join(kinds, " ")
}

func (s *state) doctor(t *testing.T, b builder) {
	o := doctor.Options{Dirs: []string{b.root}}
	report, err := doctor.Check(t.Context(), o)
	testutil.Must(t, err)
	expect(t, "findings", findings(report), s.results["doctor"])
	_, err = doctor.Repair(t.Context(), o)
	testutil.Must(t, err)
	expectSettled(t, b.root, cmp.Or(s.results["repaired"], s.results["read"]))
	s.expectKept(b)
}

func (s *state) backUp(t *testing.T, b builder) {
	var warnings strings.Builder
	o := backup.Options{Dir: testutil.MemoryDir(t), LogDirs: []string{b.root}, Progress: &warnings}
	if strings.Contains(s.results["read"], "remote") {
		expectRefusal(t, o, "only in object storage")
		return
	}
	if want, ok := s.results["refused"]; ok {
		expectRefusal(t, o, want)
		start(t, b.root) // a backup is possible after it
	}
	_, err := backup.Take(t.Context(), o)
	testutil.Must(t, err)
	if want := s.results["warned"]; !strings.Contains(warnings.String(), want) || want == "" && strings.Contains(warnings.String(), "WARN") {
		t.Errorf("the backup says %q, want %q", warnings.String(), want)
	}
	o.LogDirs = []string{testutil.MemoryDir(t)}
	_, err = backup.Restore(t.Context(), o)
	testutil.Must(t, err)
	for range 2 { // the first start builds the indexes
		expectSettled(t, o.LogDirs[0], s.results["read"])
	}
}

// expectRefusal does not wait for the backup to give up, because its error names the last attempt.
func expectRefusal(t *testing.T, o backup.Options, want string) {
	for patience := 50 * time.Millisecond; ; patience *= 2 {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		_, err := backup.Take(ctx, o)
		cancel()
		if err != nil && strings.Contains(err.Error(), want) {
			return
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("the backup ends with %v, want %q", err, want)
		}
	}
}
