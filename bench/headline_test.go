package bench

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/bench/driver"
	"kaas/bench/goals"
)

func TestHeadlinePlan(t *testing.T) {
	t.Parallel()
	total := 0
	for _, s := range headlineScenarios() {
		if s.name != replicatedScenario { // it runs only with KUBERNETES_BIN
			total += s.seconds
		}
		if !goals.InHeadline(s.name) {
			t.Errorf("the table has no row for %s", s.name)
		}
	}
	if total > 10*60 {
		t.Errorf("the headline takes %d s", total)
	}
	for _, c := range headlineContests() {
		if !c.defaults || c.load.Acks != -1 {
			t.Errorf("%s does not use the defaults with acks=all", c.name)
		}
	}
}

// rowsOfKaas are those of a contest in which each side has the given run. A side without bytes did not run.
func rowsOfKaas(name string, kaas, kafka, floor bout) map[string]string {
	all := headlineContests()
	c := all[slices.IndexFunc(all, func(c headlineContest) bool { return c.name == name })]
	r := contestRuns{bouts: [2][]bout{{kaas}}, floor: []bout{floor}}
	if kafka.Bytes > 0 {
		r.bouts[1] = []bout{kafka}
	}
	found := map[string]string{}
	for _, f := range c.rows(r) {
		if f.Side == "kaas" {
			found[f.Name] = cmp.Or(f.Verdict, goals.Short(f.Median))
		}
	}
	return found
}

func TestHeadlineRows(t *testing.T) {
	t.Parallel()
	run := func(megabytesPerSecond, cpuSeconds, written float64) bout {
		return bout{Outcome: driver.Outcome{Bytes: 1e9, Produces: 1000, Took: time.Duration(1e12 / megabytesPerSecond)}, cpu: time.Duration(cpuSeconds * 1e9), written: int64(written * 1e9)}
	}
	for name, c := range map[string]struct {
		kaas, kafka, floor bout
		want               [3]string // throughput against Kafka and against the floor; bytes written
	}{
		"near the floor":      {run(90, 1, 1.1), run(200, 4, 0), run(100, 1, 1), [3]string{"0.45", "0.9", "1.1"}},
		"as fast as Kafka":    {run(84, 2, 2), run(84, 4, 0), run(100, 1, 1), [3]string{"1", "0.84", "2"}},
		"no Kafka":            {run(90, 1, 1.1), bout{}, run(100, 1, 1), [3]string{"", "0.9", "1.1"}},
		"no device statistic": {run(90, 1, 0), run(200, 4, 0), run(100, 1, 0), [3]string{"0.45", "0.9", goals.NotMeasured}},
	} {
		rows := rowsOfKaas("produce-4", c.kaas, c.kafka, c.floor)
		got := [3]string{rows[goals.Throughput+goals.ToKafka], rows[goals.Throughput+goals.ToFloor], rows[goals.DeviceBytes]}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
	rows := rowsOfKaas("small-requests", run(1, 1, 0), run(1, 19, 0), run(1, 1, 0))
	if rows[goals.RequestsRate+goals.ToKafka] != "19" {
		t.Errorf("19 times Kafka's requests: %v", rows)
	}
}

func TestPerfToolsWithoutKafka(t *testing.T) {
	t.Parallel()
	h := &headline{absent: "no java found"}
	rows, err := perfTools(h, options{}, io.Discard)
	if err != nil || goals.Verdicts(rows) != "3 not measured, 0 scenarios failed" || !strings.Contains(rows[2].Note, h.absent) || failures(rows) != nil {
		t.Errorf("%+v, %v", rows, err)
	}
	if notice := h.notice(); !strings.Contains(notice, h.absent) || !strings.Contains(notice, "Java 25 and Maven") {
		t.Error(notice)
	}
}

func TestFetchKafkaReportsWhatIsMissing(t *testing.T) {
	t.Parallel()
	launcher := filepath.Join(t.TempDir(), "broker")
	if err := fetchKafka(t.Context(), launcher); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without a launcher: %v", err)
	}
	if err := os.WriteFile(launcher, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := fetchKafka(t.Context(), launcher); err != nil {
		t.Errorf("a launcher without a fetch script: %v", err)
	}
}

func TestTimeBounded(t *testing.T) {
	t.Parallel()
	for bytesPerSecond, want := range map[int64][]int64{250: {100, 500, 500}, 4000: {100, 1000, 1000}} {
		var asked []int64
		next := timeBounded(func(bytes int64) (bout, error) {
			asked = append(asked, bytes)
			return bout{Outcome: driver.Outcome{Bytes: bytesPerSecond, Took: time.Second}}, nil
		}, 1000, 2*time.Second+time.Millisecond)
		for range 2 {
			if _, err := next(); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(asked, want) {
			t.Errorf("at %d bytes per second: runs of %v, want %v", bytesPerSecond, asked, want)
		}
	}
}

func TestFailedScenarioIsAnError(t *testing.T) {
	t.Parallel()
	o := trialOptions(t.TempDir(), "jobs")
	if err := runAll(t.Context(), o, io.Discard); err == nil || !strings.Contains(err.Error(), "failed: jobs") {
		t.Error(err)
	}
	o.Headline.Rival = "localhost:9092"
	if err := runAll(t.Context(), o, io.Discard); err == nil || !strings.Contains(err.Error(), "--rival") {
		t.Error(err)
	}
}

// trialOptions are valid, but name a broker that does not exist.
func trialOptions(dir, rows string) options {
	return options{Rows: rows, Results: dir, DataParent: dir, Broker: "/nowhere", Rounds: 1, Bytes: 1, Headline: headlineOptions{Rival: noRival, RunTime: time.Second}}
}

func TestWithInterval(t *testing.T) {
	t.Parallel()
	rows := withInterval(newFigure("pgo", "kaas", "ratio", "1", "", []float64{0.1, 0.9, 0.91, 0.92, 0.93, 0.94, 0.95, 0.96, 0.97, 0.98, 5}))
	if all, interval := rows[0], rows[1]; all.High != 5 || interval.Median != 0.94 || interval.Low < 0.9 || interval.Low >= 0.94 || interval.High <= 0.94 || interval.High > 0.98 {
		t.Errorf("%+v", rows)
	}
}
