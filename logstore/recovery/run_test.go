package recovery_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// directoryOf builds a partition from steps in the syntax of testdata/states.txt.
func directoryOf(t *testing.T, steps ...string) builder {
	s := new(state)
	for _, step := range steps {
		s.steps = append(s.steps, strings.Fields(step))
	}
	return s.build(t)
}

func (b builder) input(mode recovery.Mode, point int64) recovery.Input {
	return recovery.Input{
		FS:                 vfs.OS,
		Logger:             slog.New(slog.DiscardHandler),
		Dir:                b.path(""),
		Mode:               mode,
		Known:              recovery.Known{TopicID: topicID, Point: point, CleanedTo: -1},
		NowMs:              time.Now().UnixMilli(),
		IndexIntervalBytes: 1,
	}
}

// outcome describes a recovery. Its amounts are in batches with a record, rounded down. A repair
// is followed by a second scan.
func outcome(t *testing.T, in recovery.Input) string {
	var lost []string
	in.Lost = func(_ [16]byte, from, to int64) error {
		lost = append(lost, fmt.Sprintf("lost %d-%d", from, to-1))
		return nil
	}
	found, stats, err := recovery.Run(in)
	testutil.Must(t, err)
	var bases []int64
	for _, g := range found.Segments {
		bases = append(bases, g.BaseOffset)
	}
	parts := []string{fmt.Sprintf("%v to %d, point %d", bases, found.EndOffset, found.RecoveryPoint)}
	amount := func(what string, bytes int64) {
		if bytes > 0 {
			parts = append(parts, fmt.Sprint(what, " ", bytes/int64(len(batchAt(t, 0)))))
		}
	}
	amount("scanned", stats.ScannedBytes)
	amount("cut", stats.CutBytes)
	amount("set aside", stats.SetAsideBytes)
	parts = append(parts, lost...)
	if found.Gaps.ResumeAt() > 0 {
		parts = append(parts, "gap")
	}
	if found.Stopped {
		parts = append(parts, "stopped")
	}
	return strings.Join(parts, ", ")
}

// stoppedAt5 has the offsets 0 to 4, and all the files of a clean stop. stopNumbers is its mark.
var stoppedAt5 = []string{"sealed 0 0 1 2", "sealed 3 3 4", "remove 3" + layout.SumsSuffix}

func stopNumbers(t *testing.T) []int64 {
	return []int64{5, 3, 2 * int64(len(batchAt(t, 0))), 0, -1, -1, -1, -1, 0}
}

func TestAtStartAfterACrash(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		active       string
		acknowledged int64
		want         string
	}{
		"whole batches are kept":  {"3 4 5", 0, "[0 3] to 6, point 4, scanned 2"},
		"a torn batch is cut":     {"3 4 torn", 0, "[0 3] to 5, point 4, scanned 1, cut 0"},
		"zeros are no loss":       {"3 4 zeros", 0, "[0 3] to 5, point 4, scanned 1"},
		"damage is set aside":     {"3 4! 5", 0, "[0 3 4 6] to 6, point 4, scanned 1, cut 2, set aside 2"},
		"a lost end leaves a gap": {"3 4", 7, "[0 3 5 7] to 7, point 4, scanned 2, lost 5-6, gap"},
	} {
		in := directoryOf(t, "sealed 0 0 1 2", "file 3.log "+c.active).input(recovery.AtStart, 4)
		in.Known.Acknowledged = c.acknowledged
		expect(t, name, outcome(t, in), c.want)
	}
}

func TestAtStartAfterACleanStop(t *testing.T) {
	t.Parallel()
	b := directoryOf(t, stoppedAt5...)
	in := b.input(recovery.AtStart, 5)
	in.Known.Stop = recovery.ParseStopMark(stopNumbers(t))
	expect(t, "unchanged", outcome(t, in), "[0 3] to 5, point 5, stopped")

	b.step("file", []string{"3.log", "3", "4", "5"})
	expect(t, "changed since", outcome(t, in), "[0 3] to 6, point 3, scanned 3, stopped")
}

func TestAtStartIgnoresTheCheckpointsOfAnotherTopic(t *testing.T) {
	t.Parallel()
	in := directoryOf(t, stoppedAt5...).input(recovery.AtStart, 5)
	in.Known.TopicID, in.Known.Acknowledged = [16]byte{9}, 100
	in.Known.Stop = recovery.ParseStopMark(stopNumbers(t))
	expect(t, "outcome", outcome(t, in), "[0 3] to 5, point 0, scanned 5")
}

func TestOnlyAnArrivalTrustsTheStopInTheHandover(t *testing.T) {
	t.Parallel()
	for mode, want := range map[recovery.Mode]string{
		recovery.OnArrival: "[0 3] to 5, point 5, stopped",
		recovery.AtStart:   "[0 3] to 5, point 5",
	} {
		b := directoryOf(t, stoppedAt5...)
		h := recovery.Handover{Point: 5, CleanedTo: -1, Acknowledged: 5, Stop: stopNumbers(t)}
		b.write(b.path(layout.HandoverName), h.Encode())
		expect(t, fmt.Sprint("mode ", mode), outcome(t, b.input(mode, 0)), want)
	}
}

func TestInPlace(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		served recovery.Served
		want   string
	}{
		"all is durable":            {recovery.Served{Durable: 5}, "[0 3] to 5, point 1, scanned 4"},
		"the rest is cut":           {recovery.Served{Durable: 4}, "[0 3] to 4, point 1, scanned 4, cut 1"},
		"later segments go":         {recovery.Served{Durable: 2}, "[0] to 2, point 1, scanned 2, cut 3"},
		"a relaxed log keeps it":    {recovery.Served{Durable: 2, Relaxed: true}, "[0 3] to 5, point 1, scanned 4"},
		"a known loss needs no gap": {recovery.Served{Durable: 7}, "[0 3 5 7] to 7, point 1, scanned 8, lost 5-6"},
	} {
		in := directoryOf(t, "file 0.log 0 1 2", "file 3.log 3 4").input(recovery.InPlace, 1)
		in.Served = c.served
		expect(t, name, outcome(t, in), c.want)
	}
}

func TestInPlaceWritesRelaxedRecordsBeforeItSyncs(t *testing.T) {
	t.Parallel()
	b := directoryOf(t, "file 0.log 0 1 2")
	in := b.input(recovery.InPlace, 0)
	in.Served = recovery.Served{Durable: 2, Relaxed: true}
	var ops []vfs.Op
	in.FS = &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if op.Name == b.path("0.log") && (op.Kind == vfs.OpWrite || op.Kind == vfs.OpDatasync) {
			ops = append(ops, op)
		}
		return nil
	}}
	outcome(t, in)
	size := int64(len(batchAt(t, 0)))
	if len(ops) != 2 || ops[0].Offset > 2*size || ops[0].Offset+int64(ops[0].Len) != 3*size || ops[1].Kind != vfs.OpDatasync {
		t.Errorf("got %+v, want a write of the last batch and a sync", ops)
	}
}

func TestRefusalsLeaveTheLogAsItIs(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*recovery.Input){
		"damaged below the recovery point": func(in *recovery.Input) {
			in.Known.Point = 3
		},
		"lacks the acknowledged offsets 2 to 2": func(in *recovery.Input) {
			in.Mode, in.Served = recovery.InPlace, recovery.Served{Durable: 3, KeepDurable: true}
		},
		"belongs to topic id": func(in *recovery.Input) {
			in.Mode, in.Known.TopicID = recovery.InPlace, [16]byte{9}
		},
	} {
		b := directoryOf(t, "file 0.log 0 1 torn")
		in := b.input(recovery.AtStart, 0)
		change(&in)
		if _, _, err := recovery.Run(in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		log, err := os.ReadFile(b.path("0.log"))
		testutil.Must(t, err)
		if !slices.Equal(log, b.batches([]string{"0", "1", "torn"})) {
			t.Errorf("%s: the log was changed", want)
		}
	}
}

// Without the note, a backup would delete its copy of the lost records.
func TestLossThatCannotBeNotedIsFoundAgain(t *testing.T) {
	t.Parallel()
	in := directoryOf(t, "sealed 0 0 1 2", "file 6.log 6").input(recovery.AtStart, 6)
	refusal := errors.New("no note")
	in.Lost = func([16]byte, int64, int64) error { return refusal }
	if _, _, err := recovery.Run(in); !errors.Is(err, refusal) {
		t.Fatalf("got %v, want %v", err, refusal)
	}
	if got := outcome(t, in); !strings.Contains(got, "lost 3-5") {
		t.Errorf("the next recovery: %s", got)
	}
}
